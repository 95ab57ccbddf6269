package code

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Earlier fetches the files of earlier runs to this machine, from any machine that has the
// originals or copies.
type Earlier interface {
	// Bring copies a file or a directory tree of an attempt to name under root, and verifies the
	// copy. Every file gets the modification time fsm.CodeTime. The error wraps fs.ErrNotExist if
	// the attempt wrote nothing at path. Files are copied with the read access of user; the error
	// wraps runaccess.ErrDenied if user may not read them at all.
	Bring(ctx context.Context, user string, of *fsm.Attempt, path string, root *os.Root, name string) error
	// BringWritten is like Bring for the files that an attempt has written into its data. wanted
	// selects them by their paths under root.
	BringWritten(ctx context.Context, user string, of *fsm.Attempt, w fsm.Written, root *os.Root, name string, wanted func(string) bool) error
	// BringCode writes another user's shipped code under root, with the read access of user.
	BringCode(ctx context.Context, user, digest string, root *os.Root) error
}

// EarlierHook provides runs with files from earlier runs.
type EarlierHook struct {
	*hook.Node
	Source Earlier
	Code   Code
}

// Name implements hook.Hook.
func (*EarlierHook) Name() string { return "earlier" }

// Populate copies the files of earlier runs that an experiment requests into its working
// directory.
func (e *EarlierHook) Populate(ctx context.Context, o hook.Request) (none hook.Result, _ error) {
	if len(o.Spec.Files) == 0 {
		return none, nil
	}
	if e.Source == nil {
		return none, errors.New("this node cannot copy files from earlier runs")
	}
	root, err := os.OpenRoot(o.Job.Dir)
	if err != nil {
		return none, fmt.Errorf("copy files from earlier runs: %w", err)
	}
	defer root.Close()
	return none, o.WhileWanted(ctx, e.Replica, func(ctx context.Context) error {
		for _, f := range o.Spec.Files {
			if err := e.bringOne(ctx, o.Experiment.User, f, root); err != nil {
				return err
			}
		}
		return nil
	})
}

// bringOne copies a file from the newest attempt that has it.
func (e *EarlierHook) bringOne(ctx context.Context, user string, f fsm.EarlierFile, root *os.Root) error {
	for _, a := range e.Replica.View().MayHoldChosen(f) {
		err := e.Source.Bring(ctx, user, a, f.Path, root, f.Name)
		// As stored by earlier releases, the path in an unfinished run is what the user wrote,
		// and may be relative to the directory in which shipped code started. Hidden names are
		// excluded, because runaccess protects copies of code/.git only by that full path.
		if errors.Is(err, fs.ErrNotExist) && !strings.HasPrefix(f.Path, ".") {
			if name, _ := e.originOf(ctx, a).FromStart("code/" + strings.TrimPrefix(f.Path, "code/")); name != f.Path {
				err = e.Source.Bring(ctx, user, a, name, root, f.Name)
			}
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, runaccess.ErrDenied), errors.Is(err, runs.ErrLost):
			return err
		case errors.Is(err, archive.ErrWrite) || ctx.Err() != nil:
			return fmt.Errorf("copy %s from experiment %d: %w", f.Path, f.Experiment, err)
		default:
			return fmt.Errorf("%s from experiment %d is %w: %w", f.Path, f.Experiment, hook.ErrUnavailable, err)
		}
	}
	return message.Err("start.earlier_file_missing", "experiment", f.Experiment, "path", f.Path)
}
