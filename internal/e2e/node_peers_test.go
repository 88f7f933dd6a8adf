// Peers: certificates, other clusters and programs on the same ports, forwarded requests, and concurrent
// membership changes.

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft/raftpb"
)

// certificate creates a self-signed certificate for 127.0.0.1, and returns the flags for it.
func certificate(t *testing.T) []string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	secret, err2 := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err, err2); err != nil {
		t.Fatal(err)
	}
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	writeFile(t, certFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	writeFile(t, keyFile, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})))
	return []string{"--peer-ca", certFile, "--peer-cert", certFile, "--peer-key", keyFile}
}

// Five nodes with https URLs work like any other cluster, even after the loss of two nodes. They reject
// clients without a certificate on the port for peers.
func TestCertificates(t *testing.T) {
	t.Parallel()
	c := New(t, 5, certificate(t)...)
	for _, n := range c.Nodes {
		n.Peer = strings.Replace(n.Peer, "http:", "https:", 1)
	}
	c.Start()
	for i := range c.Nodes {
		testutil.Put(t, c.URL(i, "/k"), fmt.Sprint(i))
		if got := testutil.Get(t, c.URL((i+1)%5, "/k")); got != fmt.Sprint(i) {
			t.Errorf("after a write of %[2]d through node %[1]d, the next node returns %[3]q", i+1, i, got)
		}
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for _, url := range []string{c.Nodes[0].Peer, strings.Replace(c.Nodes[0].Peer, "https:", "http:", 1)} {
		resp, err := client.Get(url + "/raft/status")
		if err != nil {
			continue
		}
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			t.Errorf("%s accepts a client without a certificate", url)
		}
	}
	c.Nodes[4].Kill()
	c.Nodes[3].Kill()
	testutil.Put(t, c.URL(0, "/k"), "without two")
	if got := testutil.Get(t, c.URL(2, "/k")); got != "without two" {
		t.Errorf("without two of five nodes, node 3 returns %q", got)
	}
}

// If a new cluster uses a port of an existing cluster, both clusters work independently. Each member logs
// only once that a member of another cluster has sent it messages.
func TestTwoClustersOnTheSamePorts(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	testutil.Put(t, c.URL(0, "/k"), "old")
	c.MakeLeader(2)
	c.Nodes[2].Kill()

	other := New(t, 2)
	third, fourth := other.Nodes[0], other.Nodes[1]
	third.ID, third.Peer, third.Port, fourth.ID = 3, c.Nodes[2].Peer, c.Nodes[2].Port, 4
	third.Start()
	fourth.Start()
	testutil.WaitFor(t, "the first cluster to add a learner", func() bool {
		// At first, these nodes still forward the request to their leader, whose port now belongs to the
		// other cluster.
		a := testutil.Do("POST", c.URL(0, "/-/members/5?learner"), "http://127.0.0.1:5")
		if !slices.Contains([]int{204, 409, 503, 504}, a.Status) {
			t.Errorf("the change returned %d %s", a.Status, a.Body)
		}
		return a.Status == 204 || a.Status == 409 // 409 if an earlier request has already added it
	})
	testutil.Put(t, other.URL(0, "/k"), "new")
	testutil.Put(t, c.URL(1, "/k2"), "x")
	if got := testutil.Get(t, c.URL(0, "/k")); got != "old" {
		t.Errorf("the first cluster returns %q", got)
	}
	if members := statusOf(t, other, 0).Members; len(members) != 2 {
		t.Errorf("the second cluster has the members %v", members)
	}
	refusals := func() int { return strings.Count(third.Output()+fourth.Output(), "request to member 3 of cluster") }
	testutil.WaitFor(t, "a log line about the other cluster", func() bool { return refusals() > 0 })
	time.Sleep(2 * time.Second)
	if n := refusals(); n > 2 {
		t.Errorf("two members logged %d lines about the other cluster, want at most 2", n)
	}
}

// A node executes a request that another member of its cluster has forwarded. It rejects a forwarded
// request from another cluster or without a sender, and does not forward a request a second time.
func TestForwardedRequests(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(0)
	cluster := statusOf(t, c, 0).Cluster
	other := strings.Repeat("a", 16)
	for _, tt := range []struct {
		to      int
		cluster string
		status  int
		says    string
	}{
		{0, "", 400, ""},
		{0, other, 403, other},
		{1, cluster, 503, "changing"},
		{0, cluster, 204, ""},
	} {
		header := []string{"Raft-Hops", "1"}
		if tt.cluster != "" {
			header = append(header, "Raft-Cluster", tt.cluster, "Raft-From", "33", "Raft-To", fmt.Sprint(tt.to+1), "Raft-Incarnation", "9")
		}
		a := testutil.Do("POST", c.Nodes[tt.to].Peer+"/-/members/5?learner", "http://127.0.0.1:5", header...)
		if a.Status != tt.status || !strings.Contains(a.Body, tt.says) {
			t.Errorf("a request from cluster %q to node %d returned %d %s, want %d %s", tt.cluster, tt.to+1, a.Status, a.Body, tt.status, tt.says)
		}
	}
}

// Of several concurrent membership changes, the cluster makes exactly the changes that it acknowledges
// with 204.
func TestConcurrentChanges(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	var made [8]bool
	var wg sync.WaitGroup
	for i := range made {
		wg.Go(func() {
			a := testutil.Do("POST", c.URL(i%3, fmt.Sprintf("/-/members/%d?learner", 11+i)), fmt.Sprintf("http://127.0.0.1:%d", 11+i))
			made[i] = a.Status == 204
			if !slices.Contains([]int{204, 409, 503}, a.Status) {
				t.Errorf("add %d: %d %s", 11+i, a.Status, a.Body)
			}
		})
	}
	wg.Wait()
	testutil.Get(t, c.URL(1, "/k")) // so that node 2 has applied all changes
	members := testutil.Get(t, c.URL(1, "/-/members"))
	for i, was := range made {
		if is := strings.Contains(members, fmt.Sprintf(`"id":%d,`, 11+i)); is != was {
			t.Errorf("member %d: the change returned 204: %t, but the member exists: %t", 11+i, was, is)
		}
	}
	if !slices.Contains(made[:], true) {
		t.Error("no change was made")
	}

	// Consecutive changes all succeed. The ID of a removed member cannot be used again.
	change := func(status int, method, path, body string) {
		t.Helper()
		if a := testutil.Retry(t, method, c.URL(0, "/-/members/"+path), body); a.Status != status {
			t.Errorf("%s %s: %d %s, want %d", method, path, a.Status, a.Body, status)
		}
	}
	change(204, "POST", "77?learner", "http://127.0.0.1:77")
	change(204, "PUT", "77", "http://127.0.0.1:78")
	if got := testutil.Get(t, c.URL(0, "/-/members")); !strings.Contains(got, "http://127.0.0.1:78") {
		t.Errorf("the members are %s", got)
	}
	change(204, "DELETE", "77", "")
	change(409, "POST", "77?learner", "http://127.0.0.1:77")

	// A learner that lags behind cannot become a voter.
	change(204, "POST", "78?learner", "http://127.0.0.1:78")
	for w := range 8 {
		wg.Go(func() {
			for range 150 {
				testutil.Put(t, c.URL(0, fmt.Sprintf("/many%d", w)), "x")
			}
		})
	}
	wg.Wait()
	change(409, "POST", "78", "")
}

// A single message cannot raise the term to its maximum, after which no election would be possible. To send
// such a message, a program needs only the information that a node returns on its port for peers.
func TestForgedTerm(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	c.MakeLeader(1) // so that node 1 has the incarnation of node 2
	var known struct {
		Cluster      string
		Incarnations map[string]string
	}
	if err := json.Unmarshal([]byte(testutil.Get(t, c.Nodes[0].Peer+"/raft/status")), &known); err != nil {
		t.Fatal(err)
	}
	m := raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2, To: 1, Term: 1<<64 - 1}
	data, err := m.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	a := testutil.Do("POST", c.Nodes[0].Peer+"/raft", string(binary.AppendUvarint(nil, uint64(len(data))))+string(data),
		"Raft-Cluster", known.Cluster, "Raft-From", "2", "Raft-To", "1", "Raft-Incarnation", known.Incarnations["2"], "Raft-Stream", "1")
	if !strings.Contains(a.Body, "too far above the current term") {
		t.Fatalf("the message is not rejected for its term: %d %s", a.Status, a.Body)
	}
	time.Sleep(2 * electionTimeout)
	testutil.Put(t, c.URL(0, "/k"), "v")
	c.Nodes[0].Stop()
	c.Nodes[0].Start()
	testutil.Put(t, c.URL(0, "/k"), "w")
}

// The address of a member can belong to another server. Its pages are not a member's status, and its status
// 410 does not mean that this member was removed.
func TestOtherServerAtAMembersAddress(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method != "GET" {
			w.WriteHeader(http.StatusGone)
		}
		fmt.Fprintln(w, "<html>")
	}))
	t.Cleanup(other.Close)
	c := Start(t, 1)
	if a := testutil.Retry(t, "POST", c.URL(0, "/-/members/2?learner"), other.URL); a.Status != 204 {
		t.Fatalf("add the other server as a learner: %d %s", a.Status, a.Body)
	}
	time.Sleep(time.Second) // so that the leader sends messages to the other server
	if a := testutil.Do("GET", c.URL(0, "/-/cluster"), ""); a.Status != 200 || !strings.Contains(a.Body, "leader") || !strings.Contains(a.Body, "unreachable") {
		t.Errorf("GET /-/cluster returns %d %s", a.Status, a.Body)
	}
	testutil.Put(t, c.URL(0, "/k"), "v")
}
