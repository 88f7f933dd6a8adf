package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"example.com/raftexample/internal/testutil"
)

const page = `<!doctype html><title>t</title><button onclick="document.title += ' clicked'">b</button>
<input><script>addEventListener("keydown", e => document.title += " " + e.key)</script>`

func open(t testing.TB) *Page {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		_, _ = w.Write([]byte(page))
	}))
	t.Cleanup(s.Close)
	return Open(t, s.URL)
}

// A page receives clicks and keys like those of a user, and has the configured size and colours.
func TestPage(t *testing.T) {
	p := open(t)
	p.Click("button")
	p.Press("ArrowLeft")
	p.Click("input")
	p.Press("a")
	p.Await("the effects of all clicks and keys", `document.title == "t clicked ArrowLeft a" && document.querySelector("input").value == "a"`)
	p.Fill("input", "é 😀")
	p.Await("the new text", `document.querySelector("input").value == "é 😀"`)
	p.Run(`ondblclick = () => document.title += " twice"`)
	p.DoubleClick("button", func() { p.Run(`document.title += " between"`) })
	p.Await("a double click", `document.title.endsWith(" clicked between clicked twice")`)

	p.Size(390, 700, true, true)
	wide := p.Eval[[]any](`Promise.resolve([innerHeight > innerWidth, matchMedia("(prefers-color-scheme: dark)").matches])`)
	if len(wide) != 2 || wide[0] != true || wide[1] != true {
		t.Errorf("on a phone in dark mode, portrait format and dark colours are %v", wide)
	}
}

// errorRecorder is a test that records its errors instead of failing.
type errorRecorder struct {
	testing.TB
	errors []string
}

func (w *errorRecorder) Errorf(format string, values ...any) {
	w.errors = append(w.errors, fmt.Sprintf(format, values...))
}

// An error on a page fails its test.
func TestErrorOnPageFailsTest(t *testing.T) {
	w := &errorRecorder{TB: t}
	p := open(w)
	for i, wrong := range []string{`console.error("x")`, `setTimeout(() => none())`, `void Promise.reject(1)`} {
		p.Run(wrong)
		testutil.WaitFor(t, "an error after "+wrong, func() bool {
			p.Run("1")
			return len(w.errors) > i
		})
	}
	if len(w.errors) != 3 {
		t.Errorf("want 3 errors, got %q", w.errors)
	}
}
