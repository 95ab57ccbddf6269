package outputs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/datasets"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// Predecessors supplies an attempt with what the runs before it have written into its data. Like
// files of earlier runs, they are no results unless the job changes them. Hook moves them into the
// layers.
type Predecessors struct {
	*hook.Node
	Source code.Earlier
	layers runs.Layers
	// removed has their deletions in the run's own data.
	removed map[fsm.OwnData][]runs.Layer
}

// HaveRemoved is the IsRemoved of datasets.OwnHook.
func (h *Predecessors) HaveRemoved(own fsm.OwnData, name string) bool {
	return slices.ContainsFunc(h.removed[own], func(l runs.Layer) bool { return l.Hides(name) })
}

// Name implements hook.Hook.
func (*Predecessors) Name() string { return "predecessors" }

// Populate implements hook.Populator.
func (h *Predecessors) Populate(ctx context.Context, o hook.Request) (none hook.Result, _ error) {
	v := h.Replica.View()
	all := v.Predecessors(&o.Spec)
	for _, id := range o.Spec.BuildsOn {
		if e := v.Experiment(id); e != nil {
			all = append(all, e)
		}
	}
	for _, e := range all {
		a := v.Attempt(e.Token)
		if a == nil || v.For(o.Experiment.User).Hides(e.ID) {
			continue
		}
		for _, w := range a.Written {
			bring := h.wayOf(v, o, e, w)
			if bring == nil {
				continue
			}
			if !e.HasFiles() {
				return none, message.Err("terminal.writes_deleted", "experiment", e.ID)
			}
			err := o.WhileWanted(ctx, h.Replica, bring)
			switch {
			case err == nil:
			case errors.Is(err, runs.ErrLost), errors.Is(err, runaccess.ErrDenied), errors.Is(err, archive.ErrWrite), ctx.Err() != nil:
				return none, fmt.Errorf("copy what run %d wrote into its data: %w", e.ID, err)
			default:
				return none, fmt.Errorf("what run %d wrote into its data is %w: %w", e.ID, hook.ErrUnavailable, err)
			}
		}
	}
	return none, nil
}

// wayOf returns the function that supplies the attempt with what e has written, or nil if it needs
// none of that. It finds files that were put back in the submitter's directory.
func (h *Predecessors) wayOf(v fsm.View, o hook.Request, e *fsm.Experiment, w fsm.Written) func(context.Context) error {
	from := v.Spec(e)
	a := v.Attempt(e.Token)
	dir := w.Destination(from)
	isUnreturned := slices.Contains(v.Unreturned(&o.Spec), e)
	for _, own := range datasets.Own(o.Place.Real, &o.Spec) {
		hasOlderCode := o.Spec.Code == from.Code || o.Experiment.CreatedAt.Before(e.EndedAt)
		if own.Path == dir && (isUnreturned || (hasOlderCode && e.HasFiles())) {
			return func(ctx context.Context) error { return h.bringOwn(ctx, o, a, w, own, isUnreturned) }
		}
	}
	for _, p := range datasets.Places(&o.Spec) {
		in := inputOf(&o.Spec, p.Tree)
		isSameCopy := isUnreturned && dir == (fsm.Written{Tree: p.Tree}).Destination(&o.Spec)
		// A rerun with a new version must not get what was prepared from the old one.
		isSameVersion := p.Tree == w.Tree || !slices.Contains(o.Spec.BuildsOn, e.ID)
		isSameDataset := dir == "" && in.Dataset == inputOf(from, w.Tree).Dataset && isSameVersion
		if (in.IsCopy() && isSameCopy) || (!in.IsCopy() && isSameDataset) {
			return func(ctx context.Context) error { return h.bring(ctx, o, a, w, p) }
		}
	}
	return nil
}

// bringOwn copies files into the run's own data directory. Unless all is set, it only replaces
// shipped files, which would hide those that were put back.
func (h *Predecessors) bringOwn(ctx context.Context, o hook.Request, from *fsm.Attempt, w fsm.Written, own fsm.OwnData, all bool) error {
	root, err := os.OpenRoot(o.Place.Real)
	if err != nil {
		return err
	}
	defer root.Close()
	// OwnHook links the other entries of these directories. A failure shows when a file is copied.
	unlinkAbove := func(name string) {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			if _, err := root.Readlink(dir); err == nil {
				_ = root.Remove(dir)
			}
		}
	}
	if all && w.Removed {
		layer, err := runs.RemovedIn(ctx, h.OpenFile, runs.Of(from), w.Kept)
		if err != nil {
			return err
		}
		if h.removed == nil {
			h.removed = map[fsm.OwnData][]runs.Layer{}
		}
		h.removed[own] = append(h.removed[own], layer)
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(layer.Removed))) { // a directory after its files
			name = path.Join(own.At, runs.UnescapePath(name))
			unlinkAbove(name)
			_ = root.MkdirAll(path.Dir(name), 0o755)
			_ = root.Remove(name) // it need not be shipped
		}
	}
	return h.Source.BringWritten(ctx, o.Experiment.User, from, w, root, own.At, func(name string) bool {
		if all {
			unlinkAbove(name)
			return true
		}
		info, err := root.Lstat(name)
		return err == nil && info.Mode().IsRegular()
	})
}

func inputOf(s *fsm.Spec, tree string) fsm.Input {
	if i := slices.IndexFunc(s.Inputs, func(in fsm.Input) bool { return in.Tree == tree }); i >= 0 {
		return s.Inputs[i]
	}
	return fsm.Input{}
}

// bring adds the changes of one attempt to the layer of a place.
func (h *Predecessors) bring(ctx context.Context, o hook.Request, from *fsm.Attempt, w fsm.Written, p places.Place) error {
	if h.layers == nil {
		h.layers = runs.Layers{}
	}
	layer, known := h.layers[p.Name]
	if !known { // the path is the same in all attempts
		layer = runs.Layer{Kept: path.Join(runs.DatasetWrites+"1", p.Name), Removed: map[string]bool{}}
		h.layers[p.Name] = layer
	}
	root, err := os.OpenRoot(o.Place.Real)
	if err != nil {
		return err
	}
	defer root.Close()
	if w.Removed {
		removed, err := h.removedBy(ctx, from, w, p.Tree)
		if err != nil {
			return err
		}
		for name := range removed {
			layer.Removed[name] = true
			_ = root.Remove(path.Join(layer.Kept, runs.UnescapePath(name))) // of an earlier predecessor
		}
	}
	if err := root.MkdirAll(layer.Kept, 0o755); err != nil {
		return err
	}
	for name := range layer.Removed { // a layer hides an entry in its own directory of that path
		if dir := path.Dir(runs.UnescapePath(name)); fs.ValidPath(dir) && !layer.Hides(dir) {
			_ = root.MkdirAll(path.Join(layer.Kept, dir), 0o755) // Hook reports what it cannot hide
		}
	}
	return h.Source.BringWritten(ctx, o.Experiment.User, from, w, root, layer.Kept, func(string) bool { return true })
}

// removedBy returns the paths of a tree that an attempt has deleted.
func (h *Predecessors) removedBy(ctx context.Context, a *fsm.Attempt, w fsm.Written, tree string) (map[string]bool, error) {
	layer, err := runs.RemovedIn(ctx, h.OpenFile, runs.Of(a), w.Kept)
	if err != nil || !layer.Removed["."] {
		return layer.Removed, err
	}
	top := map[string]bool{} // a layer cannot hide its own root
	_, err = h.Trees.FindPath(ctx, tree, func(name string) bool {
		if path.Dir(name) == "." && name != "." {
			top[runs.EscapePath(name)] = true
		}
		return false
	})
	return top, err
}

// addTo adds the layers that earlier attempts of the run have not passed on.
func (h *Predecessors) addTo(inherited runs.Layers) {
	if h == nil {
		return
	}
	for name, layer := range h.layers {
		if _, ok := inherited[name]; !ok {
			inherited[name] = layer
		}
	}
}
