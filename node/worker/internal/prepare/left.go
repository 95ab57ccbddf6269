package prepare

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/unlisted"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
)

// recordOf returns the places of an attempt.
func (p *Preparer) recordOf(experiment uint64, attempt int) places.Record {
	dir := p.Dirs.RunDir(experiment, attempt)
	v := p.Replica.View()
	record, found := places.Read(workdir.State(dir))
	if found {
		return record
	}
	for a := range v.Attempts(experiment) {
		if a.Number == attempt {
			return outputs.Reconstruct(dir, a, datasets.Places(v.Spec(v.Experiment(experiment))))
		}
	}
	return record
}

// Left returns the files that a launched attempt has left on this machine. After its end, call it
// before Cleanup, which removes the code that may name them.
func (p *Preparer) Left(ctx context.Context, a *fsm.Attempt, user *account.Account, ended bool) fsm.Left {
	v := p.Replica.View()
	dir := p.Dirs.RunDir(a.Experiment, a.Number)
	record := p.recordOf(a.Experiment, a.Number)
	nodeDir := filepath.Dir(p.Dirs.RealRuns())
	if isCleanedUp := ended && !fsutil.IsDir(workdir.State(dir)); isCleanedUp { // by an earlier daemon
		return v.LeftOn(a, p.Replica.ID())
	}
	return outputs.Finder{
		RunDir: dir, NodeDir: nodeDir, Record: record, Account: user, Reported: v.LeftOn(a, p.Replica.ID()), Ended: ended,
		Disks:     outputs.DiskDirs(),
		Mentioned: func() []string { return p.resumer().Mentioned(ctx, a, user, record.Home) },
	}.Find(ctx)
}

// KeepSaves makes results of the checkpoints and caches that an ended attempt has saved outside its run
// directory. Call it between Cleanup and DropState. A failure loses no original.
func (p *Preparer) KeepSaves(ctx context.Context, token fsm.Token, user *account.Account, class fsm.Class) {
	a, s := p.Replica.SpecOf(token)
	if a == nil || s.Interactive {
		return
	}
	var reads unlisted.Check
	if class == fsm.ClassCompleted && s.ComparesReads(p.Replica.ID()) && !s.Terminal.Borrowed && s.Image == "" {
		reads = p.Reads(a, s, user)
	}
	if err := (&outputs.Hook{Node: p.Node}).KeepSaves(ctx, a, user, class, reads); err != nil {
		p.Logger.WarnContext(ctx, "failed to keep the checkpoints outside a run directory", "token", token.String(), "error", err)
	}
}

// DropLinks removes the links through which an attempt has had single files. Call it after its end has
// been committed, so that the last of several attempts finds no other.
func (p *Preparer) DropLinks(token fsm.Token, user *account.Account, home string) {
	if _, s := p.Replica.SpecOf(token); s != nil && slices.ContainsFunc(s.Inputs, fsm.Input.IsCopy) {
		_ = user.Do(func() { datasets.DropLinks(p.Node, user, s, home) }) // the links work if they stay
	}
}

// HomeOf returns the home directory of a launched attempt, until DropState.
func (p *Preparer) HomeOf(experiment uint64, attempt int) string {
	return p.recordOf(experiment, attempt).Home
}
