package inputs

import (
	"context"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
)

// background runs the goroutines that outlive a request or a pass of the loop.
type background struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu    sync.Mutex
	group sync.WaitGroup
}

// start runs f in a goroutine until the service stops, or cancel is called. Once the service has
// stopped, it does not run f and returns nil.
func (b *background) start(f func(ctx context.Context)) (cancel context.CancelFunc) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(b.ctx)
	b.group.Go(func() {
		defer cancel()
		f(ctx)
	})
	return cancel
}

// stop cancels all goroutines and waits for them.
func (b *background) stop() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.group.Wait()
}

// signal wakes one loop. Signals that arrive while it is busy are merged.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	chans.Notify(s)
}

// news wakes the health report when a check has a new result.
type news struct {
	mu      sync.Mutex
	changed chan struct{} // nil while nobody waits
}

// next returns a channel that the next call of announce closes.
func (n *news) next() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.changed == nil {
		n.changed = make(chan struct{})
	}
	return n.changed
}

func (n *news) announce() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.changed != nil {
		close(n.changed)
		n.changed = nil
	}
}

// lineage identifies the versions of one directory.
type lineage struct {
	owner, name string
	kind        trees.Kind
}

func lineageOf(h trees.Header) lineage { return lineage{h.Owner, h.Lineage, h.Kind} }

// locks holds a mutex for each lineage. A scan holds it until its result is committed, because
// until then the disk is ahead of the state.
type locks struct {
	mu   sync.Mutex
	held map[lineage]chan struct{}
}

func (l *locks) lock(ctx context.Context, key lineage) (unlock func(), err error) {
	for {
		l.mu.Lock()
		released, taken := l.held[key]
		if !taken {
			if l.held == nil {
				l.held = map[lineage]chan struct{}{}
			}
			released = make(chan struct{})
			l.held[key] = released
			l.mu.Unlock()
			return func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				delete(l.held, key)
				close(released)
			}, nil
		}
		l.mu.Unlock()
		if chans.Wait(ctx, released) != nil {
			return nil, context.Cause(ctx)
		}
	}
}
