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

// Trial is something that is done to a cluster step by step. As in a test, the first step that goes wrong ends all of it: must does what
// t.Fatal does. Whoever calls a method of a trial, a lab or a bed that gives no error goes on only if it has worked.
type Trial struct {
	stop context.CancelCauseFunc
	mu   sync.Mutex
	err  error
}

// run does f and gives what went wrong.
func (t *Trial) run(ctx context.Context, f func(context.Context)) error {
	ctx, t.stop = context.WithCancelCause(ctx)
	defer t.stop(nil)
	var own sync.WaitGroup
	own.Go(func() { f(ctx) }) // in a goroutine of its own, since must ends that
	own.Wait()
	return t.failure()
}

// Must ends the trial if there is an error. What runs beside the caller ends with its context.
func (t *Trial) Must(err error) {
	if err != nil {
		t.Fail(err)
		runtime.Goexit()
	}
}

// Mustf is must for an error that needs to be told what was tried.
func (t *Trial) Mustf(err error, format string, args ...any) {
	if err != nil {
		t.Must(fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err))
	}
}

// Fail notes what went wrong, if anything, and lets the caller go on. Only the first counts: what comes after it may follow from it.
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

// Wait waits for what was started beside the caller, which ends, too, when any of that went wrong.
func (t *Trial) Wait(g *sync.WaitGroup) {
	g.Wait()
	t.Must(t.failure())
}

// Until waits for a condition that must hold within a time.
func (t *Trial) Until(ctx context.Context, limit time.Duration, what string, holds func() bool) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("timed out after %v", limit))
	defer cancel()
	t.Must(processes.Until(ctx, what, func() (bool, error) { return holds(), nil }))
}

// Sleep keeps a scenario waiting.
func (t *Trial) Sleep(ctx context.Context, d time.Duration) { t.Must(backoff.Sleep(ctx, d)) }
