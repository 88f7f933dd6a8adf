// Stopping a node whose disk does not respond.

package ops

import (
	"context"
	"errors"
	"sync"
	"time"
)

// UnlessCanceled runs f in a goroutine of wg. It returns the result of f, or the error of ctx if ctx ends first.
func UnlessCanceled(ctx context.Context, wg *sync.WaitGroup, f func() error) error {
	done := make(chan error, 1)
	wg.Go(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// UnlessDiskHangs returns the result of stop, or an error if stop does not return within the timeout.
func UnlessDiskHangs(timeout time.Duration, stop func() error) error {
	stopped := make(chan error, 1)
	go func() { stopped <- stop() }()
	select {
	case err := <-stopped:
		return err
	case <-time.After(timeout):
		return errors.New("stopped while the disk was still busy with a write")
	}
}
