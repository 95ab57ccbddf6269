package unlisted

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

// This file deals with the leftovers that no copy can hide. They are renamed, and their successors are put
// back, so that later submissions need not rename those too.

const (
	// maxCache and maxCacheFiles bound what is put back, since the run holds its GPUs during the copy.
	maxCache      = 10 << 30
	maxCacheFiles = 5000
	asideInfix    = ".discarded-"
)

// ErrMustStay is the error for a leftover that is too large to be set aside, or is not only one run's.
var ErrMustStay = errors.New("the leftover must stay")

// SetAside renames the file of a use, or the outermost directory around it that the submitter lacks and
// that is the same run's. It returns the old and the new name. The latter is "" if the file is gone, or
// has been replaced by a run that is still valid.
func (c Check) SetAside(u Use) (path, aside string, _ error) {
	file := u.Here
	if _, err := os.Stat(file); err != nil {
		return file, "", nil //nolint:nilerr // a sibling has been faster
	}
	h := c.history()
	born := bornAt(file)
	writer, found := h.writer(file, born)
	switch {
	case found && writer.Token == c.Self.Token, u.Created:
	case born.After(c.Began):
		return file, "", nil
	case !found:
		return file, "", ErrMustStay
	}
	path = file
	if u.Missing != "" {
		path = ""
		for dir := filepath.Dir(file); subpath.Within(dir, u.Local(u.Missing)) && h.isOfOneRun(dir, file); dir = filepath.Dir(dir) {
			path = dir
		}
	}
	if _, fits := filesIn(path); !fits && !u.Created {
		return file, "", ErrMustStay
	}
	aside = fmt.Sprintf("%s%s%d-%d", path, asideInfix, c.Attempt.Experiment, c.Attempt.Number)
	if os.Rename(path, aside) != nil {
		return file, "", ErrMustStay
	}
	return path, aside, nil
}

// isOfOneRun reports whether an attempt that has ended has created a directory around one of its files,
// and nobody has written there between its end and the start of this one.
func (h history) isOfOneRun(dir, file string) bool {
	t := h.find(file, bornAt(dir))
	if t == nil {
		return false
	}
	files, fits := filesIn(dir)
	isOthers := func(name string) bool {
		made, _, _ := madeAt(name)
		return !t.spans(made) && made.Before(h.Began)
	}
	a := h.State(t.read().Token)
	return fits && (a == nil || !a.Open()) && !slices.ContainsFunc(files, isOthers)
}

// filesIn returns the entries at and below a path that are not directories, unless they are too many or too
// large for a cache.
func filesIn(path string) (files []string, fits bool) {
	var size int64
	limit := int64(maxCache)
	if subpath.Within(path, sharedMemory) {
		limit = maxSmall
	}
	err := filepath.WalkDir(path, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		if info, err := e.Info(); err == nil {
			size += info.Size()
		}
		if files = append(files, name); size > limit || len(files) > maxCacheFiles {
			return ErrMustStay
		}
		return nil
	})
	return files, err == nil
}

// Cache is what a completed attempt puts back into a directory that isCommon.
type Cache struct {
	// Dir is that directory. Below is the path in it of a new directory, or "" for files directly in it.
	Dir, Below string
	Files      []string
}

// Caches returns what the program has looked for and then created, and what has taken the place of a
// leftover. written are the files that it was seen to write.
func (c Check) Caches(written []string) (all []Cache) {
	created := slices.DeleteFunc(c.Created(), func(path string) bool {
		_, isDir, _ := madeAt(path)
		return isDir && !c.readsBelow(path, time.Now())
	})
	written = slices.Concat(written, created, c.madeInMemory())
	var dirs []string
	loose := map[string]bool{}
	for _, path := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(created, replacements(written))))) {
		_, isDir, _ := madeAt(path)
		switch parent := filepath.Dir(path); {
		case isIn(path, dirs), isIn(path, c.Known) && !subpath.Within(path, c.Home), isIn(c.AtOrigin(path), c.Known):
		case !isDir && isCommon(parent, c.Home) && c.mayReturn(path):
			loose[parent] = true
		case isDir && bornAt(path).After(c.Began) && !isCommon(path, c.Home) && !looksLikeOutput(path, c.Home):
			dirs = append(dirs, path)
		}
	}
	for _, dir := range dirs {
		files, fits := filesIn(dir)
		files = slices.DeleteFunc(files, localdata.IsVolatile)
		common := filepath.Dir(dir)
		for !isCommon(common, c.Home) {
			common = filepath.Dir(common)
		}
		isWhole := fits && !slices.ContainsFunc(files, func(name string) bool { return !c.mayReturn(name) })
		if below, _ := subpath.Rel(dir, common); isWhole && len(files) > 0 {
			all = append(all, Cache{common, below, files})
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(loose)) { // the other files there may be parts of the cache
		files := slices.DeleteFunc(slices.Clone(written), func(name string) bool {
			isByProduct := places.IsHousekeeping(name) || places.IsCode(name) || localdata.IsVolatile(name)
			return filepath.Dir(name) != dir || isByProduct || !c.mayReturn(name)
		})
		isTooLarge := func(name string) bool { _, fits := filesIn(name); return !fits }
		if len(files) > 0 && !slices.ContainsFunc(files, isTooLarge) {
			all = append(all, Cache{Dir: dir, Files: slices.Compact(slices.Sorted(slices.Values(files)))})
		}
	}
	return all
}

// readsBelow reports whether the attempt has read data in a directory before a time, which it would not
// do with its outputs.
func (c Check) readsBelow(dir string, before time.Time) bool {
	return slices.ContainsFunc(c.Reads, func(r places.Access) bool {
		if !r.Read || !subpath.Within(r.Path, dir) || !r.At.Before(before) {
			return false
		}
		_, isDir, _ := madeAt(r.Path)
		return !isDir && !saves.IsNamedSave(r.Path)
	})
}

// replacements returns those of some paths and their ancestors of which a version has been set aside.
func replacements(paths []string) (found []string) {
	asides := map[string][]string{} // by directory
	for _, path := range paths {
		for ; path != filepath.Dir(path); path = filepath.Dir(path) {
			dir := filepath.Dir(path)
			if _, isListed := asides[dir]; !isListed {
				asides[dir] = nil
				entries, _ := os.ReadDir(dir) // then nothing could be renamed there
				for _, e := range entries {
					if name, _, ok := strings.Cut(e.Name(), asideInfix); ok {
						asides[dir] = append(asides[dir], name)
					}
				}
			}
			if slices.Contains(asides[dir], filepath.Base(path)) {
				found = append(found, path)
			}
		}
	}
	return found
}

// mayReturn reports whether a file may be put back. It becomes a result on the way, so it must not be
// private.
func (c Check) mayReturn(path string) bool {
	info, err := os.Lstat(path)
	isPublic := err == nil && info.Mode().IsRegular() && info.Mode()&0o044 != 0
	return isPublic && localdata.IsUsersFile(path, c.Home) && !localdata.HasCredentials(path)
}

// isCommon reports whether a directory holds too much else to follow a run, like a home or /tmp.
func isCommon(dir, home string) bool {
	isDisk := filepath.Dir(dir) == "/"
	isSettings := slices.Contains([]string{".cache", ".config", ".local"}, filepath.Base(dir))
	return isDisk || isSettings || localdata.IsGeneral(dir, home)
}

// bornAt returns when a file was created, or a time long ago if that is unknown.
func bornAt(path string) time.Time {
	var st unix.Statx_t
	_ = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BTIME, &st)
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec))
}
