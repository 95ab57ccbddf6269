package runfiles

import (
	"context"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

// releaseInherited releases the files that a paused attempt of this machine has handed on, and
// reports whether there were any. Otherwise every pause would leave another copy of all the
// checkpoints of a run.
func (d *Cleaner) releaseInherited(ctx context.Context, v fsm.View, a *fsm.Attempt) bool {
	rank := a.Rank(d.Member.ID())
	if rank < 0 || d.lean[a.Token] {
		return false
	}
	run := runs.OfRank(a, rank)
	next, superseded := runs.Superseded(v, run)
	if !superseded {
		return false
	}
	removed, err := d.Archive.ReleaseInherited(ctx, run, next)
	d.lean[a.Token] = err == nil
	if err != nil && ctx.Err() == nil {
		d.Logger.WarnContext(ctx, "could not release the superseded checkpoints of a paused attempt", "experiment", a.Experiment, "attempt", a.Number, "error", err)
	}
	return removed > 0
}
