package kit

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker"
)

// How often the kit is looked at: whether its code was changed, and, as long as it does not start, whether it does now. Somebody
// who installs what is missing does not restart the node.
const (
	lookEvery  = time.Minute
	retryEvery = 20 * time.Second
)

// Watcher knows what code the kit has and whether it starts. Until that is known the registry's last word counts.
type Watcher struct {
	kit worker.Kit
	// Code names its code.
	Code func(context.Context) string
	// Try finds out whether it starts.
	Try     func(context.Context) message.Message
	last    atomic.Pointer[kitState]
	Changed chan struct{} // filled when the state has changed
	asked   chan struct{} // filled when the kit is to be tried again
	logger  *slog.Logger
}

type kitState struct {
	code    string
	read    bool // the code is known
	tried   bool
	problem message.Message
}

// NewWatcher returns a Watcher for kit. Set Code and Try before calling Run.
func NewWatcher(kit worker.Kit, logger *slog.Logger) *Watcher {
	k := &Watcher{kit: kit, Changed: make(chan struct{}, 1), asked: make(chan struct{}, 1), logger: logger}
	k.last.Store(&kitState{})
	return k
}

// Run looks after the kit until ctx ends.
func (k *Watcher) Run(ctx context.Context) error {
	if !k.kit.Ready() {
		<-ctx.Done()
		return ctx.Err()
	}
	asked := false
	for {
		was, now := *k.last.Load(), kitState{code: k.Code(ctx), read: true, tried: true}
		if !was.read && now.code != "" { // the first try may take minutes
			k.last.Store(&kitState{code: now.code, read: true})
			fill(k.Changed)
		}
		if now.problem = was.problem; asked || !was.tried || !was.problem.IsZero() || was.code != now.code {
			now.problem = k.Try(ctx)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if now != was {
			k.last.Store(&now)
			fill(k.Changed)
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

// Retry has the kit tried soon: something that ran with it could not import what it needs.
func (k *Watcher) Retry() { fill(k.asked) }

func fill(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Describe fills in what this node says of its kit; old is what the registry has, nil for nothing.
func (k *Watcher) Describe(n, old *fsm.Node) {
	s := k.last.Load()
	n.KitCode = s.code
	if !s.read && old != nil && k.kit.Dir != "" {
		n.KitCode = old.KitCode
	}
	switch {
	case !k.kit.Ready():
	case s.tried:
		n.Kit, n.KitProblem = s.problem.IsZero(), s.problem
	case old != nil && old.Kit:
		n.Kit = true
	default:
		n.KitProblem = message.New("kit.trying")
	}
}
