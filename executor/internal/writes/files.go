package writes

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	// maxFollowed is how many files are followed through renames. Beyond it, one file of each
	// directory and the large ones remain, because a program moves those as its results.
	maxFollowed = 20_000
	largeFile   = 1 << 20
	// maxPaths limits places.Seen.Paths.
	maxPaths = 1000
	// maxAlike and maxWrites limit places.Seen.Writes, by extension and in all.
	maxAlike  = 500
	maxWrites = 5000
	// clockTick exceeds the granularity of file times.
	clockTick = 20 * time.Millisecond
)

// fileSet holds the files that a job has written. Mount marks report no renames, and programs move
// results out of their working directory, so it finds each file again by its handle.
type fileSet struct {
	inside   string // the directory whose files cvlab keeps
	since    time.Time
	followed map[uint64]file // by inode and device
	settled  []string        // a summary of the outside files that are no longer followed
	// writes keeps the outside files by path, so it also has those that another program has replaced.
	writes map[string]places.Write
	isCut  bool
}

type file struct {
	places.Write
	path   string
	handle unix.FileHandle // zero if the file system has none
}

func newFileSet(inside string) fileSet {
	return fileSet{inside: inside, since: time.Now().Add(-clockTick), followed: map[uint64]file{}, writes: map[string]places.Write{}}
}

func identity(st *unix.Stat_t) uint64 { return st.Ino ^ st.Dev<<44 }

// add adds an open file, unless the job has only opened it for writing.
func (s *fileSet) add(path string, fd int) {
	var st unix.Stat_t
	if places.IsHousekeeping(path) || unix.Fstat(fd, &st) != nil || time.Unix(st.Ctim.Unix()).Before(s.since) {
		return
	}
	if len(s.followed) >= maxFollowed {
		s.thin()
	}
	handle, _, _ := unix.NameToHandleAt(fd, "", unix.AT_EMPTY_PATH)
	s.follow(path, handle, &st)
}

func (s *fileSet) follow(path string, handle unix.FileHandle, st *unix.Stat_t) {
	write := places.Write{Inode: st.Ino, At: time.Now().UnixNano(), Large: st.Size >= largeFile}
	s.followed[identity(st)] = file{Write: write, path: path, handle: handle}
}

// addInherited adds the files that earlier attempts have left below dir, because the job may move
// them out without writing to them. It reports whether it could add all.
func (s *fileSet) addInherited(dir string) bool {
	seen := 0
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error { // it returns no error
		if seen++; seen >= maxFollowed {
			return fs.SkipAll
		}
		var st unix.Stat_t
		if err == nil && d.Type().IsRegular() && unix.Lstat(path, &st) == nil && !fsm.IsCodeTime(time.Unix(st.Mtim.Unix())) {
			handle, _, _ := unix.NameToHandleAt(unix.AT_FDCWD, path, 0)
			s.follow(path, handle, &st)
		}
		return nil
	})
	return seen < maxFollowed
}

// thin stops following at least half of the files.
func (s *fileSet) thin() {
	s.settled = s.outside()
	kept := 0
	hasOne := map[string]bool{}
	for id, f := range s.followed {
		dir := filepath.Dir(f.path)
		if kept >= maxFollowed/2 || (hasOne[dir] && !f.Large) {
			delete(s.followed, id)
			continue
		}
		hasOne[dir] = true
		kept++
	}
}

// outside returns a summary of the files that now exist outside s.inside, and updates s.writes.
func (s *fileSet) outside() []string {
	var st unix.Stat_t
	paths := slices.DeleteFunc(slices.Clone(s.settled), func(path string) bool { return unix.Lstat(path, &st) != nil })
	for id, f := range s.followed {
		if isInPlace := unix.Lstat(f.path, &st) == nil && identity(&st) == id; !isInPlace {
			var exists bool
			if f.path, exists = f.find(); !exists {
				delete(s.followed, id)
				continue
			}
			s.followed[id] = f
		}
		if !subpath.Within(f.path, s.inside) {
			paths = append(paths, f.path)
			s.writes[f.path] = f.Write
		}
	}
	s.trimWrites()
	return places.Summarize(paths, maxPaths)
}

// trimWrites keeps the newest files of each kind, so that a dataset or predictions do not displace
// a checkpoint.
func (s *fileSet) trimWrites() {
	type kind struct {
		ext   string
		large bool
	}
	var st unix.Stat_t
	counts := map[kind]int{}
	kept := 0
	newestFirst := func(a, b string) int { return cmp.Compare(s.writes[b].At, s.writes[a].At) }
	for _, path := range slices.SortedFunc(maps.Keys(s.writes), newestFirst) {
		k := kind{filepath.Ext(path), s.writes[path].Large}
		switch {
		case counts[k] >= maxAlike, kept >= maxWrites, strings.HasSuffix(path, "/"): // see find
			s.isCut = true
			delete(s.writes, path)
		case unix.Lstat(path, &st) != nil:
			delete(s.writes, path)
		default:
			counts[k]++
			kept++
		}
	}
}

// find returns the path of a file that has been renamed or deleted. If the kernel cannot tell, it
// returns what remains of the file's directory.
func (f file) find() (path string, exists bool) {
	dir := filepath.Dir(f.path)
	mount, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	for err != nil && dir != "/" {
		dir = filepath.Dir(dir)
		mount, err = unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	}
	defer func() { _ = unix.Close(mount) }() // it was not written to
	if f.handle == (unix.FileHandle{}) {
		return dir + "/", true
	}
	fd, err := unix.OpenByHandleAt(mount, f.handle, unix.O_PATH|unix.O_CLOEXEC)
	if err != nil {
		return dir + "/", !errors.Is(err, unix.ESTALE)
	}
	defer func() { _ = unix.Close(fd) }()       // only a path
	if path, exists = pathOf(fd); path == "/" { // its name has left the kernel's cache
		path = dir + "/"
	}
	return path, exists
}

// pathOf returns the current path of an open file.
func pathOf(fd int) (path string, exists bool) {
	var st unix.Stat_t
	path, err := os.Readlink(proc.FDPath(uintptr(fd)))
	return path, err == nil && unix.Fstat(fd, &st) == nil && st.Nlink > 0
}
