package unlisted

import (
	"io/fs"
	"math"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/codepath"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// maxGrowth is by how many times its size a directory may grow in one step of Widen.
const maxGrowth = 4

// Widen replaces directories by the datasets that they are large parts of. Otherwise a run would
// restart when it first reads its validation or test set.
func (q Question) Widen(found []fsm.Directory) (wider []fsm.Directory) {
	for _, d := range found {
		if slices.ContainsFunc(wider, func(o fsm.Directory) bool { return subpath.Within(d.Path, o.Path) }) {
			continue
		}
		if slices.ContainsFunc(q.Uses, func(u Use) bool { return u.Follows == d.Path }) {
			wider = append(wider, d)
			continue
		}
		for size := sizeOf(d.Path, math.MaxInt64); !d.File && q.mayBeDataset(filepath.Dir(d.Path)); d.Path = filepath.Dir(d.Path) {
			limit := maxGrowth * size
			if size = sizeOf(filepath.Dir(d.Path), limit); size > limit {
				break
			}
		}
		wider = append(wider, d)
	}
	return wider
}

// mayBeDataset reports whether the names in a directory suggest a single dataset.
func (q Question) mayBeDataset(dir string) bool {
	isOther := func(e fs.DirEntry) bool {
		name := filepath.Join(dir, e.Name())
		return e.IsDir() && (localdata.IsGeneral(name, q.Home) || looksLikeOutput(name, q.Home))
	}
	return !codepath.IsDataName(filepath.Base(dir)) && q.mayFollow(dir) && !slices.ContainsFunc(localdata.Entries(dir), isOther)
}

// sizeOf returns the bytes of the files in a directory, or a number above limit. A link may lead to
// any amount.
func sizeOf(dir string, limit int64) (size int64) {
	const perEntry = 4096
	_ = filepath.WalkDir(dir+"/", func(_ string, e fs.DirEntry, err error) error { // it returns no error
		if err != nil {
			return nil
		}
		if info, err := e.Info(); err == nil {
			size += max(perEntry, info.Size())
		}
		if e.Type() == fs.ModeSymlink && limit < math.MaxInt64 {
			size = limit + 1
		}
		if size > limit {
			return fs.SkipAll
		}
		return nil
	})
	return size
}
