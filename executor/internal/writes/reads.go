package writes

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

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
	seen    map[string]bool // true for a path in list, and false for its ancestors
	entries map[string]int
}

func newReadSet(env []string) readSet {
	s := readSet{seen: map[string]bool{}, entries: map[string]int{}}
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, places.KnownVariable+"="); ok {
			s.known = strings.Split(value, "\n")
		}
	}
	return s
}

func (s *readSet) covers(path string) bool {
	return s.known != nil && !slices.ContainsFunc(s.known, func(dir string) bool { return subpath.Within(path, dir) })
}

func (s *readSet) add(path string) {
	if !s.seen[path] && len(s.list) < maxReads && !strings.Contains(path, "-packages/") && s.covers(path) && s.admit(path) {
		s.seen[path] = true
		s.list = append(s.list, places.Access{Path: path, At: time.Now()})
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
	s.seen[path] = false
	if isHidden := strings.HasPrefix(filepath.Base(path), "."); !isHidden && dir != "/" {
		s.entries[dir]++
	}
	return true
}
