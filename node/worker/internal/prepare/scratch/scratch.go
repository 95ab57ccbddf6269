// Package scratch gives each attempt a directory for files that nobody needs after its end. That is
// the hook's state directory, which the archive ignores, the disk guard counts, and containers see.
package scratch

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// discardedPrefix starts the names in the runs directory that await removal.
const discardedPrefix = ".scratch-"

// Hook creates and removes the scratch directories of one machine.
type Hook struct {
	*hook.Node
	discarded chan struct{}
}

// New returns the hook.
func New(n *hook.Node) *Hook { return &Hook{Node: n, discarded: make(chan struct{}, 1)} }

// Name implements hook.Hook.
func (*Hook) Name() string { return "scratch" }

// Prestart implements hook.Prestarter.
func (*Hook) Prestart(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	dir := layout.RealPath(o.StateDir)
	err := layout.MakeStateDir(dir)
	if err == nil {
		err = layout.HandOver(dir, o.Job.Account)
	}
	if err != nil {
		return res, fmt.Errorf("create the scratch directory: %w", err)
	}
	res.Set("CVLAB_SCRATCH", dir)
	res.Declare(places.Temporary, dir)
	return res, nil
}

// Discard hands the scratch directory of an attempt that is not running to Sweep, because the
// attempt still holds its GPUs.
func (h *Hook) Discard(ctx context.Context, experiment uint64, attempt int) {
	dir := h.Dirs.StateDir(experiment, attempt, h.Name())
	if err := os.Remove(dir); !errors.Is(err, fs.ErrExist) {
		return // most are empty
	}
	if os.Geteuid() != 0 {
		_ = os.Chmod(dir, 0o700) // moving a directory needs write permission on it
	}
	if os.Rename(dir, filepath.Join(h.Dirs.Runs(), discardedPrefix+rand.Text())) == nil {
		chans.Notify(h.discarded)
		return
	}
	h.remove(ctx, dir) // the disk may have no room for the new name
}

// Sweep removes discarded directories until ctx is done, starting with an earlier daemon's.
func (h *Hook) Sweep(ctx context.Context) error {
	for {
		entries, _ := os.ReadDir(h.Dirs.Runs()) // the first run creates it
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), discardedPrefix) {
				h.remove(ctx, filepath.Join(h.Dirs.Runs(), e.Name()))
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-h.discarded:
		}
	}
}

func (h *Hook) remove(ctx context.Context, dir string) {
	if err := rmtree.RemoveContext(ctx, dir); err != nil && ctx.Err() == nil {
		h.Logger.WarnContext(ctx, "failed to remove a scratch directory", "error", err)
	}
}
