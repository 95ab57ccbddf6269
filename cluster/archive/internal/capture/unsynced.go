package capture

import (
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// The files with which an attempt starts are not synced. A power failure can take their data and
// leave their times, which must not pass for the work of the job.

// dropSpoiledInputs removes such remains of supplied files from the listing of a lost job.
func dropSpoiledInputs(t *rundir.Tree) {
	_, hadManifest := t.File(runs.InputsFile)
	t.Files = slices.DeleteFunc(t.Files, func(f rundir.File) bool {
		if t.Inputs == nil {
			return hadManifest && f.Input
		}
		in := t.Inputs.Files[f.Path]
		return in.Supplied() && in.Modified.Equal(f.Modified()) && f.Stamp.Size() < in.Size
	})
}

// findSpoiled adds to v the files of a lost job that have the time of a known version, but not its
// data. Streams are exempt, because they are usable without their end.
func (a *Archiver) findSpoiled(entries []store.Entry, inputs *runs.Inputs, quiet *snapshot.Snapshot, v *saveCheck) {
	var known []*snapshot.Snapshot
	if h, err := a.Catalog.Load(catalog.Scope{Experiment: quiet.Run.Experiment}); err == nil {
		known = h.Snapshots
	}
	spoiled := func(e store.Entry) bool {
		if was, listed := quiet.Entry(e.Path); listed { // readFinal has compared files of equal size
			return was.Modified.Equal(e.Modified) && e.Content.Size < was.Content.Size
		}
		differs := false
		if inputs != nil {
			in := inputs.Files[e.Path]
			differs = in.Modified.Equal(e.Modified) && e.Content.Size < in.Size
		}
		for _, s := range known {
			was, _ := s.Entry(e.Path)
			if !was.Modified.Equal(e.Modified) || slices.Contains(s.Damaged, e.Path) {
				continue
			}
			if was.Content == e.Content {
				return false
			}
			differs = differs || e.Content.Size <= was.Content.Size
		}
		return differs
	}
	seen := newObserver(a.Catalog.Files, quiet)
	for _, e := range entries {
		if spoiled(e) && !seen.traits(e.Path).Stream && !slices.Contains(v.Damaged, e.Path) {
			v.add(runs.CauseTruncated, e.Path)
		}
	}
}
