// The default logger, and how it is replaced.

package raft

import (
	"bytes"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Each line begins with its level. Debug logs nothing until it is enabled. If file and line are
// enabled, they show the caller. Panic panics.
func TestDefaultLogger(t *testing.T) {
	var out bytes.Buffer
	l := &DefaultLogger{Logger: log.New(&out, "", log.Lshortfile|log.Lmsgprefix)}
	for _, tt := range []struct {
		want string
		log  func()
	}{
		{"", func() { l.Debug("x") }},
		{"", func() { l.Debugf("%d", 1) }},
		{"INFO: 100%", func() { l.Info("100", "%") }},
		{"INFO: a 1", func() { l.Infof("a %d", 1) }},
		{"WARN: a", func() { l.Warning("a") }},
		{"WARN: a 1", func() { l.Warningf("a %d", 1) }},
		{"ERROR: a", func() { l.Error("a") }},
		{"ERROR: a 1", func() { l.Errorf("a %d", 1) }},
		{"DEBUG: a", func() { l.EnableDebug(); l.Debug("a") }},
		{"DEBUG: a 1", func() { l.Debugf("a %d", 1) }},
	} {
		out.Reset()
		tt.log()
		place, text, _ := strings.Cut(strings.TrimSuffix(out.String(), "\n"), ": ")
		if text != tt.want || text != "" && !strings.HasPrefix(place, "logger_test.go:") {
			t.Errorf("%q, want %q", out.String(), tt.want)
		}
	}
	for want, f := range map[string]func(){"broken": func() { l.Panic("broken") }, "broken 7": func() { l.Panicf("broken %d", 7) }} {
		if got := mustPanic(t, want, f); got != want {
			t.Errorf("panic %v, want %q", got, want)
		}
	}
	if l.EnableTimestamps(); l.Flags()&(log.Ldate|log.Ltime) != log.Ldate|log.Ltime {
		t.Errorf("flags %b", l.Flags())
	}
}

// Fatal exits the process, so this test starts another process.
func TestFatalExits(t *testing.T) {
	const variable = "RAFT_TEST_FATAL"
	if way := os.Getenv(variable); way != "" {
		l := &DefaultLogger{Logger: log.New(os.Stderr, "", 0)}
		if way == "Fatal" {
			l.Fatal("the end")
		}
		l.Fatalf("the %s", "end")
	}
	for _, way := range []string{"Fatal", "Fatalf"} {
		c := exec.Command(os.Args[0], "-test.run=^TestFatalExits$")
		c.Env = append(os.Environ(), variable+"="+way)
		out, err := c.CombinedOutput()
		if c.ProcessState.ExitCode() != 1 || !strings.Contains(string(out), "FATAL: the end") {
			t.Errorf("%s: %v, %s", way, err, out)
		}
	}
}

// stderr is standard error at the start of the process. With -json, package testing replaces os.Stderr later.
var stderr = os.Stderr

// A node without a Config.Logger uses the logger from SetLogger. ResetDefaultLogger restores the
// logger that writes to standard error.
func TestSetLogger(t *testing.T) {
	defer ResetDefaultLogger()
	var out bytes.Buffer
	mine := &DefaultLogger{Logger: log.New(&out, "", 0)}
	SetLogger(mine)
	c := testConfig(1, storageWith(1))
	c.Logger = nil
	rn, err := NewRawNode(c)
	if err != nil {
		t.Fatal(err)
	}
	if rn.raft.logger != Logger(mine) {
		t.Errorf("the node logs to %v", rn.raft.logger)
	}
	if err := rn.Campaign(); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "INFO: ") {
		t.Errorf("a campaign was not logged: %q", out.String())
	}

	ResetDefaultLogger()
	d, ok := getLogger().(*DefaultLogger)
	if !ok || d.Writer() != stderr {
		t.Errorf("after a reset, %v", getLogger())
	}
}

// Only the Describe functions use hexadecimal IDs, as in etcd's library.
func TestLogLinesHaveDecimalIDs(t *testing.T) {
	var out strings.Builder
	c := testConfig(10, storageWith(10, 16))
	c.Logger = &DefaultLogger{Logger: log.New(&out, "", 0)}
	n, err := NewRawNode(c)
	if err != nil {
		t.Fatal(err)
	}
	n.raft.becomeFollower(1, 16) // not through Step, whose log lines depend on a reader's answers to the exercises
	if want := "node 10 became follower of 16 in term 1"; !strings.Contains(out.String(), want) {
		t.Errorf("the node logs %q, want %q", &out, want)
	}
}
