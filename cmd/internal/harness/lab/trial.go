package lab

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/processes"
)

// Trial is a sequence of steps performed on a cluster. As in a test, the first failing step aborts
// it: must acts like t.Fatal. A method of trial, lab or bed that has no error result returns only
// if it succeeded.
type Trial struct {
	stop context.CancelCauseFunc
	mu   sync.Mutex
	err  error
}

// run calls f and returns the first failure.
func (t *Trial) run(ctx context.Context, f func(context.Context)) error {
	ctx, t.stop = context.WithCancelCause(ctx)
	defer t.stop(nil)
	var own sync.WaitGroup
	own.Go(func() { f(ctx) }) // separate goroutine, since must exits it
	own.Wait()
	return t.failure()
}

// Must aborts the trial if err is not nil. Concurrent work stops when its context is canceled.
func (t *Trial) Must(err error) {
	if err != nil {
		t.Fail(err)
		runtime.Goexit()
	}
}

// Mustf is like must, but wraps the error with a description of the operation.
func (t *Trial) Mustf(err error, format string, args ...any) {
	if err != nil {
		t.Must(fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err))
	}
}

// Fail records err, if not nil, and returns to the caller. Only the first error is kept, since
// later ones may be caused by it.
func (t *Trial) Fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.err == nil {
		t.err = err
		t.stop(err)
	}
}

func (t *Trial) failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// Wait waits for the goroutines in g and aborts the caller if the trial has failed.
func (t *Trial) Wait(g *sync.WaitGroup) {
	g.Wait()
	t.Must(t.failure())
}

// Until waits for a condition and aborts the trial if it does not hold within limit.
func (t *Trial) Until(ctx context.Context, limit time.Duration, what string, holds func() bool) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	t.Must(processes.Until(ctx, what, func() (bool, error) { return holds(), nil }))
}

// Sleep pauses the scenario for d.
func (t *Trial) Sleep(ctx context.Context, d time.Duration) { t.Must(backoff.Sleep(ctx, d)) }
