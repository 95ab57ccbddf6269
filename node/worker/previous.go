package worker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
)

// previousDir is where a run has the files of the attempt before it, when they come from another machine.
const previousDir = ".cvlab-previous"

// bringPrevious tells an attempt where the files of the one before it are, for programs that keep checkpoints in their own way and not in
// CVLAB_CKPT_DIR. On the same machine they are where they were written; else they are copied from whoever has them. Without them the attempt
// begins all the same.
func (w *Worker) bringPrevious(ctx context.Context, o Order, job *executor.Job, t *task) error {
	old := w.before(o)
	if old == nil || old.FilesDeleted || t.resumed != nil || o.Spec.NeedsKit() {
		return nil
	}
	from := "."
	if o.Spec.Code != "" {
		from = codeDir
	}
	if here := filepath.Join(w.runDir(old.Experiment, old.Number), from); old.On(w.o.Cluster.ID()) != nil && isDir(here) && ownedBy(here, job.Account) {
		job.Env = append(job.Env, "CVLAB_PREVIOUS_DIR="+here)
		return nil
	}
	if w.o.Earlier == nil {
		return nil
	}
	into := filepath.Join(w.runDir(o.Attempt.Experiment, o.Attempt.Number), previousDir)
	token := o.Attempt.Token
	return w.whileWanted(ctx, token, job, func(watch context.Context) error {
		err := w.copyPrevious(watch, o.Experiment.User, old, from, into)
		if err == nil {
			job.Env = append(job.Env, "CVLAB_PREVIOUS_DIR="+into)
			return nil
		}
		w.log(ctx, token, "it begins without the files of the attempt before", "error", err)
		if err := os.RemoveAll(into); err != nil {
			w.log(ctx, token, "half a copy stays", "error", err)
		}
		return nil
	})
}

// before gives the newest attempt of the same experiment that has run before this one, nil for none.
func (w *Worker) before(o Order) *fsm.Attempt {
	attempts := slices.Collect(w.o.Cluster.State().View().Attempts(o.Attempt.Experiment))
	for _, a := range slices.Backward(attempts) {
		if a.Number < o.Attempt.Number && !a.StartedAt.IsZero() {
			return a
		}
	}
	return nil
}

func (w *Worker) copyPrevious(ctx context.Context, user string, old *fsm.Attempt, from, into string) error {
	if err := os.MkdirAll(into, 0o755); err != nil {
		return fmt.Errorf("bring the files of attempt %d: %w", old.Number, err)
	}
	root, err := os.OpenRoot(into)
	if err != nil {
		return fmt.Errorf("bring the files of attempt %d: %w", old.Number, err)
	}
	defer root.Close()
	return w.o.Earlier.Bring(ctx, user, old, from, root, ".")
}

// dropPrevious removes the copies when the attempt has ended: they are no results of it.
func (w *Worker) dropPrevious(ctx context.Context, token fsm.Token, t *task) {
	if err := os.RemoveAll(filepath.Join(w.runDir(t.about.experiment, t.about.number), previousDir)); err != nil {
		w.log(ctx, token, "copies of the attempt before stay", "error", err)
	}
}
