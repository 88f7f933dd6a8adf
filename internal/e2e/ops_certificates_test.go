// Replacement of certificates in a running cluster.

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
	"example.com/raftexample/raft/rafthttp"
)

// While the certificate authority and the certificates are replaced, no write fails. Afterwards, the nodes
// no longer accept the old certificates. The nodes can still elect a leader, and accept connections from a
// restarted node.
func TestCertificatesAreReplacedUnderLoad(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	old, young := certificate(t), certificate(t) // each is self-signed
	dir := t.TempDir()
	ca, cert, key := filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	writeFile(t, ca, readFile(t, old[1]))
	writeFile(t, cert, readFile(t, old[3]))
	writeFile(t, key, readFile(t, old[5]))
	c := New(t, 3, "--peer-ca", ca, "--peer-cert", cert, "--peer-key", key)
	for _, n := range c.Nodes {
		n.Peer = strings.Replace(n.Peer, "http:", "https:", 1)
	}
	c.Start()
	lead := c.Leader()

	var wg sync.WaitGroup
	end := make(chan struct{})
	for i := range c.Nodes {
		wg.Go(func() {
			for {
				select {
				case <-end:
					return
				default:
				}
				if a := testutil.Do("PUT", c.URL(i, "/k"), "v"); a.Status != 204 {
					t.Errorf("a write through node %d returns %d %s", i+1, a.Status, a.Body)
				}
			}
		})
	}
	replaced := 0
	replace := func(files ...string) { // pairs of a file name and its new content
		t.Helper()
		for i := 0; i < len(files); i += 2 {
			writeFile(t, files[i], files[i+1])
		}
		replaced++
		for _, n := range c.Nodes {
			testutil.WaitFor(t, "the new files to be in use", func() bool {
				return strings.Count(n.Output(), "new certificate files in use") == replaced
			})
		}
	}
	replace(ca, readFile(t, old[1])+readFile(t, young[1]))
	replace(cert, readFile(t, young[3]), key, readFile(t, young[5]))
	replace(ca, readFile(t, young[1]))
	close(end)
	wg.Wait()
	for name, flags := range map[string][]string{"old": old, "new": young} {
		_, client, err := rafthttp.LoadTLS(ca, flags[3], flags[5])
		if err != nil {
			t.Fatal(err)
		}
		_, err = rafthttp.FetchStatus(t.Context(), rafthttp.Config{TLS: client}.NewClient(), c.Nodes[0].Peer)
		if (err == nil) != (name == "new") {
			t.Errorf("with the %s certificate, a request returns the error %v", name, err)
		}
	}
	if text := testutil.Get(t, c.URL(0, "/-/metrics")); !strings.Contains(text, "\nraftexample_certificate_expiry_timestamp_seconds ") {
		t.Error("there is no metric for the expiry of the certificate")
	}

	c.Nodes[lead].Kill()
	testutil.Put(t, c.URL((lead+1)%3, "/k"), "without the leader")
	c.Nodes[lead].Start()
	if got := testutil.Get(t, c.URL(lead, "/k")); got != "without the leader" {
		t.Errorf("the restarted node returns %q", got)
	}
}

// With an http URL, the certificates would protect nothing. The corrected command line works with the same directory.
func TestNewMemberWithCertificatesNeedsHTTPS(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 1, certificate(t)...)
	n := c.Nodes[0]
	n.Start()
	if status := n.Exit(); status != 1 || !strings.Contains(n.Output(), "use https") {
		t.Errorf("exit status %d, and the output\n%s", status, n.Output())
	}
	n.Peer = strings.Replace(n.Peer, "http:", "https:", 1)
	n.Start()
	testutil.Put(t, c.URL(0, "/k"), "v")
}

// A founder that has never had a majority is still new, because it can still correct its command line.
func TestUnusedFounderWithCertificatesNeedsHTTPS(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := New(t, 3)
	n := c.Nodes[0]
	n.Start()
	testutil.Get(t, c.URL(0, "/-/status"))
	n.Stop()
	n.Start(certificate(t)...)
	testutil.WaitFor(t, "the node to exit or to respond", func() bool {
		return !n.Running() || testutil.Do("GET", c.URL(0, "/-/status"), "").Status == 200
	})
	if n.Running() || !strings.Contains(n.Output(), "use https") {
		t.Errorf("the node does not exit with the advice to use https:\n%s", n.Output())
	}
}

// A running cluster can change from http to https with the documented steps. Meanwhile, it accepts writes.
// Only afterwards does it reject http URLs.
func TestTurnCertificatesOn(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3)
	flags := certificate(t)
	restart := func(i int) {
		t.Helper()
		other := (i + 1) % 3
		c.Nodes[i].Stop()
		testutil.Put(t, c.URL(other, "/k"), fmt.Sprint("without node ", i+1))
		c.Nodes[i].Start(flags...)
		if got, want := testutil.Get(t, c.URL(i, "/k")), fmt.Sprint("without node ", i+1); got != want {
			t.Errorf("node %d returns %q, want %q", i+1, got, want)
		}
		c.Ready(i)
	}
	for i := range c.Nodes {
		restart(i)
	}
	plain := c.Nodes[2].Peer
	for i, n := range c.Nodes {
		restart(i) // between the steps, while other members may already use https
		c.change("PUT", c.member(0, 2), plain)
		n.Peer = strings.Replace(n.Peer, "http:", "https:", 1)
		if a := testutil.Retry(t, "PUT", c.member((i+1)%3, i), n.Peer); a.Status != 204 {
			t.Errorf("change the URL of member %d: %d %s", i+1, a.Status, a.Body)
		}
		restart(i)
	}
	if members := testutil.Get(t, c.URL(0, "/-/members")); strings.Contains(members, "http:") {
		t.Errorf("the members are %s", members)
	}
	for method, path := range map[string]string{"PUT": "/-/members/2", "POST": "/-/members/4?learner"} { // as in recovery.md
		for i := range c.Nodes {
			if a := testutil.Retry(t, method, c.URL(i, path), plain); a.Status != 400 || !strings.Contains(a.Body, "use https") {
				t.Errorf("%s %s with an http URL returns %d %s, want 400", method, path, a.Status, a.Body)
			}
		}
	}
}

// A service file from before the change to certificates has an http URL, and so have the commands in recovery.md.
func TestMemberKeepsHTTPS(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c, flags := New(t, 1), certificate(t)
	n := c.Nodes[0]
	plain, secure := n.Peer, strings.Replace(n.Peer, "http:", "https:", 1)
	n.Start()
	testutil.Put(t, c.URL(0, "/k"), "v")
	if a := testutil.Retry(t, "PUT", c.member(0, 0), secure); a.Status != 204 {
		t.Fatalf("change the URL: %d %s", a.Status, a.Body)
	}
	n.Stop()
	for _, flags := range [][]string{nil, flags, append([]string{"--new-addresses"}, flags...), append([]string{"--force-new-cluster"}, flags...)} {
		n.Start(flags...)
		testutil.WaitFor(t, "the node to exit or to respond", func() bool {
			return !n.Running() || testutil.Do("GET", plain+"/raft/status", "").Status == 200
		})
		if n.Running() || !strings.Contains(n.Output(), "use https") {
			t.Fatalf("with %q, the node does not exit with the advice to use https:\n%s", flags, n.Output())
		}
	}
	for _, start := range []struct {
		url   string
		flags []string
	}{{secure, flags}, {plain, []string{"--force-new-cluster"}}, {plain, nil}} { // a backup also opens without the certificates
		n.Peer = start.url
		n.Start(start.flags...)
		if got := testutil.Get(t, c.URL(0, "/k")); got != "v" {
			t.Errorf("with %v, the node returns %q", start, got)
		}
		n.Stop()
	}
}
