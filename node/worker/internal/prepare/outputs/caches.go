package outputs

import (
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/unlisted"
)

// cache is an unlisted.Cache with the versions of its files.
type cache struct {
	report fsm.Written
	files  []*outsideFile
}

// findCaches returns the caches of an attempt. found are the files that keeper.find knows. It must be called
// with the job's permissions.
func findCaches(reads unlisted.Check, o observed, found []*outsideFile) (all []cache) {
	if len(reads.Reads) == 0 {
		return nil
	}
	known := map[string]*outsideFile{}
	for _, f := range found {
		known[f.path] = f
	}
	for _, c := range reads.Caches(slices.Collect(maps.Keys(o.writes))) {
		one := cache{report: fsm.Written{Kept: runs.OutsideDir + c.Dir, To: reads.AtOrigin(c.Dir), Below: c.Below, Files: len(c.Files)}}
		for _, name := range c.Files {
			if known[name] == nil {
				var st unix.Stat_t
				isGone := unix.Lstat(name, &st) != nil
				known[name] = &outsideFile{path: name, inode: st.Ino, size: st.Size, modified: time.Unix(st.Mtim.Unix()), isShared: isGone}
			}
			one.files = append(one.files, known[name])
		}
		all = append(all, one)
	}
	return all
}

// toPutBack returns the files of the caches that only this attempt has written, apart from those that
// are saved anyway, and their report.
func toPutBack(caches []cache, saved []*outsideFile) (units [][]*outsideFile, written []fsm.Written) {
	for _, c := range caches {
		if !slices.ContainsFunc(c.files, func(f *outsideFile) bool { return f.isShared }) {
			written = append(written, c.report)
			units = append(units, slices.DeleteFunc(slices.Clone(c.files), func(f *outsideFile) bool { return slices.Contains(saved, f) }))
		}
	}
	return units, written
}
