package datasets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// maxCopied is the size up to which a run gets its own copy of a file.
const maxCopied = 64 << 20

// ReachedHook adds fsm.Terminal.Reached to a run's copy of the code. It must precede the hook that lists
// the run's inputs.
type ReachedHook struct {
	*hook.Node
	Code *code.Hook
}

// Name implements hook.Hook.
func (ReachedHook) Name() string { return "reached" }

// Reached returns those of fsm.Terminal.Reached that an attempt on a machine can get. A sibling may have
// found others since its copies were chosen.
func Reached(s *fsm.Spec, node string) []string {
	if s.Terminal == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(s.Terminal.Reached), func(name string) bool {
		provides := func(in fsm.Input) bool { return in.Kind == fsm.TreeDataset && subpath.Within(name, in.Path) }
		return s.Terminal.Node != node && !slices.ContainsFunc(s.Inputs, provides)
	})
}

// Populate implements hook.Populator.
func (h ReachedHook) Populate(ctx context.Context, o hook.Request) (none hook.Result, _ error) {
	reached := Reached(&o.Spec, h.Replica.ID())
	if len(reached) == 0 || o.Spec.Code == "" {
		return none, nil
	}
	origin, err := h.Code.Origin(o.Spec.Code)
	if err != nil || len(origin.Roots) == 0 {
		return none, err
	}
	for _, name := range reached { // the outer ones first
		below, isReachable := subpath.Rel(name, filepath.Dir(origin.Roots[0]))
		if inCode, ok := subpath.Rel(name, origin.Roots[0]); ok {
			below = filepath.Join(layout.CodeDir, inCode)
		}
		at := filepath.Join(layout.RealPath(o.Place.Real), below)
		if isBehindLink := layout.RealPath(at) != at; !isReachable || isBehindLink || !filepath.IsLocal(below) {
			continue
		}
		if err := h.provide(ctx, o, name, at); err != nil {
			return none, fmt.Errorf("provide %s: %w", name, err)
		}
	}
	return none, nil
}

func (h ReachedHook) provide(ctx context.Context, o hook.Request, name, at string) error {
	switch {
	case fsutil.IsDir(at): // a part of it is shipped
		entries, err := OwnHook{Node: h.Node}.list(ctx, o, fsm.Directory{Path: name}, at)
		if err != nil {
			return err
		}
		return merge(at, name, entries, func(string) bool { return false })
	case fsutil.Lexists(at):
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
		return err
	}
	from := h.open(o, name)
	if from == nil {
		return os.Symlink(name, at)
	}
	defer from.Close()
	// A training that saves where it has loaded must not overwrite the user's weights.
	info, err := from.Stat()
	if err != nil || !info.Mode().IsRegular() || (info.Size() > maxCopied && !saves.IsCheckpoint(name)) {
		return errors.Join(err, os.Symlink(name, at))
	}
	archive.Progress(ctx, archive.ReadingTime(info.Size()))
	to, err := os.OpenFile(at, os.O_CREATE|os.O_EXCL|os.O_WRONLY, info.Mode().Perm()|0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close(), os.Chtimes(at, fsm.CodeTime(), fsm.CodeTime()))
}

// open opens the run's version of a single file that follows it. It returns nil for any other path.
func (h ReachedHook) open(o hook.Request, name string) (file *os.File) {
	if !slices.ContainsFunc(o.Spec.Directories(), func(d fsm.Directory) bool { return d.File && d.Path == name }) {
		return nil
	}
	const flags = os.O_RDONLY | unix.O_NONBLOCK
	for _, in := range o.Spec.Inputs {
		if lease := o.Trees[in.Tree]; in.IsCopy() && in.Path == name && lease != nil && !lease.Original {
			file, _ = os.OpenFile(filepath.Join(lease.Dir, in.Sub), flags|unix.O_NOFOLLOW, 0) // a link may still work
			return file
		}
	}
	_ = o.Job.Account.Do(func() { file, _ = os.OpenFile(name, flags, 0) }) // it is in place, or verified as equal
	return file
}
