package supervisor

import (
	"context"
	"os"
	"sync"

	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/internal/writes"
	"github.com/deveronica/cvlab/executor/lib/proc"
)

// watchesWrites reports whether a job gets a mount namespace in order to watch what it writes.
func (r Record) watchesWrites() bool { return r.State != "" && r.Container == nil && os.Geteuid() == 0 }

// followWrites runs a watcher, which may be nil, until the returned function is called.
func (s *standing) followWrites(w *writes.Watcher) (stop func()) {
	if w == nil {
		return func() {}
	}
	return s.observe("watch the job's writes", w.Run)
}

// observe calls run in the background, until the returned function is called.
func (s *standing) observe(task string, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			s.log.Warn(task, "error", err)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// noteProcess tells the watcher if a process of the job starts or runs in a container of its own.
func (n namespace) noteProcess(p proc.Stat) {
	if n.writes == nil {
		return
	}
	// Sessions have copies of this program, and begin in another namespace.
	if p.Name != "exe" && (container.IsRuntimeProcess(p.Name) || !n.writes.Covers(p.Dir())) {
		n.writes.Miss()
	}
}
