package writes

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	// maxEntries is how many entries of a directory are recorded, which then stand for all of it.
	// cvlab_hooks/reads.py has the same limits.
	maxEntries = 16
	maxReads   = 20_000
)

// readSet holds the paths that a job has opened.
type readSet struct {
	known   []string // nil if no record is wanted
	list    []places.Access
	seen    map[string]use
	entries map[string]int
}

// use is the most that list says of a path.
type use int

const (
	ancestor use = iota
	opened
	read
)

func newReadSet(env []string) readSet {
	s := readSet{seen: map[string]use{}, entries: map[string]int{}}
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, places.KnownVariable+"="); ok {
			s.known = strings.Split(value, "\n")
		}
	}
	return s
}

func (s *readSet) covers(path string) bool {
	return s.known != nil && !slices.ContainsFunc(s.known, func(dir string) bool { return dir == "/" || subpath.Within(path, dir) })
}

// add adds a file or directory that the job has opened. The file is open as fd.
func (s *readSet) add(path string, fd int, how use) {
	var st unix.Stat_t
	isNew := s.seen[path] < how && len(s.list) < maxReads && !strings.Contains(path, "-packages/")
	if isNew && s.covers(path) && s.admit(path) && unix.Fstat(fd, &st) == nil {
		s.seen[path] = how
		s.list = append(s.list, places.Access{Path: path, At: time.Now(), Made: time.Unix(st.Ctim.Unix()), Read: how == read})
	}
}

// admit counts a path as an entry of its directory, unless that or an ancestor has enough.
func (s *readSet) admit(path string) bool {
	if _, isCounted := s.seen[path]; isCounted || path == "/" {
		return true
	}
	dir := filepath.Dir(path)
	if s.entries[dir] == maxEntries || !s.admit(dir) {
		return false
	}
	s.seen[path] = ancestor
	if isHidden := strings.HasPrefix(filepath.Base(path), "."); !isHidden && dir != "/" {
		s.entries[dir]++
	}
	return true
}
