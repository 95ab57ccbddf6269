package outputs

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/unlisted"
)

// maxCache bounds the bytes of a cache that is put back, since the run holds its GPUs during the copy.
const maxCache = 10 << 30

// cachesAmong returns the files of each directory that cannot follow a run, if the program has looked
// for one of them and then created it. The others may be parts of that cache. It must be called with the
// job's permissions.
func cachesAmong(files []*outsideFile, created []string, reads unlisted.Check) map[string][]*outsideFile {
	caches := map[string][]*outsideFile{}
	for _, name := range created {
		if dir := filepath.Dir(name); unlisted.IsCommon(dir, reads.Home) && reads.Returns(name) {
			caches[dir] = nil
		}
	}
	for _, f := range files {
		dir := filepath.Dir(f.path)
		if _, isWanted := caches[dir]; isWanted && reads.Returns(f.path) {
			caches[dir] = append(caches[dir], f)
		}
	}
	return caches
}

// toPutBack returns the files of the caches that only this attempt has written, apart from those that
// are saved anyway, and their report.
func toPutBack(caches map[string][]*outsideFile, saved []*outsideFile, reads unlisted.Check) (units [][]*outsideFile, written []fsm.Written) {
	for _, dir := range slices.Sorted(maps.Keys(caches)) {
		files := caches[dir]
		var size int64
		for _, f := range files {
			size += f.size
		}
		if len(files) == 0 || size > maxCache || slices.ContainsFunc(files, func(f *outsideFile) bool { return f.isShared }) {
			continue
		}
		written = append(written, fsm.Written{Kept: runs.OutsideDir + dir, To: reads.AtOrigin(dir), Files: len(files)})
		units = append(units, slices.DeleteFunc(slices.Clone(files), func(f *outsideFile) bool { return slices.Contains(saved, f) }))
	}
	return units, written
}
