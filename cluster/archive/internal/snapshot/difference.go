package snapshot

import (
	"maps"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Since returns s without the files, directories and links that an earlier snapshot has too, and
// the paths that only the earlier one has.
func (s *Snapshot) Since(earlier *Snapshot) (added *Snapshot, removed []string) {
	added = s.With()
	added.Entries = slices.DeleteFunc(added.Entries, func(e store.Entry) bool {
		was, _ := earlier.Entry(e.Path)
		was.Dropped = e.Dropped
		return was == e
	})
	for _, was := range earlier.Entries {
		if _, listed := s.Entry(was.Path); !listed {
			removed = append(removed, was.Path)
		}
	}
	added.Shape.Dirs = since(s.Shape.Dirs, earlier.Shape.Dirs, &removed)
	added.Shape.Links = since(s.Shape.Links, earlier.Shape.Links, &removed)
	return added, removed
}

func since[V comparable](now, earlier map[string]V, removed *[]string) map[string]V {
	added := maps.Clone(now)
	for name, was := range earlier {
		if is, found := now[name]; !found {
			*removed = append(*removed, name)
		} else if is == was {
			delete(added, name)
		}
	}
	return added
}

// Apply is the inverse of Since, except for the Dropped flags.
func (s *Snapshot) Apply(added *Snapshot, removed []string) *Snapshot {
	gone := map[string]bool{}
	for _, name := range removed {
		gone[name] = true
	}
	next := *added
	next.Entries = slices.DeleteFunc(slices.Clone(s.Entries), func(e store.Entry) bool { return gone[e.Path] })
	next.Shape.Dirs = apply(s.Shape.Dirs, added.Shape.Dirs, gone)
	next.Shape.Links = apply(s.Shape.Links, added.Shape.Links, gone)
	return next.With(added.Entries...)
}

func apply[V any](earlier, added map[string]V, gone map[string]bool) map[string]V {
	all := map[string]V{}
	maps.Copy(all, earlier)
	maps.DeleteFunc(all, func(name string, _ V) bool { return gone[name] })
	maps.Copy(all, added)
	return all
}
