package stall

import (
	"context"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/stack"
)

// gpusHere returns the GPUs on which an attempt is running on this machine.
func (w *Watcher) gpusHere(token fsm.Token) []string {
	if a := w.o.View().Attempt(token); a != nil && a.State == fsm.AttemptStarted {
		for _, p := range a.Parts() {
			if p.Node == w.o.Self && p.Open() {
				return p.GPUs
			}
		}
	}
	return nil
}

// watchLoaders judges the waits of an attempt's processes on this machine, until they end or ctx is
// done. Each machine of a gang judges its own.
func (w *Watcher) watchLoaders(ctx context.Context, token fsm.Token) {
	defer release(w, w.loaders, token)
	var window loaderWindow
	for backoff.Sleep(ctx, w.every) == nil {
		gpus := w.gpusHere(token)
		if len(gpus) == 0 {
			return
		}
		var sample loaderSample
		if rec, processes, err := w.machine.job(token, w.machine.recentTable()); err == nil { // else it is starting or ending
			sample = stack.ReadLoaders(processes, rec.Account)
		}
		window.observe(sample, w.o.Utilization(gpus, windowSamples*w.every))
		w.mu.Lock()
		w.loaders[token] = window.assessment
		w.mu.Unlock()
	}
}
