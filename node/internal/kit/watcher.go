package kit

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker"
)

// Intervals at which the kit is checked for code changes and, while it fails to start, retried.
// Users do not restart the node after installing a missing dependency.
const (
	lookEvery  = time.Minute
	retryEvery = 20 * time.Second
)

// Watcher tracks the kit's code version and whether the kit starts. Until these are known, the
// values in the registry apply.
type Watcher struct {
	kit worker.Kit
	// Code returns the identifier of the kit's code.
	Code func(context.Context) string
	// Try checks whether the kit starts.
	Try     func(context.Context) message.Message
	last    atomic.Pointer[kitState]
	Changed chan struct{} // signaled when the state changes
	asked   chan struct{} // signaled when the kit should be retried
	logger  *slog.Logger
}

type kitState struct {
	code    string
	read    bool // whether code is known
	tried   bool
	problem message.Message
}

// NewWatcher returns a Watcher for kit. Set Code and Try before calling Run.
func NewWatcher(kit worker.Kit, logger *slog.Logger) *Watcher {
	k := &Watcher{kit: kit, Changed: make(chan struct{}, 1), asked: make(chan struct{}, 1), logger: logger}
	k.last.Store(&kitState{})
	return k
}

// Run monitors the kit until ctx is done.
func (k *Watcher) Run(ctx context.Context) error {
	if !k.kit.Ready() {
		<-ctx.Done()
		return ctx.Err()
	}
	asked := false
	for {
		was := *k.last.Load()
		now := kitState{code: k.Code(ctx), read: true, tried: true}
		if !was.read && now.code != "" { // the first try may take minutes
			k.last.Store(&kitState{code: now.code, read: true})
			chans.Notify(k.Changed)
		}
		now.problem = was.problem
		if asked || !was.tried || !was.problem.IsZero() || was.code != now.code {
			now.problem = k.Try(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if now != was {
			k.last.Store(&now)
			chans.Notify(k.Changed)
		}
		if now.problem != was.problem && !now.problem.IsZero() {
			k.logger.WarnContext(ctx, now.problem.String())
		}
		wait := lookEvery
		if !now.problem.IsZero() {
			wait = retryEvery
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-k.asked:
			asked = true
		case <-time.After(wait):
			asked = false
		}
	}
}

// Retry requests a new check of the kit, after an experiment that used it failed on an import.
func (k *Watcher) Retry() { chans.Notify(k.asked) }

// Describe fills in the kit fields of this node's record. old is the record in the registry, or
// nil.
func (k *Watcher) Describe(n, old *fsm.Node) {
	s := k.last.Load()
	n.KitCode = s.code
	if !s.read && old != nil && k.kit.Dir != "" {
		n.KitCode = old.KitCode
	}
	switch {
	case !k.kit.Ready():
	case s.tried:
		n.Kit = s.problem.IsZero()
		n.KitProblem = s.problem
	case old != nil && old.Kit:
		n.Kit = true
	default:
		n.KitProblem = fsm.KitUnchecked()
	}
}
