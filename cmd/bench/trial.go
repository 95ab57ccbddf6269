package main

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
)

// trial is something that is done to a cluster step by step. As in a test, the first step that goes wrong ends all of it: must does what
// t.Fatal does. Whoever calls a method of a trial, a lab or a bed that gives no error goes on only if it has worked.
type trial struct {
	stop context.CancelCauseFunc
	mu   sync.Mutex
	err  error
}

// run does f and gives what went wrong.
func (t *trial) run(ctx context.Context, f func(context.Context)) error {
	ctx, t.stop = context.WithCancelCause(ctx)
	defer t.stop(nil)
	var own sync.WaitGroup
	own.Go(func() { f(ctx) }) // in a goroutine of its own, since must ends that
	own.Wait()
	return t.failure()
}

// must ends the trial if there is an error. What runs beside the caller ends with its context.
func (t *trial) must(err error) {
	if err != nil {
		t.fail(err)
		runtime.Goexit()
	}
}

// mustf is must for an error that needs to be told what was tried.
func (t *trial) mustf(err error, format string, args ...any) {
	if err != nil {
		t.must(fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err))
	}
}

// fail notes what went wrong, if anything, and lets the caller go on. Only the first counts: what comes after it may follow from it.
func (t *trial) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil && t.err == nil {
		t.err = err
		t.stop(err)
	}
}

func (t *trial) failure() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// wait waits for what was started beside the caller, which ends, too, when any of that went wrong.
func (t *trial) wait(g *sync.WaitGroup) {
	g.Wait()
	t.must(t.failure())
}

// until waits for a condition that must hold within a time.
func (t *trial) until(ctx context.Context, limit time.Duration, what string, holds func() bool) {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%v have passed", limit))
	defer cancel()
	t.must(processes.Until(ctx, what, func() (bool, error) { return holds(), nil }))
}
