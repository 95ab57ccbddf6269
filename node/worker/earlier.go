package worker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Earlier brings files that earlier runs have written to this machine, from wherever they or copies of them are.
type Earlier interface {
	// Bring copies a file, or all that is below a directory, of an attempt to a name below root, and checks what it has copied. Every file has the
	// time of change fsm.CodeTime. The error wraps fs.ErrNotExist if the attempt has written nothing of that path.
	// Files are copied as user may read them; the error wraps runaccess.ErrDenied if not at all.
	Bring(ctx context.Context, user string, of *fsm.Attempt, path string, root *os.Root, name string) error
}

// bringEarlier puts the files of earlier runs that an experiment names to where its program starts.
func (w *Worker) bringEarlier(ctx context.Context, o Order, job *executor.Job) error {
	if w.o.Earlier == nil {
		return errors.New("this node cannot bring files of earlier runs")
	}
	root, err := os.OpenRoot(job.Dir)
	if err != nil {
		return fmt.Errorf("bring files of earlier runs: %w", err)
	}
	defer root.Close()
	return w.whileWanted(ctx, o.Attempt.Token, job, func(ctx context.Context) error {
		for _, f := range o.Spec.Files {
			if err := w.bringOne(ctx, o.Experiment.User, f, root); err != nil {
				return err
			}
		}
		return nil
	})
}

// bringOne takes a file from the newest attempt that has it.
func (w *Worker) bringOne(ctx context.Context, user string, f fsm.EarlierFile, root *os.Root) error {
	attempts := slices.Collect(w.o.Cluster.State().View().Attempts(f.Experiment))
	for _, a := range slices.Backward(attempts) {
		err := w.o.Earlier.Bring(ctx, user, a, f.Path, root, f.Name)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, runaccess.ErrDenied):
			return err
		case errors.Is(err, archive.ErrWrite) || ctx.Err() != nil:
			return fmt.Errorf("bring %s of experiment %d: %w", f.Path, f.Experiment, err)
		default:
			return fmt.Errorf("%s of experiment %d %w: %w", f.Path, f.Experiment, errNotHere, err)
		}
	}
	return message.Err("start.earlier_file_missing", "experiment", f.Experiment, "path", f.Path)
}

// dropEarlier removes what was brought for an attempt that has ended, if it has not changed: it is no result, and the original is elsewhere.
func (w *Worker) dropEarlier(ctx context.Context, token fsm.Token) {
	a, s := w.specOf(token)
	if a == nil || len(s.Files) == 0 {
		return
	}
	root, err := os.OpenRoot(w.runDir(a.Experiment, a.Number) + onlyDir)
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
			w.log(ctx, token, "a file of an earlier run could not be removed", "file", f.Name, "error", err)
		}
	}
}
