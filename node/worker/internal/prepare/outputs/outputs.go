// Package outputs accounts for what a job writes outside its run directory. It records the places
// that the other hooks have declared, keeps the files in layers, and finds those that stay on the
// machine.
package outputs

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// Hook prepares one attempt. It must follow the hooks that declare places.
type Hook struct {
	*hook.Node
	// Predecessors may be nil.
	Predecessors *Predecessors
	record       places.Record
	layers       runs.Layers // of earlier attempts
}

var temporary = places.Place{Kind: places.Temporary, Path: "/tmp"}

// Name implements hook.Hook.
func (*Hook) Name() string { return "outputs" }

// Prestart decides where the layers are kept, and says which earlier files the attempt will lack.
func (h *Hook) Prestart(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	env := hook.EnvMap(o.Job.Env)
	h.record = places.Record{Places: slices.Clone(o.Places), Home: env["HOME"]}
	// Any other temporary directory may be one that also has the user's results.
	if path.Clean(cmp.Or(env["TMPDIR"], temporary.Path)) == temporary.Path {
		h.record.Places = append(h.record.Places, temporary)
	}
	h.layers = readLayers(o.Place.Real)
	if len(h.layers) == 0 {
		h.layers = inferLayers(h.record.Places, o.Place.Real, o.Attempt.Number)
	}
	h.Predecessors.addTo(h.layers)
	assign(h.record.Places, h.layers, o.Place.Real, o.Attempt.Number)
	for _, p := range h.record.Places {
		inherited := filepath.Join(o.Place.Real, p.Kept)
		switch {
		case p.Kind != places.Dataset || !fsutil.IsDir(inherited):
		case p.Layer == "":
			res.Notes = append(res.Notes, message.New("layer.not_restored", "dataset", p.Dataset, "path", inherited))
		default: // the checkpoint to resume from may be there
			res.Rewrites = append(res.Rewrites, strings.NewReplacer(o.Visible(inherited)+"/", p.Path+"/").Replace)
		}
	}
	res.Notes = append(res.Notes, h.leftElsewhere(o)...)
	return res, nil
}

// leftElsewhere names the files that the previous attempt has left on another machine.
func (h *Hook) leftElsewhere(o hook.Request) []message.Message {
	v := h.Replica.View()
	for _, old := range v.Ancestors(&o.Attempt) {
		if n := v.Node(old.Node); len(old.Left) > 0 && n != nil && o.Attempt.On(old.Node) == nil {
			return []message.Message{message.New("layer.left_elsewhere", "attempt", old.Number, "node", n.Name, "experiment", old.Experiment)}
		}
	}
	return nil
}

// Seal puts the changes of earlier attempts back into the layers, and stores the record.
func (h *Hook) Seal(_ context.Context, o hook.Request) (res hook.Result, _ error) {
	state := filepath.Dir(o.StateDir)
	for _, p := range h.record.Places {
		if p.Kind != places.Dataset || p.Layer == "" {
			continue
		}
		if err := moveIn(o.Place.Real, p, p.Parts(state)); err != nil {
			return res, fmt.Errorf("restore what earlier attempts wrote into dataset %s: %w", p.Dataset, err)
		}
		if layer := h.layers[p.Name]; layer.Unsafe || removeAgain(p.Parts(state), layer) != nil {
			res.Notes = append(res.Notes, message.New("layer.renames_undone", "dataset", cmp.Or(p.Dataset, p.Name)))
		}
		delete(h.layers, p.Name) // the new layer has it all
	}
	if err := writeLayers(o.Place.Real, h.layers); err != nil {
		return res, err
	}
	return res, h.record.Write(state)
}

// Reconstruct returns a record for an attempt that has none, with the layers that it may have.
func Reconstruct(runDir string, a *fsm.Attempt, known []places.Place) places.Record {
	assign(known, nil, runDir, a.Number)
	return places.Record{Places: append(known, temporary), Made: a.AssignedAt}
}

// inferLayers finds the inherited files of each dataset by their usual paths. They come without
// runs.LayersFile if the job has deleted it, or if no snapshot has survived.
func inferLayers(list []places.Place, runDir string, attempt int) runs.Layers {
	all := runs.Layers{}
	for _, p := range list {
		for earlier := 1; earlier < attempt && p.Kind == places.Dataset; earlier++ {
			if kept := path.Join(runs.DatasetWrites+strconv.Itoa(earlier), p.Name); fsutil.IsDir(filepath.Join(runDir, kept)) {
				all[p.Name] = runs.Layer{Kept: kept}
			}
		}
	}
	return all
}

// assign sets the field Kept of the layers in list. A dataset keeps the directory that an earlier
// attempt has given it.
func assign(list []places.Place, inherited runs.Layers, runDir string, attempt int) {
	for i, p := range list {
		earlier := inherited[p.Name].Kept
		switch {
		case p.Kind == places.Environment:
			list[i].Kept = unusedPath(runDir, runs.EnvironmentWrites, attempt, p.Name)
		case p.Kind != places.Dataset:
		case runs.InDataset(earlier) && fs.ValidPath(earlier) && fsutil.IsDir(filepath.Join(runDir, earlier)):
			list[i].Kept = earlier
		default:
			list[i].Kept = unusedPath(runDir, runs.DatasetWrites, attempt, p.Name)
		}
	}
}

// unusedPath returns a path for a layer's files. The usual one is taken if a run was given those of
// another.
func unusedPath(runDir, prefix string, attempt int, name string) string {
	usual := prefix + strconv.Itoa(attempt)
	dir := usual
	for n := 2; fsutil.Lexists(filepath.Join(runDir, dir, name)); n++ {
		dir = usual + "." + strconv.Itoa(n)
	}
	return path.Join(dir, name)
}
