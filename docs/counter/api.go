// The counter's API, which another service replaces. http.go calls addRoutes.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
)

func (n *node) addRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST /{$}", func(w http.ResponseWriter, req *http.Request) {
		if number, ok := readNumber(w, req); ok {
			n.write(w, checkedPrefix+strconv.FormatInt(number, 10))
		}
	})
	mux.HandleFunc("POST /clients", func(w http.ResponseWriter, _ *http.Request) {
		// Choose the ID here, because apply must be deterministic. It is below 2^53, so that JavaScript does not round it.
		n.write(w, fmt.Sprint(registerCommand, " ", 1+rand.Int64N(1<<53-1)))
	})
	mux.HandleFunc("POST /clients/{numbers...}", func(w http.ResponseWriter, req *http.Request) {
		first, second, _ := strings.Cut(req.PathValue("numbers"), "/")
		client, badClient := strconv.ParseUint(first, 10, 64)
		serial, badSerial := strconv.ParseUint(second, 10, 64)
		if badClient != nil || badSerial != nil || client == 0 || serial == 0 {
			http.Error(w, "use /clients/ID/SERIAL with two positive 64-bit integers", http.StatusBadRequest)
		} else if number, ok := readNumber(w, req); ok {
			n.write(w, checkedPrefix+fmt.Sprintf(addOnceCommand, client, serial, number))
		}
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		n.serveRead(w, func() string { return fmt.Sprint(n.state.Sum) })
	})
}

// statusOf has the status code for each rejection by the state machine.
var statusOf = map[error]int{errNoSession: http.StatusGone, errStaleSerial: http.StatusConflict, errOverflow: http.StatusUnprocessableEntity}

// write proposes a command, and responds with its result.
func (n *node) write(w http.ResponseWriter, command string) {
	ctx, cancel := context.WithTimeout(context.Background(), proposalTimeout)
	defer cancel()
	r, err := n.clients.Write(ctx, []byte(command))
	if err == nil && r.rejected != nil {
		http.Error(w, r.rejected.Error(), statusOf[r.rejected])
		return
	}
	answer(w, r.value, err)
}

// readNumber returns the number in the body of a request. If it returns false, it has responded with an error.
func readNumber(w http.ResponseWriter, req *http.Request) (int64, bool) {
	body, err := readBody(w, req)
	n, invalid := strconv.ParseInt(body, 10, 64)
	if err != nil || invalid != nil {
		http.Error(w, "send a number", http.StatusBadRequest)
		return 0, false
	}
	return n, true
}
