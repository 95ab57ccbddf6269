package snapshot

import (
	"cmp"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Verdict marks a final snapshot from which an attempt can start. Its fields were stored by a
// release that kept the previous versions of single files instead of a quiet snapshot.
type Verdict struct {
	// Back lists the files that are replaced by their entry under PreviousPrefix, or else left out.
	Back []string `json:"back,omitempty"`
	// Shape replaces the shape of the directory.
	Shape *Shape `json:"shape,omitempty"`
	// NoPoint is set if files were left out whose previous versions are unknown.
	NoPoint bool `json:"no_point,omitempty"`
}

// Undone returns the state that the Verdict of a final snapshot describes.
func (s *Snapshot) Undone() *Snapshot {
	if len(s.Verdict.Back) == 0 && s.Verdict.Shape == nil {
		return s
	}
	var entries []store.Entry
	for _, e := range s.Entries {
		name, previous := strings.CutPrefix(e.Path, PreviousPrefix)
		if _, back := slices.BinarySearch(s.Verdict.Back, name); back == previous {
			e.Path = name
			entries = append(entries, e)
		}
	}
	state := *s
	state.Entries = nil
	state.Shape = *cmp.Or(s.Verdict.Shape, &s.Shape)
	return state.With(entries...)
}
