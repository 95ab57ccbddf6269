package outputs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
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
}

// Name implements hook.Hook.
func (*Predecessors) Name() string { return "predecessors" }

// Populate implements hook.Populator.
func (h *Predecessors) Populate(ctx context.Context, o hook.Request) (none hook.Result, _ error) {
	list := datasets.Places(&o.Spec)
	if len(list) == 0 {
		return none, nil
	}
	v := h.Replica.View()
	unreturned := v.Unreturned(&o.Spec)
	for _, e := range v.Predecessors(&o.Spec) {
		a := v.Attempt(e.Token)
		if a == nil || !e.HasFiles() || v.For(o.Experiment.User).Hides(e.ID) {
			continue
		}
		for _, w := range a.Written {
			from := inputOf(v.Spec(e), w.Tree)
			i := slices.IndexFunc(list, func(p places.Place) bool { return isSameData(inputOf(&o.Spec, p.Tree), from) })
			if i < 0 || (from.IsCopy() && !slices.Contains(unreturned, e)) { // the directory has them
				continue
			}
			err := o.WhileWanted(ctx, h.Replica, func(ctx context.Context) error { return h.bring(ctx, o, a, w, list[i].Name) })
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

func inputOf(s *fsm.Spec, tree string) fsm.Input {
	if i := slices.IndexFunc(s.Inputs, func(in fsm.Input) bool { return in.Tree == tree }); i >= 0 {
		return s.Inputs[i]
	}
	return fsm.Input{}
}

// isSameData reports whether two inputs are versions of one dataset or directory.
func isSameData(a, b fsm.Input) bool {
	return a.Kind == b.Kind && a.Dataset == b.Dataset && (!a.IsCopy() || a.Path == b.Path)
}

// bring adds the changes of one attempt to the layer with the given name.
func (h *Predecessors) bring(ctx context.Context, o hook.Request, from *fsm.Attempt, w fsm.Written, name string) error {
	if h.layers == nil {
		h.layers = runs.Layers{}
	}
	layer, known := h.layers[name]
	if !known { // the path is the same in all attempts
		layer = runs.Layer{Kept: path.Join(runs.DatasetWrites+"1", name), Removed: map[string]bool{}}
		h.layers[name] = layer
	}
	root, err := os.OpenRoot(o.Place.Real)
	if err != nil {
		return err
	}
	defer root.Close()
	if w.Removed {
		removed, err := h.removedBy(ctx, from, w)
		if err != nil {
			return err
		}
		maps.Copy(layer.Removed, removed)
	}
	if err := root.MkdirAll(layer.Kept, 0o755); err != nil {
		return err
	}
	for name := range layer.Removed { // a layer hides an entry in its own directory of that path
		if dir := path.Dir(runs.UnescapePath(name)); fs.ValidPath(dir) && !layer.Hides(dir) {
			_ = root.MkdirAll(path.Join(layer.Kept, dir), 0o755) // Hook reports what it cannot hide
		}
	}
	return h.Source.BringWritten(ctx, o.Experiment.User, from, w, root, layer.Kept)
}

// removedBy returns the paths that an attempt has deleted in a layer.
func (h *Predecessors) removedBy(ctx context.Context, a *fsm.Attempt, w fsm.Written) (map[string]bool, error) {
	file, err := h.OpenFile(ctx, runs.Of(a), runs.LayersFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, runs.MaxLayers))
	if layer := runs.ParseLayers(text)[path.Base(w.Kept)]; !layer.Unsafe {
		return layer.Removed, err
	}
	return nil, err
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
