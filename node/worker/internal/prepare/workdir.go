package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// displacement explains why an attempt runs at another path than the earlier ones.
type displacement struct {
	Wanted string `json:"wanted"`
	Why    string `json:"why"`
}

func (d displacement) message(node, local string) message.Message {
	return message.New("workdir.displaced", "node", node, "path", local, "wanted", d.Wanted, "why", message.Clip(d.Why, 300))
}

// place decides where the job sees its run directory, which must exist.
func (p *Preparer) place(ctx context.Context, o hook.Request, res *Result) (hook.Placement, error) {
	local := p.Dirs.WorkDir(o.Attempt.Experiment)
	here := hook.Placement{Real: p.Dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), Visible: local}
	res.WorkDir = local
	wanted := p.recordedWorkDir(o)
	if wanted == "" || wanted == local {
		return here, nil
	}
	mount := executor.Mount{Source: here.Real, Target: wanted, Foreign: foreignDir(wanted)}
	if experiment := filepath.Dir(wanted); filepath.Dir(experiment) == p.Dirs.RealRuns() {
		mount.Foreign = experiment // the rest of this node's data directory must stay visible
	}
	var err error
	if !o.InContainer() {
		err = p.TryMounts(ctx, o.Person.Rights(), []executor.Mount{mount})
	}
	if err == nil {
		return hook.Placement{Real: here.Real, Visible: wanted, Mount: &mount}, nil
	}
	if ctx.Err() != nil {
		return here, context.Cause(ctx)
	}
	if o.Original != nil {
		res.notes = append(res.notes, message.New("like.other_path", "experiment", o.Original.ID, "wanted", wanted, "why", message.Clip(err.Error(), 300)))
		return here, nil
	}
	p.Logger.InfoContext(ctx, "running at another path than the first attempt", "token", o.Attempt.Token.String(), "wanted", wanted, "error", err)
	d := displacement{Wanted: wanted, Why: err.Error()}
	res.Displaced = d.message(p.NodeName, local)
	return here, p.Dirs.WriteNote(o.Attempt.Experiment, o.Attempt.Number, layout.DisplacedNote, d)
}

// recordedWorkDir returns the path of the experiment's first attempt, or "" if this is the first.
// A shell gets the path of its original.
func (p *Preparer) recordedWorkDir(o hook.Request) string {
	if o.Original != nil {
		return originalWorkDir(p.Replica.View(), o.Original)
	}
	if o.Experiment.WorkDir == "" && len(o.Attempt.Gang) > 0 {
		// The order predates the Start of rank 0, for which the other ranks have waited.
		if e := p.Replica.View().Experiment(o.Attempt.Experiment); e != nil {
			return e.WorkDir
		}
	}
	return o.Experiment.WorkDir
}

// foreignDir returns the ancestor of another node's work directory that a mount must leave
// untouched. That is the node's data directory, unless this machine uses its path for something
// else, as it may with /data or /scratch.
func foreignDir(work string) string {
	experiment := filepath.Dir(work)
	data := filepath.Dir(filepath.Dir(experiment))
	if data == "/" || filepath.Base(filepath.Dir(experiment)) != layout.RunsDir {
		return experiment
	}
	info, err := os.Stat(data)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || fsutil.IsDir(filepath.Join(data, "attempts")) {
		return data
	}
	// An earlier mount may have created it.
	if entries, _ := os.ReadDir(data); err == nil && len(entries) == 0 && info.Mode().Perm() == 0o700 {
		return data
	}
	return experiment
}

// pathHook must follow the hooks that put paths of the run directory into a job.
type pathHook struct{ *hook.Node }

// Name implements hook.Hook.
func (pathHook) Name() string { return "paths" }

// Prestart rewrites the paths in a job to those that the job sees, and adds the mount for them.
func (p pathHook) Prestart(_ context.Context, o hook.Request) (hook.Result, error) {
	var res hook.Result
	translate := o.Visible
	if m := o.Place.Mount; m != nil {
		res.Mounts = append(res.Mounts, *m)
		if real := p.Dirs.RealRuns(); real != p.Dirs.Runs() { // the mount may hide the symlink
			translate = func(s string) string {
				return layout.ReplacePaths(s, o.Place.Real, o.Place.Visible, p.Dirs.Runs(), real)
			}
		}
	}
	res.Dir = translate(o.Job.Dir)
	res.Rewrites = append(res.Rewrites, translate)
	return res, nil
}

// recoverPlace restores what place reported for an attempt that an earlier daemon prepared.
func (p *Preparer) recoverPlace(experiment uint64, attempt int, res *Result) {
	res.WorkDir = p.Dirs.WorkDir(experiment)
	if d := new(displacement); p.Dirs.ReadNote(experiment, attempt, layout.DisplacedNote, d) {
		res.Displaced = d.message(p.NodeName, res.WorkDir)
	}
}

// Occupy moves the directory of a prepared attempt to the path at which it runs. Call it right
// before the launch, when no earlier attempt of the experiment can still run here.
func (p *Preparer) Occupy(experiment uint64, attempt int) error {
	dir := p.Dirs.RunDir(experiment, attempt)
	if err := workdir.Occupy(dir); err != nil {
		return fmt.Errorf("prepare the working directory: %w", err)
	}
	return nil
}

// Vacate reverses Occupy once nothing of the attempt runs.
func (p *Preparer) Vacate(ctx context.Context, token fsm.Token, experiment uint64, attempt int) {
	if err := workdir.Release(p.Dirs.RunDir(experiment, attempt)); err != nil {
		// The files stay readable through the symlink, and the next attempt tries again.
		p.Logger.InfoContext(ctx, "failed to release the working directory", "token", token.String(), "error", err)
	}
}
