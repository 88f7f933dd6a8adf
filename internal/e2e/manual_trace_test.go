package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"example.com/raftexample/internal/testenv"
	"example.com/raftexample/internal/testutil"
)

// The output of --trace uses the same notation as the stories in raft/testdata.
func TestTrace(t *testing.T) {
	t.Parallel()
	story, err := os.ReadFile("../../raft/testdata/01_election.txt")
	if err != nil {
		t.Fatal(err)
	}
	c := Start(t, 3, "--trace")
	testutil.Put(t, c.URL(0, "/k"), "v")
	trace := ""
	testutil.WaitFor(t, "the trace to show the write", func() bool {
		trace = ""
		for _, n := range c.Nodes {
			trace += n.Output()
		}
		return strings.Contains(trace, `EntryNormal put "k" 1 bytes`)
	})
	const entry = `[1-3]->[1-3] MsgApp Term:\d+ Log:\d+/\d+( Commit:\d+)? Entries:\[\d+/\d+ EntryNormal`
	for _, line := range []string{
		`[1-3]->[1-3] MsgVote Term:\d+ Log:\d+/\d+$`,
		`[1-3]->[1-3] MsgVoteResp Term:\d+ Log:0/0$`,
		`Lead:[1-3] State:StateLeader$`,
		`HardState Term:\d+ Vote:[1-3] Commit:\d+$`,
		entry,
	} {
		if is := regexp.MustCompile("(?m)" + line); !is.Match(story) || !is.MatchString(trace) {
			t.Errorf("this line is not in both the story and the trace: %s", line)
		}
	}
}

// The trace of a write and a read contains the lines that docs/debugging.md shows, apart from their numbers.
func TestTraceMatchesItsPage(t *testing.T) {
	testenv.SkipIfQuick(t)
	t.Parallel()
	_, block, _ := strings.Cut(readFile(t, "../../docs/debugging.md"), "```trace\n")
	block, _, found := strings.Cut(block, "\n```")
	if !found {
		t.Fatal("the page shows no trace")
	}
	c := Start(t, 3, "--trace")
	c.MakeLeader(0)
	for line := range strings.SplitSeq(block, "\n") {
		pattern := regexp.MustCompile("(?m)^" + regexp.MustCompile(`\d+`).ReplaceAllLiteralString(regexp.QuoteMeta(line), `\d+`) + "$")
		testutil.WaitFor(t, line, func() bool {
			testutil.Put(t, c.URL(0, "/my-key"), "foo")
			testutil.Get(t, c.URL(0, "/my-key"))
			return pattern.MatchString(c.Nodes[0].Output())
		})
	}
}
