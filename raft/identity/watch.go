// How running nodes meet. Start at Watch.

package identity

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"example.com/raftexample/raft/rafthttp"
)

const (
	statusPath = "/raft/status"

	// interval is the time between two requests to a node. It is well below an election timeout of 1 s, so that a single
	// founder that has lost its log exits before it elects itself.
	interval = 250 * time.Millisecond

	requestTimeout = time.Second
)

// Watch lets this node meet the members, whose URLs the function members returns by ID. Raft's own messages would not be
// enough, because two followers send each other none.
//
// Watch returns when ctx is done, or when the node must exit. The error is never nil.
func (i *Identity) Watch(ctx context.Context, members func() map[uint64]string) error {
	defer i.client.CloseIdleConnections()
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for ticks := time.Tick(interval); ; {
		for _, url := range i.peerURLs(members()) {
			requests.Go(func() { i.visit(ctx, url) }) // a node that does not respond must not delay the others
		}
		select {
		case <-ticks:
		case err := <-i.failed:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// peerURLs returns the URLs of the other members. A member that has moved has two.
func (i *Identity) peerURLs(members map[uint64]string) (urls []string) {
	if len(members) == 0 { // this node is joining
		urls = slices.Clone(i.config.URLs)
	}
	for id, url := range members {
		if id != i.transport.ID {
			urls = append(urls, url, i.transport.ReportedURL(id))
		}
	}
	slices.Sort(urls)
	return slices.DeleteFunc(slices.Compact(urls), func(url string) bool { return url == "" || url == i.transport.URL })
}

// visit fetches the status of the node at a URL, and sends it the status of this node, because that node may not know this one's URL.
func (i *Identity) visit(ctx context.Context, url string) {
	s, ok := i.fetchStatus(ctx, url)
	if !ok || !i.meet(ctx, s) {
		return
	}
	i.sendStatus(ctx, s)
	// The transport tries the URL that a member reports only after an error, but a program at its former URL may never respond.
	if url == i.transport.ReportedURL(s.ID) && !i.transport.Reachable()[s.ID] {
		i.transport.SetPeer(s.ID, url)
	}
}

// meet draws the conclusions from another node's status. It reports whether both nodes have started, and have the same cluster ID.
func (i *Identity) meet(ctx context.Context, s status) bool {
	me := i.status()
	if me.IsStarting || s.IsStarting || s.ID == me.ID {
		return false
	}
	err := check(me, []status{s}, i.config.Dir)
	if err != nil {
		// Another node may show that s is a leftover. Wait only briefly for it, because this node can take part in an election meanwhile.
		others := i.survey(context.WithoutCancel(ctx), interval)
		err = check(me, append(others, s), i.config.Dir)
	}
	if err == nil && s.Cluster == me.Cluster {
		if mayMeet(me, s) {
			err = i.known.add(s.incarnations())
		} else if me.isEstablished() && s.isEstablished() && areStrangers(me, s) {
			i.warnOfStranger(s.ID)
		}
	}
	if err != nil {
		select {
		case i.failed <- err:
		default: // Watch needs only the first error
		}
	}
	return s.Cluster == me.Cluster
}

func (i *Identity) warnOfStranger(id uint64) {
	if _, isWarned := i.warned.LoadOrStore(id, true); !isWarned {
		i.transport.Logger.Warn("this node and a peer belong to different clusters with the same URLs, because a directory was deleted, "+
			"or left when starting over: stop the nodes whose data you do not need, and delete their directories", "node", i.transport.ID, "peer", id)
	}
}

// survey returns the statuses of the nodes in Config.URLs that respond within a timeout.
func (i *Identity) survey(ctx context.Context, timeout time.Duration) []status {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := make([]status, len(i.config.URLs))
	var requests sync.WaitGroup
	for n, url := range i.config.URLs {
		requests.Go(func() { all[n], _ = i.fetchStatus(ctx, url) })
	}
	requests.Wait()
	return slices.DeleteFunc(all, func(s status) bool { return s.url == "" })
}

// fetchStatus returns the status of the node at a URL, or false if no node responds there.
func (i *Identity) fetchStatus(ctx context.Context, url string) (status, bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s := status{url: url}
	text, err := rafthttp.FetchStatus(ctx, i.client, url)
	if err != nil || json.Unmarshal(text, &s) != nil || s.ID == 0 {
		return status{}, false
	}
	return s, true
}

// sendStatus sends the status of this node to another one. It ignores errors, because Watch repeats the request.
func (i *Identity) sendStatus(ctx context.Context, to status) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	text, _ := json.Marshal(i.status()) // cannot fail for integers
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to.url+statusPath, bytes.NewReader(text))
	if err != nil {
		return
	}
	i.transport.SetIdentityHeaders(req, to.ID)
	if resp, err := i.client.Do(req); err == nil {
		resp.Body.Close()
	}
}

// receiveStatus serves a request from sendStatus. Admit logs a rejection, and lets the transport learn the sender's URL.
func (i *Identity) receiveStatus(w http.ResponseWriter, req *http.Request) {
	var s status
	if err := json.NewDecoder(http.MaxBytesReader(w, req.Body, 1<<20)).Decode(&s); err != nil || s.ID == 0 || s.Cluster != i.cluster {
		http.Error(w, "the body is not the status of a node in this cluster", http.StatusBadRequest)
	} else if !i.meet(req.Context(), s) {
		http.Error(w, "this node cannot meet the sender yet", http.StatusServiceUnavailable)
	} else if i.transport.Admit(w, req) {
		w.WriteHeader(http.StatusNoContent)
	}
}
