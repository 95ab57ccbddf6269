package capture

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Saved returns the modification time of the newest save of a run that this machine has
// completely, or zero. For a job that runs here, that includes the saves that are not stored.
func (a *Archiver) Saved(run runs.Ref) (saved time.Time, err error) {
	h, err := a.Catalog.Load(catalog.Only(run))
	if err != nil {
		return saved, err
	}
	states := slices.Clone(h.Snapshots)
	if quiet := a.shown(run).quiet; quiet != nil {
		states = append(states, quiet)
	}
	owns := a.Catalog.Owns(run)
	for _, s := range states {
		usable := owns || plan.Usable(s, a.Catalog.Classifier, func(e store.Entry) bool { return !e.Dropped })
		if at := a.lastSave(s); usable && at.After(saved) {
			saved = at
		}
	}
	return saved, nil
}

// lastSave returns the modification time of the newest file that may be a checkpoint.
func (a *Archiver) lastSave(s *snapshot.Snapshot) (at time.Time) {
	for _, e := range s.Entries {
		if !e.Modified.After(at) || (runs.Bookkeeping(e.Path) && !strings.HasPrefix(e.Path, snapshot.KeptPrefix)) {
			continue
		}
		t := a.Catalog.Classifier.Traits(e.Path)
		isStream := t.Stream || slices.Contains(s.Streams, e.Path)
		mayBeCheckpoint := t.Checkpoint || (!t.Text && e.Content.Size >= plan.LargeFile)
		if !t.Media && !isStream && mayBeCheckpoint {
			at = e.Modified
		}
	}
	return at
}
