package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/container"
	"github.com/deveronica/cvlab/executor/lib/workdir"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// placement is where a job sees its run directory. Programs record absolute paths in checkpoints
// and compare them when they resume, so all attempts of an experiment use the path of the first.
type placement struct {
	real    string          // the run directory while the attempt is prepared
	visible string          // its path for the job
	mount   *executor.Mount // nil if visible is this machine's own path
}

const (
	// mountCheckTime is the timeout for trying a mount, which may involve a file server.
	mountCheckTime = 30 * time.Second
	// displacedFile stores a displacement in the run directory until the launch.
	displacedFile = ".cvlab-displaced.json"
)

// displacement explains why an attempt runs at another path than the earlier ones.
type displacement struct {
	Wanted string `json:"wanted"`
	Why    string `json:"why"`
}

func (d displacement) message(node, local string) message.Message {
	return message.New("workdir.displaced", "node", node, "path", local, "wanted", d.Wanted, "why", message.Clip(d.Why, 300))
}

// visible returns the path at which the job sees a path in its run directory. Steps need it only for
// paths that they write into files; the job's command, variables and directory are translated last.
func (o Request) visible(path string) string {
	return replacePath(path, o.place.real, o.place.visible)
}

// workDir returns this machine's path for the running attempt of an experiment. It has no symlinks,
// so it is also what getcwd and realpath return.
func (l *Layout) workDir(experiment uint64) string {
	return filepath.Join(l.realRuns(), strconv.FormatUint(experiment, 10), workdir.Name)
}

func (l *Layout) realRuns() string {
	if runs, err := filepath.EvalSymlinks(l.runs); err == nil {
		return runs
	}
	return l.runs
}

// place decides where the job sees its run directory, which must exist.
func (p *Preparer) place(ctx context.Context, o Request, res *Result) (placement, error) {
	local := p.dirs.workDir(o.Attempt.Experiment)
	here := placement{real: p.dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), visible: local}
	res.WorkDir = local
	wanted := p.recordedWorkDir(o)
	if wanted == "" || wanted == local {
		return here, nil
	}
	mount := executor.Mount{Source: here.real, Target: wanted, Foreign: foreignDir(wanted)}
	if experiment := filepath.Dir(wanted); filepath.Dir(experiment) == p.dirs.realRuns() {
		mount.Foreign = experiment // the rest of this node's data directory must stay visible
	}
	var err error
	if !inContainer(&o.Spec) {
		err = p.checkMount(ctx, o, mount)
	}
	if err == nil {
		return placement{real: here.real, visible: wanted, mount: &mount}, nil
	}
	if ctx.Err() != nil {
		return here, context.Cause(ctx)
	}
	if o.original != nil {
		res.notes = append(res.notes, message.New("like.other_path", "experiment", o.original.ID, "wanted", wanted, "why", message.Clip(err.Error(), 300)))
		return here, nil
	}
	p.logger.InfoContext(ctx, "running at another path than the first attempt", "token", o.Attempt.Token.String(), "wanted", wanted, "error", err)
	d := displacement{Wanted: wanted, Why: err.Error()}
	res.Displaced = d.message(p.cfg.NodeName, local)
	return here, writeNote(here.real, displacedFile, d)
}

func inContainer(s *fsm.Spec) bool { return s.Image != "" && !s.NeedsKit() }

// recordedWorkDir returns the path of the experiment's first attempt, or "" if this is the first.
// A shell gets the path of its original.
func (p *Preparer) recordedWorkDir(o Request) string {
	if o.original != nil {
		return originalWorkDir(p.replica.View(), o.original)
	}
	if o.Experiment.WorkDir == "" && len(o.Attempt.Gang) > 0 {
		// The order predates the Start of rank 0, for which the other ranks have waited.
		if e := p.replica.View().Experiment(o.Attempt.Experiment); e != nil {
			return e.WorkDir
		}
	}
	return o.Experiment.WorkDir
}

func (p *Preparer) checkMount(ctx context.Context, o Request, m executor.Mount) error {
	if p.cfg.CheckMounts == nil {
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, mountCheckTime)
	defer cancel()
	return p.cfg.CheckMounts(ctx, rightsOf(o.person), []executor.Mount{m})
}

// foreignDir returns the ancestor of another node's work directory that a mount must leave
// untouched. That is the node's data directory, unless this machine uses its path for something
// else, as it may with /data or /scratch.
func foreignDir(work string) string {
	experiment := filepath.Dir(work)
	data := filepath.Dir(filepath.Dir(experiment))
	if data == "/" || filepath.Base(filepath.Dir(experiment)) != RunsDir {
		return experiment
	}
	info, err := os.Stat(data)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || isDir(filepath.Join(data, "attempts")) {
		return data
	}
	// An earlier mount may have created it.
	if entries, _ := os.ReadDir(data); err == nil && len(entries) == 0 && info.Mode().Perm() == 0o700 {
		return data
	}
	return experiment
}

// finishMounts completes a job whose command is final. A container's paths were rewritten before it was
// planned, and its runtime performs the mounts. The datasets come last, since they may lie in the
// run directory.
func (p *Preparer) finishMounts(ctx context.Context, o Request, job *executor.Job, datasets []executor.Mount) {
	if !inContainer(&o.Spec) {
		p.relocate(o, job)
		p.nameUser(ctx, o, job)
	}
	job.Mounts = append(job.Mounts, datasets...)
	if plan := job.Container; plan != nil {
		for _, m := range job.Mounts {
			plan.Mounts = append(plan.Mounts, container.Mount{Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly})
		}
	}
}

// relocate rewrites the paths in a job to those that the job sees, and adds the mount for them.
func (p *Preparer) relocate(o Request, job *executor.Job) {
	translate := o.visible
	if m := o.place.mount; m != nil {
		job.Mounts = append(job.Mounts, *m)
		if real := p.dirs.realRuns(); real != p.dirs.runs { // the mount may hide the symlink
			translate = func(s string) string {
				return replacePaths(s, o.place.real, o.place.visible, p.dirs.runs, real)
			}
		}
	}
	job.Dir = translate(job.Dir)
	for _, list := range [][]string{job.Argv, job.Env} {
		for i, s := range list {
			list[i] = translate(s)
		}
	}
}

// replacePath replaces the directory from with to wherever it occurs in s.
func replacePath(s, from, to string) string { return replacePaths(s, from, to) }

// replacePaths is replacePath for pairs of directories. At each position the first match applies.
func replacePaths(s string, pairs ...string) string {
	var out strings.Builder
next:
	for s != "" {
		for i := 0; i < len(pairs); i += 2 {
			// Attempt 1 must not match attempt 10.
			if rest, ok := strings.CutPrefix(s, pairs[i]); ok && pairs[i] != "" && (rest == "" || rest[0] < '0' || rest[0] > '9') {
				out.WriteString(pairs[i+1])
				s = rest
				continue next
			}
		}
		out.WriteByte(s[0])
		s = s[1:]
	}
	return out.String()
}

// recoverPlace restores what place reported for an attempt that an earlier daemon prepared.
func (p *Preparer) recoverPlace(experiment uint64, attempt int, res *Result) {
	res.WorkDir = p.dirs.workDir(experiment)
	if d := new(displacement); p.dirs.readNote(experiment, attempt, displacedFile, d) {
		res.Displaced = d.message(p.cfg.NodeName, res.WorkDir)
	}
}

// Occupy moves the directory of a prepared attempt to the path at which it runs. Call it right
// before the launch, when no earlier attempt of the experiment can still run here.
func (p *Preparer) Occupy(experiment uint64, attempt int) error {
	dir := p.dirs.RunDir(experiment, attempt)
	if err := workdir.Occupy(dir); err != nil {
		return fmt.Errorf("prepare the working directory: %w", err)
	}
	_ = os.Remove(filepath.Join(workdir.Of(dir), displacedFile)) // Start has reported it, if it exists
	return nil
}

// Vacate reverses Occupy once nothing of the attempt runs.
func (p *Preparer) Vacate(ctx context.Context, token fsm.Token, experiment uint64, attempt int) {
	if err := workdir.Release(p.dirs.RunDir(experiment, attempt)); err != nil {
		// The files stay readable through the symlink, and the next attempt tries again.
		p.logger.InfoContext(ctx, "failed to release the working directory", "token", token.String(), "error", err)
	}
}
