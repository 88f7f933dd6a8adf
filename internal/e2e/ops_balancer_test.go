// Load balancers. A node announces that it will stop, so that no request fails during a rolling restart.

package e2e

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// After a signal to stop, a node still serves requests for the time in --shutdown-delay, but /-/ready
// returns 503. A second signal ends the delay. Then the node transfers leadership, and stops.
func TestServesDuringShutdownDelay(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	c := Start(t, 3, "--shutdown-delay", "1h")
	c.MakeLeader(0)
	term := statusOf(t, c, 1).Term
	c.Nodes[0].Signal(syscall.SIGTERM)
	testutil.WaitFor(t, "the node to be no longer ready", func() bool {
		a := testutil.Do("GET", c.URL(0, "/-/ready"), "")
		return a.Status == 503 && strings.Contains(a.Body, "shutting down")
	})
	for i := range 100 {
		key := c.URL(0, fmt.Sprintf("/k%d", i))
		if a := testutil.Do("PUT", key, "v"); a.Status != 204 {
			t.Errorf("a write during the delay returns %d %s", a.Status, a.Body)
		}
		if a := testutil.Do("GET", key, ""); a.Status != 200 || a.Body != "v" {
			t.Errorf("a read during the delay returns %d %s", a.Status, a.Body)
		}
	}
	if s := statusOf(t, c, 0); s.Leader != 1 || s.Term != term {
		t.Errorf("during the delay, member %d leads in term %d, want member 1 in term %d", s.Leader, s.Term, term)
	}
	began := time.Now()
	c.Nodes[0].Signal(syscall.SIGTERM)
	if status := c.Nodes[0].Stopped(); status != 0 || time.Since(began) > 30*time.Second {
		t.Errorf("exit status %d, %v after the second signal", status, time.Since(began))
	}
	if s := statusOf(t, c, 1); s.Leader < 2 || s.Term != term+1 {
		t.Errorf("after the shutdown, member %d leads in term %d, want another member in term %d", s.Leader, s.Term, term+1)
	}
}

// balancedCluster is a cluster behind a load balancer, with the settings in docs/install.md.
type balancedCluster struct {
	*Cluster
	url      string // of the balancer
	settings string
}

// startBehindBalancer starts a cluster for a load balancer.
func startBehindBalancer(t *testing.T, balancer string) *balancedCluster {
	t.Helper()
	delay := regexp.MustCompile("`--shutdown-delay (\\w+)`\\.").FindStringSubmatch(readFile(t, "../../docs/install.md"))
	if delay == nil {
		t.Fatal("docs/install.md names no --shutdown-delay")
	}
	c := Start(t, 3, "--shutdown-delay", delay[1], "--allowed-hosts", "kv.example")
	port, settings := balancerSettings(t, balancer, c.Nodes...)
	return &balancedCluster{c, loopback + port, settings}
}

// balancerSettings returns the settings in docs/install.md for a balancer before three nodes, and the balancer's port.
func balancerSettings(t *testing.T, balancer string, nodes ...*Node) (port, settings string) {
	t.Helper()
	block := regexp.MustCompile("(?s)```" + balancer + "\n(.*?)```").FindStringSubmatch(readFile(t, "../../docs/install.md"))
	if block == nil {
		t.Fatalf("docs/install.md contains no settings for %s", balancer)
	}
	port = testutil.FreePorts(t, 1)[0]
	pairs := []string{"10.0.0.9:80", "127.0.0.1:" + port}
	for i, n := range nodes {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:12380", i+1), "127.0.0.1:"+n.Port)
	}
	return port, strings.NewReplacer(pairs...).Replace(block[1])
}

func startHAProxy(t *testing.T, settings string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "haproxy.cfg")
	writeFile(t, file, settings)
	StartProcess(t, exec.Command("haproxy", "-db", "-f", file))
}

// await waits until the balancer accepts requests.
func (b *balancedCluster) await() {
	b.t.Helper()
	testutil.Put(b.t, b.url+"/k", "v")
}

// restart restarts all nodes in turn, while clients write and read through the balancer. The test fails if
// a request fails.
func (b *balancedCluster) restart(before, after func(node int), headers ...string) {
	b.t.Helper()
	ctx, stop := context.WithCancel(b.t.Context())
	var clients sync.WaitGroup
	var requests [8]int
	for id := range requests {
		clients.Go(func() {
			for ctx.Err() == nil {
				key, value := fmt.Sprintf("%s/%d", b.url, id), fmt.Sprint(requests[id])
				if a := testutil.Do("PUT", key, value, headers...); a.Status != 204 {
					b.t.Errorf("client %d: write %s: %d %s", id, value, a.Status, a.Body)
				}
				if a := testutil.Do("GET", key, "", headers...); a.Status != 200 || a.Body != value {
					b.t.Errorf("client %d: read %q, want %s: %d", id, a.Body, value, a.Status)
				}
				requests[id]++
			}
		})
	}
	for i, n := range b.Nodes {
		before(i)
		n.Signal(syscall.SIGTERM)
		if status := n.Stopped(); status != 0 {
			b.t.Errorf("node %d: exit status %d", i+1, status)
		}
		n.Start()
		b.Ready(i)
		after(i)
	}
	stop()
	clients.Wait()
	for id, n := range requests {
		if n < 10 {
			b.t.Errorf("client %d made only %d requests", id, n)
		}
	}
	b.t.Logf("writes of each client: %v", requests)
}

// No request fails during a rolling restart behind HAProxy.
func TestRestartBehindHAProxy(t *testing.T) {
	testenv.NeedPrograms(t, "haproxy")
	b := startBehindBalancer(t, "haproxy")
	startHAProxy(t, b.settings)
	b.await()
	nothing := func(int) {}
	b.restart(nothing, nothing)
}

// No request fails during a rolling restart behind nginx, if each node is first marked as down in the
// settings of nginx. The live page can write through nginx.
func TestRestartBehindNginx(t *testing.T) {
	testenv.NeedPrograms(t, "nginx")
	b := startBehindBalancer(t, "nginx")
	dir := t.TempDir()
	file := filepath.Join(dir, "nginx.conf")
	configure := func(settings string) {
		writeFile(t, file, "daemon off; pid nginx.pid; error_log stderr; events {}\n"+
			"http { access_log off; client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;\n"+settings+"}\n")
	}
	command := func(args ...string) *exec.Cmd {
		return exec.Command("nginx", append([]string{"-p", dir, "-e", "stderr", "-c", file}, args...)...)
	}
	reload := func(settings string) {
		configure(settings)
		if out, err := command("-s", "reload").CombinedOutput(); err != nil {
			t.Fatalf("reload nginx: %v\n%s", err, out)
		}
	}
	configure(b.settings)
	nginx := StartProcess(t, command())
	t.Cleanup(nginx.Stop) // an interrupt also stops the worker processes
	b.await()

	_, port, _ := net.SplitHostPort(strings.TrimPrefix(b.url, "http://"))
	conn := sendRaw(t, port, "PUT /page HTTP/1.1\r\nHost: kv.example:"+port+"\r\nOrigin: http://kv.example:"+port+"\r\nContent-Length: 1\r\n\r\nx")
	if status, body := readResponse(t, conn); status != 204 {
		t.Errorf("a write with the headers of the live page returns %d %s", status, body)
	}
	conn = sendRaw(t, port, "PUT /empty HTTP/1.1\r\nHost: kv.example\r\n\r\n") // as curl -XPUT sends it
	if status, body := readResponse(t, conn); status != 204 {
		t.Errorf("a write without a body returns %d %s", status, body)
	}

	b.restart(func(node int) {
		address := "127.0.0.1:" + b.Nodes[node].Port
		reload(strings.Replace(b.settings, address, address+" down", 1))
	}, func(int) { reload(b.settings) }, "Connection", "close") // nginx closes idle connections when it reloads
}
