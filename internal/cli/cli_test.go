//go:build unix

package cli

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// A node that a signal stops during its start has promised nothing, so it exits with status 0. But it reports a failure to stop.
func TestStopDuringStartIsLogged(t *testing.T) {
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer stderr.Close()
	defer func(args []string, file *os.File) { os.Args, os.Stderr = args, file }(os.Args, os.Stderr)
	defer slog.SetDefault(slog.Default())
	defer signal.Reset()
	os.Args, os.Stderr = []string{"raftexample"}, stderr

	status := Main(func(ctx context.Context, _ *Options) error {
		if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
			return err
		}
		<-ctx.Done()
		return errors.Join(ctx.Err(), errors.New("could not close the log"))
	})
	log, err := os.ReadFile(stderr.Name())
	if err != nil || status != 0 || !strings.Contains(string(log), "could not close the log") {
		t.Errorf("the exit status is %d, want 0 and the error in the log (%v):\n%s", status, err, log)
	}
}
