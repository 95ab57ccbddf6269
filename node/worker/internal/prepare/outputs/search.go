package outputs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

const (
	// A walk reads minEntries, and one more for each timePerEntry that the job has run. It thus
	// takes less than a hundredth of the job's time.
	minEntries   = 2000
	timePerEntry = time.Millisecond
	// maxUnread is how many paths stand for the directories that a search has not reached.
	maxUnread = 4
)

// search guesses what a job has written from the owners and change times of files.
type search struct {
	Finder
	kinds placeKinds
	uid   uint32   // of the job
	known []string // paths that need no search

	skipped  map[string]bool // paths that are done, or not to be entered
	writable map[string]bool // directories that the job may be able to write to
	// The directories to read, in this order: those with new entries, those with subdirectories,
	// and the rest.
	changed, inner, leaves []string
	found                  []string
	budget                 int // entries
	// isWide is set outside the job's known places, where only the likeliest files count.
	isWide bool
}

// run returns the value of fsm.Left.Guessed. It must be called with the job's permissions.
func (s *search) run(roots, mentioned []string) []string {
	s.skipped = map[string]bool{s.NodeDir: true, "/": true}
	s.writable = map[string]bool{}
	mounts, _ := proc.Self.Mounts() // without them, only the timeout guards against a file server
	for _, point := range localdata.RemotePoints(mounts) {
		s.skipped[point] = true
	}
	roots = slices.Sorted(slices.Values(roots))
	for _, path := range mentioned {
		if s.isLocal(path) {
			roots = append(roots, layout.RealPath(path))
		}
	}
	unread := s.walk(roots, searchTime/2)
	// A program may compute a path that nothing mentions. Most of a whole disk is not the job's to
	// write, and the part that remains changes with every search.
	s.isWide = true
	for _, dir := range s.walk(s.Disks, searchTime/10) {
		if s.Ended && s.writable[dir] {
			unread = append(unread, dir)
		}
	}

	guessed := places.Summarize(s.found, fsm.MaxLeft-maxUnread)
	guessed = append(guessed, places.Summarize(unread, maxUnread)...)
	slices.Sort(guessed)
	return slices.Compact(guessed)
}

// walk searches some paths with a budget of its own, and returns the directories that remain.
func (s *search) walk(roots []string, limit time.Duration) (unread []string) {
	deadline := time.Now().Add(limit)
	s.budget = minEntries + max(0, int(time.Since(s.Record.Made)/timePerEntry))
	for _, root := range roots {
		s.visit(root)
	}
	for dir := s.next(); dir != ""; dir = s.next() {
		if s.budget <= 0 || time.Now().After(deadline) || !s.read(dir) {
			unread = append(unread, dir)
		}
	}
	return unread
}

// next takes the next directory to read, or returns "".
func (s *search) next() (dir string) {
	for _, queue := range []*[]string{&s.changed, &s.inner, &s.leaves} {
		if len(*queue) > 0 {
			dir, *queue = (*queue)[0], (*queue)[1:]
			break
		}
	}
	return dir
}

// read visits the entries of a directory, and reports whether the budget was enough.
func (s *search) read(path string) bool {
	dir, err := os.Open(path + layout.OnlyDir)
	if err != nil {
		return true // the job could not enter it either
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(s.budget) // those that could be read
	for _, name := range names {
		s.visit(filepath.Join(path, name))
	}
	s.budget -= len(names)
	return s.budget > 0
}

func (s *search) visit(path string) {
	isKnown := slices.ContainsFunc(s.known, func(dir string) bool { return subpath.Within(path, dir) })
	if isKnown || s.skipped[path] || s.kinds.isTemporary(path) || places.IsHousekeeping(path) {
		return
	}
	var st unix.Stat_t
	if unix.Lstat(path, &st) != nil {
		return
	}
	isChanged := !time.Unix(st.Ctim.Unix()).Before(s.Record.Made)
	isShared := st.Mode&0o022 != 0
	switch st.Mode & unix.S_IFMT {
	case unix.S_IFDIR:
		s.skipped[path] = true
		s.writable[path] = st.Uid == s.uid || isShared
		switch {
		case isChanged:
			s.changed = append(s.changed, path)
		case st.Nlink != 2:
			s.inner = append(s.inner, path)
		case s.writable[path] || !s.isWide: // the job may have overwritten a file
			s.leaves = append(s.leaves, path)
		}
	case unix.S_IFREG:
		// The job may also have changed another user's file that it can write.
		if isChanged && (st.Uid == s.uid || (isShared && !s.isWide)) {
			s.found = append(s.found, path)
		}
	}
}

// DiskDirs returns the top directories that may have users' files, such as /data and /scratch.
func DiskDirs() (dirs []string) {
	system := strings.Fields("bin boot dev etc lib lib32 lib64 opt proc root run sbin snap sys tmp usr var")
	entries, _ := os.ReadDir("/") // without them, only the known places are searched
	for _, e := range entries {
		if e.IsDir() && !slices.Contains(system, e.Name()) {
			dirs = append(dirs, "/"+e.Name())
		}
	}
	return dirs
}
