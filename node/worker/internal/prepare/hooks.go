package prepare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/outcome"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layer"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/resume"
)

// hooks returns the hooks of one attempt, in the order in which each phase calls them.
func (p *Preparer) hooks(resumer *resume.Hook) []hook.Hook {
	predecessors := &outputs.Predecessors{Node: p.Node, Source: p.cfg.Earlier}
	return []hook.Hook{
		p.accounts,
		p.scratch,
		p.code,
		terminalHook{p},
		&likeHook{Preparer: p},
		&code.EarlierHook{Node: p.Node, Source: p.cfg.Earlier, Code: p.cfg.Code},
		predecessors,
		datasets.OwnHook{Node: p.Node, IsRemoved: predecessors.HaveRemoved},
		datasets.ReachedHook{Node: p.Node, Code: p.code},
		outputs.OwnHook{Node: p.Node, Code: p.code},
		resumer,
		readsHook{p}, // before the variables of the libraries' caches lead to datasets
		&datasets.Hook{Node: p.Node, Code: p.code, Layers: p.layers},
		p.script,
		p.environments,
		datasets.ToolsHook{},
		p.shells,
		&outputs.Hook{Node: p.Node, Predecessors: predecessors},
		pathHook{p.Node},
		p.containers,
	}
}

func (p *Preparer) resumer() *resume.Hook {
	return resume.New(p.Node, p.cfg.Restorer, p.checkpoints, p.code)
}

// runHooks takes hooks through the phases of a start, and applies their results to res.
func (p *Preparer) runHooks(ctx context.Context, o hook.Request, hooks []hook.Hook, res *Result) error {
	for _, phase := range []func() error{
		func() error { return runPhase(ctx, p.Dirs, o, hooks, res, hook.Fetcher.Fetch) },
		func() error { return runPhase(ctx, p.Dirs, o, hooks, res, hook.Populator.Populate) },
		func() error { return layout.HandOver(o.Place.Real, res.Job.Account) },
		func() error { return runPhase(ctx, p.Dirs, o, hooks, res, hook.Prestarter.Prestart) },
		func() error { return runPhase(ctx, p.Dirs, o, hooks, res, hook.Sealer.Seal) },
	} {
		if err := phase(); err != nil {
			return err
		}
	}
	res.Job.State = layout.RealPath(workdir.State(o.Place.Real))
	var text strings.Builder
	for _, note := range res.notes {
		fmt.Fprintf(&text, "cvlab: %s\n", note)
	}
	if text.Len() > 0 {
		res.Job.Argv = append([]string{"/bin/sh", "-c", `printf %s "$1" >&2; shift; exec "$@"`, "sh", o.Visible(text.String())}, res.Job.Argv...)
	}
	return nil
}

// runPhase calls the hooks that implement the interface H.
func runPhase[H any](ctx context.Context, dirs *layout.Layout, o hook.Request, hooks []hook.Hook, res *Result,
	call func(H, context.Context, hook.Request) (hook.Result, error)) error {
	for _, h := range hooks {
		phase, ok := h.(H)
		if !ok {
			continue
		}
		archive.Progress(ctx, 0)
		o.Job = res.Job
		o.StateDir = dirs.StateDir(o.Attempt.Experiment, o.Attempt.Number, h.Name())
		o.Places = res.places
		added, err := call(phase, ctx, o)
		if err != nil {
			return err
		}
		res.Job = added.Apply(res.Job)
		res.notes = append(res.notes, added.Notes...)
		res.places = append(res.places, added.Places...)
		res.Packages += added.Packages
	}
	return nil
}

// Cleanup removes the inputs from the run directory of an attempt that has exited, so that only its
// results remain. Call it before the exit is reported.
func (p *Preparer) Cleanup(ctx context.Context, token fsm.Token, experiment uint64, attempt int) {
	p.Vacate(ctx, token, experiment, attempt)
	e := hook.Ended{Token: token, RunDir: p.Dirs.RunDir(experiment, attempt), Record: p.recordOf(experiment, attempt)}
	e.Attempt, e.Spec = p.Replica.SpecOf(token)
	layer.Unmount(workdir.State(e.RunDir))
	for _, h := range slices.Backward(p.hooks(p.resumer())) {
		if c, ok := h.(hook.Cleaner); ok {
			e.StateDir = p.Dirs.StateDir(experiment, attempt, h.Name())
			if err := c.Cleanup(ctx, e); err != nil {
				p.Logger.WarnContext(ctx, "failed to clean up after an attempt", "token", token.String(), "hook", h.Name(), "error", err)
			}
		}
	}
	p.dropAccess(ctx, token, e.RunDir)
}

// leftWrites returns a layer of an ended attempt whose files Cleanup has not moved to its results.
func (p *Preparer) leftWrites(experiment uint64, attempt int) string {
	return outputs.Unkept(workdir.State(p.Dirs.RunDir(experiment, attempt)), p.recordOf(experiment, attempt))
}

// FinalRemarks returns the remarks on an attempt after its Cleanup. It needs no record of a failed
// one, because the usual cause is a full disk.
func (p *Preparer) FinalRemarks(experiment uint64, attempt int) outcome.Remarks {
	r := p.Remarks(experiment, attempt)
	if dir := p.leftWrites(experiment, attempt); dir != "" {
		r.Changes = slices.Insert(r.Changes, 0, message.New("layer.left", "node", p.NodeName, "path", dir))
	}
	return r
}

// DropState removes the state directories of an attempt that is not running. They stay if they have
// the only copy of what it has written into a layer.
func (p *Preparer) DropState(ctx context.Context, experiment uint64, attempt int) {
	run := p.Dirs.RunDir(experiment, attempt)
	dir := workdir.State(run)
	layer.Unmount(dir)
	p.scratch.Discard(ctx, experiment, attempt)
	// An attempt that was never launched has had no Cleanup, and its layers may have inherited
	// files.
	_ = (&outputs.Hook{Node: p.Node}).Cleanup(ctx, hook.Ended{RunDir: run, Record: p.recordOf(experiment, attempt)})
	if p.leftWrites(experiment, attempt) != "" {
		return
	}
	// Another attempt that ends may add a note during the first try.
	if err := rmtree.Remove(dir); err != nil && rmtree.Remove(dir) != nil {
		p.Logger.WarnContext(ctx, "failed to remove the state of an attempt", "experiment", experiment, "attempt", attempt, "error", err)
	}
}
