package ship

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/ui/api"
)

// isUsers reports whether an entry of a snapshot is a file of the user's, and not one that cvlab
// adds.
func isUsers(f api.CodeFile) bool {
	return !strings.HasPrefix(f.Path, api.CodeOwnFiles) && path.Base(f.Path) != codepath.EmptyFile
}

// withFormer adds to the sorted names those files of an earlier snapshot that still exist.
func (s *Snapshot) withFormer(names []string, former []api.CodeFile) []string {
	all := slices.Clone(names)
	root := Resolve(s.dir)
	for _, f := range former {
		if _, listed := slices.BinarySearch(names, f.Path); listed || f.Link != "" || !isUsers(f) {
			continue
		}
		file := filepath.Join(root, filepath.FromSlash(f.Path))
		if info, err := os.Lstat(file); err == nil && info.Mode().IsRegular() && Resolve(file) == file {
			all = append(all, f.Path)
			s.Named = append(s.Named, s.Relative(s.local(f.Path)))
		}
	}
	slices.Sort(all)
	return all
}

// Changed returns the paths of the files that differ between two snapshots, or that only one of
// them has. New files come last, because lists are abridged.
func Changed(before, after []api.CodeFile) []string {
	unmatched := map[string]api.CodeFile{}
	for _, f := range slices.Concat(before, after) {
		f.Modified = 0 // a new time is no change
		if unmatched[f.Path] == f {
			delete(unmatched, f.Path)
		} else if isUsers(f) {
			unmatched[f.Path] = f
		}
	}
	var edited []string
	for _, f := range before {
		if _, changed := unmatched[f.Path]; changed {
			edited = append(edited, f.Path)
			delete(unmatched, f.Path)
		}
	}
	slices.Sort(edited)
	return append(edited, slices.Sorted(maps.Keys(unmatched))...)
}
