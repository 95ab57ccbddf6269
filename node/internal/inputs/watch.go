package inputs

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/chans"
)

// errStalled indicates that a file system has stopped responding.
var errStalled = errors.New("the file system does not respond")

const (
	// cancelGrace is how long a cancelled call may take to return before it is abandoned.
	cancelGrace = 2 * time.Second
	// maxStalled bounds the directories with a stalled call, each of which occupies a thread.
	maxStalled = 1000
)

// watchdog runs calls that access users' directories. A system call on a dead NFS mount cannot be
// interrupted, so such a call is abandoned, and its goroutine remains until the kernel returns.
type watchdog struct {
	mu      sync.Mutex
	stalled map[string]int // the number of stalled calls by directory
}

// run returns the result of f, which accesses dir. It returns errStalled if f does not call alive
// for the duration of patience, and at once while an earlier call for dir is stalled. After an
// error, f may still be running, so the caller must not read what it writes.
func (w *watchdog) run(ctx context.Context, dir string, patience time.Duration, f func(ctx context.Context, alive func()) error) error {
	if w.refuses(dir) {
		return errStalled
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var progressed atomic.Bool
	var result error
	counted := false // w.mu guards counted and the closing of done
	done := make(chan struct{})
	go func() {
		result = f(ctx, func() { progressed.Store(true) })
		w.mu.Lock()
		defer w.mu.Unlock()
		close(done)
		if counted {
			w.count(dir, -1)
		}
	}()
	tick := time.NewTicker(patience)
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case <-done:
			return result
		case <-ctx.Done():
		case <-tick.C:
			if !progressed.Swap(false) {
				cancel(errStalled)
			}
		}
	}
	chans.WaitUpTo(context.WithoutCancel(ctx), done, cancelGrace)
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-done:
	default:
		counted = errors.Is(context.Cause(ctx), errStalled)
		if counted {
			w.count(dir, 1)
		}
	}
	return context.Cause(ctx)
}

// advancing returns a progress callback that calls alive and report for each change. The cache also
// repeats its progress while it is blocked.
func advancing(alive func(), report func(trees.Progress)) func(trees.Progress) {
	var last atomic.Pointer[trees.Progress]
	return func(p trees.Progress) {
		if before := last.Swap(&p); before == nil || *before != p {
			alive()
			report(p)
		}
	}
}

func (w *watchdog) refuses(dir string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stalled[dir] > 0 || len(w.stalled) >= maxStalled
}

func (w *watchdog) anyStalled() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.stalled) > 0
}

// count changes the number of stalled calls for dir. The caller must hold w.mu.
func (w *watchdog) count(dir string, by int) {
	if w.stalled == nil {
		w.stalled = map[string]int{}
	}
	w.stalled[dir] += by
	if w.stalled[dir] == 0 {
		delete(w.stalled, dir)
	}
}
