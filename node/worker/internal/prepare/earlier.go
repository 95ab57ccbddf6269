package prepare

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Earlier brings files that earlier runs have written to this machine, from wherever they or copies of them are.
type Earlier interface {
	// Bring copies a file, or all that is below a directory, of an attempt to a name below root, and checks what it has copied. Every file has the
	// time of change fsm.CodeTime. The error wraps fs.ErrNotExist if the attempt has written nothing of that path.
	// Files are copied as user may read them; the error wraps runaccess.ErrDenied if not at all.
	Bring(ctx context.Context, user string, of *fsm.Attempt, path string, root *os.Root, name string) error
}

// earlierFiles provides runs with files from earlier runs and from their own previous attempt.
type earlierFiles struct {
	source  Earlier
	dirs    *Layout
	replica *replica.Replica
	logger  *slog.Logger
}

// bringEarlier puts the files of earlier runs that an experiment names to where its program starts.
func (e *earlierFiles) bringEarlier(ctx context.Context, o Request, res *Result) error {
	if len(o.Spec.Files) == 0 {
		return nil
	}
	if e.source == nil {
		return errors.New("this node cannot copy files from earlier runs")
	}
	root, err := os.OpenRoot(res.Job.Dir)
	if err != nil {
		return fmt.Errorf("copy files from earlier runs: %w", err)
	}
	defer root.Close()
	return o.whileWanted(ctx, e.replica, func(ctx context.Context) error {
		for _, f := range o.Spec.Files {
			if err := e.bringOne(ctx, o.Experiment.User, f, root); err != nil {
				return err
			}
		}
		return nil
	})
}

// bringOne takes a file from the newest attempt that has it.
func (e *earlierFiles) bringOne(ctx context.Context, user string, f fsm.EarlierFile, root *os.Root) error {
	attempts := slices.Collect(e.replica.View().Attempts(f.Experiment))
	for _, a := range slices.Backward(attempts) {
		err := e.source.Bring(ctx, user, a, f.Path, root, f.Name)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, runaccess.ErrDenied):
			return err
		case errors.Is(err, archive.ErrWrite) || ctx.Err() != nil:
			return fmt.Errorf("copy %s from experiment %d: %w", f.Path, f.Experiment, err)
		default:
			return fmt.Errorf("%s from experiment %d is %w: %w", f.Path, f.Experiment, ErrUnavailable, err)
		}
	}
	return message.Err("start.earlier_file_missing", "experiment", f.Experiment, "path", f.Path)
}

// dropEarlier removes what was brought for an attempt that has ended, if it has not changed: it is no result, and the original is elsewhere.
func (e *earlierFiles) dropEarlier(ctx context.Context, token fsm.Token) {
	a, s := e.replica.SpecOf(token)
	if a == nil || len(s.Files) == 0 {
		return
	}
	root, err := os.OpenRoot(e.dirs.RunDir(a.Experiment, a.Number) + onlyDir)
	if err != nil {
		return
	}
	defer root.Close()
	if s.Code != "" && !s.NeedsKit() {
		if root, err = root.OpenRoot(codeDir + onlyDir); err != nil { // a link that leads out of the run is not followed
			return
		}
		defer root.Close()
	}
	for _, f := range s.Files {
		err := fs.WalkDir(root.FS(), f.Name, func(name string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			if info, err := d.Info(); err != nil || !info.ModTime().Equal(fsm.CodeTime()) {
				return err
			}
			return root.Remove(name)
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			e.logger.InfoContext(ctx, "failed to remove a file copied from an earlier run", "token", token.String(), "file", f.Name, "error", err)
		}
	}
}

// previousDir is where a run has the files of the attempt before it, when they come from another machine.
const previousDir = ".cvlab-previous"

// bringPrevious tells an attempt where the files of the one before it are, for programs that keep checkpoints in their own way and not in
// CVLAB_CKPT_DIR. On the same machine they are where they were written; else they are copied from whoever has them. Without them the attempt
// begins all the same.
func (e *earlierFiles) bringPrevious(ctx context.Context, o Request, res *Result) error {
	job, old := &res.Job, e.before(o)
	if old == nil || old.FilesDeleted || res.Resumed != nil || o.Spec.NeedsKit() {
		return nil
	}
	from := "."
	if o.Spec.Code != "" {
		from = codeDir
	}
	if here := filepath.Join(e.dirs.RunDir(old.Experiment, old.Number), from); old.On(e.replica.ID()) != nil && isDir(here) && ownedBy(here, job.Account) {
		job.Env = append(job.Env, "CVLAB_PREVIOUS_DIR="+here)
		return nil
	}
	if e.source == nil {
		return nil
	}
	into := filepath.Join(e.dirs.RunDir(o.Attempt.Experiment, o.Attempt.Number), previousDir)
	token := o.Attempt.Token
	return o.whileWanted(ctx, e.replica, func(watch context.Context) error {
		err := e.copyPrevious(watch, o.Experiment.User, old, from, into)
		if err == nil {
			job.Env = append(job.Env, "CVLAB_PREVIOUS_DIR="+into)
			return nil
		}
		e.logger.InfoContext(ctx, "starting without the files of the previous attempt", "token", token.String(), "error", err)
		if err := os.RemoveAll(into); err != nil {
			e.logger.InfoContext(ctx, "failed to remove a partial copy", "token", token.String(), "error", err)
		}
		return nil
	})
}

// before gives the newest attempt of the same experiment that has run before this one, nil for none.
func (e *earlierFiles) before(o Request) *fsm.Attempt {
	attempts := slices.Collect(e.replica.View().Attempts(o.Attempt.Experiment))
	for _, a := range slices.Backward(attempts) {
		if a.Number < o.Attempt.Number && !a.StartedAt.IsZero() {
			return a
		}
	}
	return nil
}

func (e *earlierFiles) copyPrevious(ctx context.Context, user string, old *fsm.Attempt, from, into string) error {
	if err := os.MkdirAll(into, 0o755); err != nil {
		return fmt.Errorf("copy the files of attempt %d: %w", old.Number, err)
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return fmt.Errorf("copy the files of attempt %d: %w", old.Number, err)
	}
	defer root.Close()
	return e.source.Bring(ctx, user, old, from, root, ".")
}

// dropPrevious removes the copies when the attempt has ended: they are no results of it.
func (e *earlierFiles) dropPrevious(ctx context.Context, token fsm.Token, dir string) {
	if err := os.RemoveAll(filepath.Join(dir, previousDir)); err != nil {
		e.logger.InfoContext(ctx, "failed to remove the files copied from the previous attempt", "token", token.String(), "error", err)
	}
}
