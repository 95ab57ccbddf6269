package inputs

import (
	"context"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/runfiles"
)

// withoutRebuilt returns the files of w, except those of directories in which the run has kept none of
// the submitter's files. Since hers are not deleted, the result would be a mixture, such as of two
// splits of a dataset.
func (b *basis) withoutRebuilt(ctx context.Context, w fsm.Written, dir string, files []runfiles.WrittenFile) ([]runfiles.WrittenFile, error) {
	if !w.Removed {
		return files, nil
	}
	removed, err := runs.RemovedIn(ctx, b.opts.Runs.Open, runs.Of(b.view().Attempt(b.experiment.Token)), w.Kept)
	if err != nil {
		return nil, err
	}
	filled := map[string]bool{}
	for _, f := range files {
		for at := path.Dir(f.Name); !filled[at]; at = path.Dir(at) {
			filled[at] = true
		}
	}
	suspects := map[string]bool{}
	for name := range removed.Removed {
		name = runs.UnescapePath(name)
		suspects[name] = true
		if !filled[name] {
			suspects[path.Dir(name)] = true
		}
	}
	b.hasSurplus = b.hasSurplus || w.Tree != "" // a layer's list may be incomplete
	rebuilt := runs.Layer{Removed: map[string]bool{}}
	err = b.owner.Do(func() {
		for _, name := range slices.Sorted(maps.Keys(suspects)) {
			isNew := w.Tree != "" && name != "." && !b.intact[path.Join(dir, name)] // a layer marks those too
			if isNew || rebuilt.Hides(name) || (b.hasSurplus && !filled[name]) {
				continue
			}
			hasRemoved, hasKept := b.survey(dir, name, removed)
			b.hasSurplus = b.hasSurplus || hasRemoved
			if hasRemoved && !hasKept && filled[name] {
				rebuilt.Removed[runs.EscapePath(name)] = true
				b.rebuilt = append(b.rebuilt, path.Join(dir, name))
			}
		}
	})
	return slices.DeleteFunc(files, func(f runfiles.WrittenFile) bool { return rebuilt.Hides(f.Name) }), err
}

// survey looks in the submitter's dir, at or below name, for a file that the run has removed without
// writing it anew. It stops at one that the run has kept.
func (b *basis) survey(dir, name string, removed runs.Layer) (hasRemoved, hasKept bool) {
	_ = filepath.WalkDir(path.Join(dir, name), func(file string, e fs.DirEntry, _ error) error {
		below, _ := filepath.Rel(dir, file) // both are absolute
		switch {
		case e == nil || e.IsDir() || b.written[file]:
		case places.IsCode(file) || localdata.IsVolatile(file) || localdata.IsPlaceholder(e.Name()):
		case removed.Hides(below):
			hasRemoved = true
		default:
			hasKept = true
			return fs.SkipAll
		}
		return nil
	})
	return hasRemoved, hasKept
}
