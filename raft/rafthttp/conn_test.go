// Connecting to peers: name servers can be slow or down, and sockets can lack an option.

package rafthttp

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	pb "example.com/raftexample/raft/raftpb"
)

// nameServers answer every query with 127.0.0.1, except the next silent ones, which they ignore.
type nameServers struct {
	silent atomic.Int64
	ipv6   byte // how many times they also return ::1
}

// dial simulates a connection to a name server.
func (s *nameServers) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		size := make([]byte, 2) // RFC 1035 §4.2.2
		if _, err := io.ReadFull(theirs, size); err != nil {
			return
		}
		message := make([]byte, binary.BigEndian.Uint16(size))
		if _, err := io.ReadFull(theirs, message); err != nil {
			return
		}
		if s.silent.Add(-1) >= 0 {
			io.Copy(io.Discard, theirs)
			return
		}
		end := 12 // after the header comes the question: a name, which ends with 0, a type and a class
		for message[end] != 0 {
			end++
		}
		end += 5
		answer := append([]byte{}, message[:end]...)
		copy(answer[2:], []byte{0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0})
		if isA := answer[end-3] == 1; isA {
			answer[7] = 1
			answer = append(answer, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1)
		} else {
			answer[7] = s.ipv6
			for range s.ipv6 {
				answer = append(append(answer, 0xc0, 12, 0, 28, 0, 1, 0, 0, 0, 60, 0, 16), net.IPv6loopback...)
			}
		}
		theirs.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
	}()
	return ours, nil
}

func TestSlowNameServers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	address := net.JoinHostPort("peer.example.", port)
	resolver := &net.Resolver{PreferGo: true, Dial: new(nameServers).dial}
	if _, err := resolver.LookupHost(t.Context(), "peer.example."); err != nil { // package net creates a channel at its first lookup, which must be outside the bubbles
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name   string
		silent int64
		last   string // the last working IP address of the peer
		within time.Duration
	}{
		{"they work", 0, "", 0},
		{"the first is down", 2, "", lookupTimeout},
		{"the first is down, and the peer was reached before", 2, "127.0.0.1", dialTimeout},
		{"all are down, and the peer was reached before", 1000, "127.0.0.1", dialTimeout},
		{"the first is down, and the peer has moved", 4, "::1", dialTimeout + lookupTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				servers := &nameServers{}
				servers.silent.Store(tt.silent)
				n := &network{resolver: &net.Resolver{PreferGo: true, Dial: servers.dial}}
				if tt.last != "" {
					n.lastIP.Store("peer.example.", tt.last)
				}
				defer time.Sleep(time.Minute) // until all queries have timed out
				began := time.Now()
				conn, err := n.dial(t.Context(), "tcp", address, 0)
				if err != nil {
					t.Fatalf("after %v: %v", time.Since(began), err)
				}
				conn.Close()
				if took := time.Since(began); took > tt.within {
					t.Errorf("dial took %v, want at most %v", took, tt.within)
				}
				if last, _ := n.lastIP.Load("peer.example."); last != "127.0.0.1" {
					t.Errorf("the remembered address is %v", last)
				}
			})
		})
	}
}

// If the addresses of one family drop all packets, an address of the other family is tried soon. The next connection
// uses that address immediately.
func TestAddressesThatDropPackets(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	n := &network{resolver: &net.Resolver{PreferGo: true, Dial: (&nameServers{ipv6: 3}).dial}}
	if _, err := n.resolver.LookupHost(t.Context(), "peer.example."); err != nil { // see TestSlowNameServers
		t.Fatal(err)
	}
	n.control = func(ctx context.Context, network, _ string, _ syscall.RawConn) error {
		if network == "tcp6" {
			<-ctx.Done()
		}
		return ctx.Err()
	}
	synctest.Test(t, func(t *testing.T) {
		for _, within := range []time.Duration{300 * time.Millisecond, 0} {
			began := time.Now()
			conn, err := n.dial(t.Context(), "tcp", net.JoinHostPort("peer.example.", port), 0)
			if took := time.Since(began); err != nil || took > within {
				t.Fatalf("dial returned %v after %v, want a connection within %v", err, took, within)
			}
			conn.Close()
		}
	})
}

// Unix sockets reject TCP_USER_TIMEOUT, as the TCP sockets of some systems do.
func TestStreamsWorkWithoutUserTimeout(t *testing.T) {
	t.Chdir(t.TempDir()) // an absolute path may be too long for a socket
	l, err := net.Listen("unix", "peer")
	if err != nil && runtime.GOOS == "windows" {
		t.Skipf("not all versions of Windows have Unix sockets: %v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	a, b := newHost(t, 1), newHost(t, 2)
	a.Dial = func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", "peer") }
	b.server = &http.Server{Handler: b.Handler()}
	go b.server.Serve(l) //nolint:errcheck // net.ErrClosed
	a.SetPeer(2, b.URL)
	a.Send([]pb.Message{heartbeat(1, 2, 1)})
	b.raft.await(t, "the message", func() bool { return len(b.raft.messages) == 1 })
}
