package e2e

import (
	"fmt"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
)

// No circle covers the name of the node that serves the page, even on a small phone.
func TestLivePageShowsItsNodeAtEveryWidth(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	var members []string
	for id := range 7 {
		members = append(members, fmt.Sprintf(`{"id": %d}`, id+1))
	}
	page := openFakeNode(t, func() string { return "[" + strings.Join(members, ",") + "]" })
	page.Await("the circles, and the name", `(write(element("self"), "Page of node 2000"), document.querySelectorAll(".node").length == 7)`)
	for _, width := range []int{320, 360, 480, 481, 1200} {
		page.Size(width, 900, false, false)
		page.Await(fmt.Sprint("the name to be uncovered at a width of ", width), fmt.Sprintf(`innerWidth == %d && !document.getAnimations().length &&
			(name => [...document.querySelectorAll(".node")].map(e => e.getBoundingClientRect()).every(r => r.left >= name.right || r.top >= name.bottom))(
			document.querySelector("#self span").getBoundingClientRect())`, width))
	}
}
