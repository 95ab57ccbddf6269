package prepare

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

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
