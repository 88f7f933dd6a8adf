package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestClosedClientGetsOneImmediateProposal(t *testing.T) {
	for _, tt := range []struct {
		name          string
		isClosed      bool
		delay         time.Duration
		first, second bool
	}{
		{"a client that waits", false, time.Second, true, true},
		{"a client like nc", true, 0, true, false},
		{"a client that has given up before the first proposal", true, time.Second, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, closeConnection := context.WithCancel(t.Context())
			defer closeConnection()
			if tt.isClosed {
				closeConnection()
			}
			var first, second bool
			newServer(HostAllowlist{}).Limit(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
				time.Sleep(tt.delay)
				first, second = MayPropose(req.Context()), MayPropose(req.Context())
			})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "PUT", "/k", nil))
			if first != tt.first || second != tt.second {
				t.Errorf("%s: the proposals are allowed: %t and %t, want %t and %t", tt.name, first, second, tt.first, tt.second)
			}
		})
	}
}
