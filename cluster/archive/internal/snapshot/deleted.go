package snapshot

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/fsm"
)

// Deleted lists the files of a run that a user has deleted.
type Deleted fsm.DeletedFiles

// Has reports whether a path is a deleted file, or one of cvlab's own names for a version of it.
func (d Deleted) Has(name string) bool {
	if numbered, isKept := strings.CutPrefix(name, KeptPrefix); isKept {
		_, name, _ = strings.Cut(numbered, "/")
	}
	return fsm.DeletedFiles(d).Has(strings.TrimPrefix(name, PreviousPrefix))
}

// Without returns the snapshot without deleted files, or s itself if it lists none. The result has
// the same ID, because every machine derives it from the replicated state.
func (s *Snapshot) Without(deleted Deleted) *Snapshot {
	if len(deleted) == 0 {
		return s
	}
	next := s.With()
	next.Entries = slices.DeleteFunc(next.Entries, func(e store.Entry) bool { return deleted.Has(e.Path) })
	next.Skipped = slices.DeleteFunc(slices.Clone(s.Skipped), deleted.Has)
	next.Shape = s.Shape.Without(deleted.Has)
	if len(next.Entries) == len(s.Entries) && len(next.Skipped) == len(s.Skipped) && len(next.Shape.Links) == len(s.Shape.Links) {
		return s
	}
	return next
}
