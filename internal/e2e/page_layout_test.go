package e2e

import (
	"fmt"
	"strings"
	"sync/atomic"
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

// However many digits a term has, a space separates it from the rest of its row, and the squares of all rows stay aligned.
func TestLivePageSeparatesLongTerms(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	var term atomic.Int64
	page := openFakeNode(t, func() string {
		return fmt.Sprintf(`[{"id": 1, "status": {"term": %d, "vote": 1}}, {"id": 2, "status": {"term": 2}}]`, term.Load())
	})
	for _, n := range []int64{112, 123456} {
		term.Store(n)
		awaitVisible(t, page, ".log .term", fmt.Sprint("term ", n))
		for _, width := range []int{360, 1200} {
			page.Size(width, 900, false, false)
			page.Await(fmt.Sprint("a width of ", width), fmt.Sprint("innerWidth == ", width))
			space := page.Eval[float64](`(term => {
				const text = new Range(), next = [...term.parentNode.querySelectorAll(".term ~ *")].find(e => e.checkVisibility());
				text.selectNodeContents(term);
				return next.getBoundingClientRect().left - text.getBoundingClientRect().right;
			})(document.querySelector(".log .term"))`)
			if space < 4 {
				t.Errorf("at a width of %d, term %d is followed by a space of %.1f pixels, want at least 4", width, n, space)
			}
			if starts := page.Eval[[]int](`[...document.querySelectorAll(".cells")].map(e => e.offsetLeft)`); starts[0] != starts[1] {
				t.Errorf("at a width of %d, with term %d, the squares begin at %v", width, n, starts)
			}
		}
	}
}
