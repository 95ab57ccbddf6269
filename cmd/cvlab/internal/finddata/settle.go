package finddata

import (
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// This file reduces the paths that were found to lists without overlaps.

// settle merges nested paths, and omits the datasets from copies. A directory that cannot be listed,
// or that contains local data, restricts the run instead.
func (f *finder) settle() {
	slices.SortStableFunc(f.Directories, func(a, b fsm.Directory) int { return len(a.Path) - len(b.Path) })
	provided := slices.Concat(f.Spec.LocalData, f.LocalData)
	var datasets []string
	for _, in := range f.inputs {
		at := in.Path
		if !path.IsAbs(at) && f.Code != nil {
			at, _ = f.Code.Reach(filepath.Join(f.Code.Start(), at))
		}
		datasets = append(datasets, at)
	}
	var kept []fsm.Directory
	for _, d := range f.Directories {
		outer := slices.IndexFunc(kept, func(o fsm.Directory) bool { return subpath.Within(d.Path, o.Path) })
		switch {
		case slices.ContainsFunc(slices.Concat(provided, datasets), func(dir string) bool { return subpath.Within(d.Path, dir) }):
		case outer >= 0:
			widen(&kept[outer], d)
		case slices.ContainsFunc(provided, func(dir string) bool { return subpath.Within(dir, d.Path) }):
			f.LocalData = append(f.LocalData, d.Path)
			provided = append(provided, d.Path)
		default:
			kept = append(kept, d)
		}
	}
	// The directory with the most entries gives way first.
	for len(kept) > maxDirectories {
		count := map[string]int{}
		for _, d := range kept {
			count[path.Dir(d.Path)]++
		}
		dir := slices.MaxFunc(slices.Sorted(maps.Keys(count)), func(a, b string) int { return count[a] - count[b] })
		kept = slices.DeleteFunc(kept, func(d fsm.Directory) bool { return subpath.Within(d.Path, dir) })
		f.LocalData = append(f.LocalData, dir)
	}
	for i, d := range kept {
		for _, dir := range datasets {
			if name, ok := subpath.Rel(dir, d.Path); ok {
				d.Except = append(d.Except, name)
			}
		}
		kept[i].Except = slices.Compact(slices.Sorted(slices.Values(d.Except)))
		maps.DeleteFunc(d.Links, func(name, target string) bool {
			isCopied := slices.ContainsFunc(kept, func(o fsm.Directory) bool { return o.Path == target && len(o.Only) == 0 })
			return !isCopied || slices.ContainsFunc(d.Except, func(x string) bool { return subpath.Within(x, name) })
		})
		kept[i].Only = slices.Compact(slices.Sorted(slices.Values(d.Only)))
		if len(kept[i].Only) > maxDirectories {
			kept[i].Only = nil
		}
	}
	slices.SortFunc(kept, func(a, b fsm.Directory) int { return strings.Compare(a.Path, b.Path) })
	f.Directories = kept
	f.LocalData = f.outermost(f.LocalData)
}

// widen makes the copy of a directory include a path in it.
func widen(outer *fsm.Directory, d fsm.Directory) {
	switch entry, _, _ := strings.Cut(strings.TrimPrefix(d.Path[len(outer.Path):], "/"), "/"); {
	case len(outer.Only) == 0:
	case entry != "":
		outer.Only = append(outer.Only, entry)
	case len(d.Only) == 0:
		outer.Only = nil
	default:
		outer.Only = append(outer.Only, d.Only...)
	}
}

// outermost returns the paths that lie neither in another, nor in the requested local data. Many
// entries of one directory become that directory.
func (f *finder) outermost(paths []string) (kept []string) {
	count := map[string]int{}
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	for _, name := range paths {
		count[path.Dir(name)]++
	}
	for _, name := range paths {
		if count[path.Dir(name)] > maxListed {
			name = path.Dir(name)
		}
		covers := func(dir string) bool { return subpath.Within(name, dir) }
		if !slices.ContainsFunc(kept, covers) && !slices.ContainsFunc(f.Spec.LocalData, covers) {
			kept = append(kept, name)
		}
	}
	return kept
}
