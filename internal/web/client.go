// Clients that close their connection before the response.

package web

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"
)

// client is the sender of a request. Limit adds it to the request's context.
type client struct {
	ctx         context.Context // ends when the client closes its side of the connection
	arrived     time.Time       // when the request was complete
	hasProposed atomic.Bool     // see MayPropose
}

type clientKey struct{}

// firstProposalDelay is far more than a node needs to propose a write that does not wait for anything.
const firstProposalDelay = 250 * time.Millisecond

// MayPropose reports whether the node may propose the command of the request with this context. Call it before each proposal.
//
// A client that has closed its connection may have written a newer value since, which its abandoned write must not replace. But the
// node cannot tell such a client from one like nc, which closes only its sending side. So one immediate proposal is always allowed.
func MayPropose(ctx context.Context) bool {
	c, ok := ctx.Value(clientKey{}).(*client)
	if !ok {
		return true
	}
	isFirst := !c.hasProposed.Swap(true)
	return c.ctx.Err() == nil || isFirst && time.Since(c.arrived) < firstProposalDelay
}

// ClientClosed returns a channel that is closed when the client closes its side of the connection, for handlers that stream.
func ClientClosed(req *http.Request) <-chan struct{} {
	if c, ok := req.Context().Value(clientKey{}).(*client); ok {
		return c.ctx.Done()
	}
	return req.Context().Done()
}
