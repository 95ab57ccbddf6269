package runfiles

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Expirer requests the deletion of files whose keep time has expired, while this machine is the
// leader. It also corrects the sizes of runs that have lost files.
type Expirer struct {
	Member interface {
		ID() string
		State() *fsm.State
		Now() time.Time
		Lead(ctx context.Context, fn func(ctx context.Context, term uint64) error) error
		Commit(ctx context.Context, e fsm.Entry) (fsm.Result, error)
	}
	Files  runaccess.Source
	Logger *slog.Logger

	whole map[runs.Ref]bool // whether each checked run of a removed machine has all its files
}

const (
	// clocksSettle is how long a new leader waits. The clock of a machine that has just booted may
	// be years ahead until it is synchronized.
	clocksSettle = 10 * time.Minute
	// expireEvery is how often the leader checks for expired files.
	expireEvery = 10 * time.Minute
	// expiredAtOnce is the maximum number of runs in one log entry.
	expiredAtOnce = 1000
)

// Run blocks until ctx is done.
func (k *Expirer) Run(ctx context.Context) error {
	k.whole = map[runs.Ref]bool{}
	return k.Member.Lead(ctx, func(ctx context.Context, _ uint64) error {
		var losses sync.WaitGroup
		defer losses.Wait()
		losses.Go(func() { k.watchLosses(ctx) })
		for wait := clocksSettle; ; wait = expireEvery {
			if err := backoff.Sleep(ctx, wait); err != nil {
				if errors.Is(err, context.Canceled) {
					return nil
				}
				return err
			}
			k.expire(ctx)
			k.collect(ctx)
		}
	})
}

// collect drops the environment snapshots and dataset versions that nothing needs any more.
func (k *Expirer) collect(ctx context.Context) {
	if !k.Member.State().View().HasUnusedTrees(k.Member.Now()) {
		return
	}
	if _, err := k.Member.Commit(ctx, fsm.Entry{By: k.Member.ID(), At: time.Now().UTC(), Command: &fsm.CollectTrees{}}); err != nil {
		k.Logger.InfoContext(ctx, "could not drop unused snapshots; will retry", "error", err)
	}
}

func (k *Expirer) expire(ctx context.Context) {
	for ctx.Err() == nil {
		v := k.Member.State().View()
		gone := v.Expiries().Expired(k.Member.Now(), expiredAtOnce)
		if len(gone) == 0 {
			return
		}
		res, err := k.Member.Commit(ctx, fsm.Entry{By: k.Member.ID(), At: time.Now().UTC(), Command: &fsm.DeleteFiles{Experiments: gone, Expired: v.Index()}})
		if err != nil || res.Refused() {
			k.Logger.InfoContext(ctx, "could not delete expired run files; will retry", "experiments", len(gone), "error", err, "why", res.Message)
			return
		}
		k.Logger.InfoContext(ctx, "deleted expired run files", "experiments", res.Experiments)
	}
}
