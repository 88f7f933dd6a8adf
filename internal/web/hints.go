package web

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"example.com/raftexample/raft/linearizable"
)

// reservedPaths lists the paths below /-/. Other programs serve similar paths elsewhere, so clients may
// request those.
var reservedPaths = []string{"cluster", "events", "healthy", "leader", "log", "members", "metrics", "ready", "status"}

// withHint extends an error with the command or URL that the client probably needs. Some invalid requests
// would be valid for other programs, such as etcd's raftexample.
func withHint(req *http.Request, err error) error {
	if advice := hint(req, err); advice != "" {
		return Errorf(StatusOf(err), "%v; %s", err, advice)
	}
	return err
}

func hint(req *http.Request, err error) string {
	at, path, status := "http://"+req.Host, req.URL.EscapedPath(), StatusOf(err)
	id, errID := strconv.ParseInt(strings.TrimPrefix(path, "/"), 10, 64)
	isID := errID == nil && id > 0
	switch {
	case errors.Is(err, linearizable.ErrNotConfirmed):
		return unconfirmedHint(req)
	case errors.Is(err, linearizable.ErrNoLeader) && path == "/-/members":
		return "retry, or add ?stale to read a list that may be out of date"
	case status != http.StatusNotFound && status != http.StatusMethodNotAllowed:
		return ""
	case strings.HasPrefix(path+"/", "/raft/"):
		return "this is the port for clients, but peers use the port in --cluster"
	case isID && !isRead(req): // in etcd's raftexample, POST /4 adds a member, and DELETE /4 removes it
		return memberHint(req.Method, at, strconv.FormatInt(id, 10))
	case status == http.StatusNotFound:
		return notFoundHint(at, req.URL.Path)
	case strings.HasPrefix(path, "/-/members"):
		return memberHint(req.Method, at, "ID")
	case isReservedPath(req) || req.Method == http.MethodDelete:
		return ""
	case path == "/":
		path = "/my-key"
	default:
		path = escape(req.URL.Path)
	}
	return fmt.Sprintf("to write a value, run: curl %q -XPUT -d VALUE", at+path)
}

// escape encodes a path for a curl command. If the encoded path is in double quotes, the shell does not
// change it, and curl does not expand [1-3] or {a,b} to several URLs.
func escape(path string) string {
	return strings.NewReplacer("%2F", "/", "+", "%20").Replace(url.QueryEscape(path))
}

// unconfirmedHint also names the disk and the load, because a read waits until this node has saved and applied the confirmed entries.
func unconfirmedHint(req *http.Request) string {
	advice := "this node may be unable to reach a majority, or its disk may not respond: retry, or ask another node"
	if isRead(req) && (!isReservedPath(req) || req.URL.Path == "/-/members") {
		advice += ", or add ?stale to read data that may be out of date"
	}
	return advice + "; this also happens while a node is still loading its data"
}

func memberHint(method, at, id string) string {
	member := at + "/-/members/" + id
	if method == http.MethodDelete {
		return fmt.Sprintf("to remove a member, run: curl %q -XDELETE", member)
	}
	return fmt.Sprintf("to add a member, run: curl %q -XPOST -d PEER-URL, start it with --join, and then make it a voter with: curl %q -XPOST; to remove it, run: curl %[2]q -XDELETE", member+"?learner", member)
}

func notFoundHint(at, path string) string {
	word := strings.ToLower(strings.Trim(strings.TrimPrefix(path, "/-"), "/"))
	word = strings.TrimSuffix(word, "z") // as in /healthz
	for _, own := range reservedPaths {
		if word == own || word == own[:len(own)-1] {
			return "did you mean " + at + "/-/" + own + "?"
		}
	}
	isOdd := strings.ToLower(path) != path || strings.HasPrefix(path, "//") || strings.HasSuffix(path, "/")
	if isOdd && !strings.HasPrefix(path, "/-/") {
		return "keys are case-sensitive, and every slash counts: " + at + "/ lists all keys"
	}
	return ""
}
