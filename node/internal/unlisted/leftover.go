package unlisted

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
)

const (
	sharedMemory = "/dev/shm"
	// clockSlack covers the granularity of file times.
	clockSlack = 20 * time.Millisecond
	// maxTrace limits what is read of a Trace, which its user can replace.
	maxTrace = 16 << 20
)

// Trace says where an attempt has written outside its run directory. It stays on the machine as long
// as those files do, also if the run is deleted. Its file is named after the attempt's start, and has
// the time of the last update.
type Trace struct {
	Token   fsm.Token `json:"token"`
	User    string    `json:"user"`
	Program string    `json:"program"`
	Code    string    `json:"code,omitempty"`
	Paths   []string  `json:"paths"`
}

// Created returns the paths that the program's own code has looked for in vain, and that exist now.
func (c Check) Created() (paths []string) {
	mounts, _ := proc.Self.Mounts() // see Select
	for _, r := range c.Reads {
		isOutside := !strings.HasPrefix(r.Path, places.InRun)
		if isOutside && r.Absent && r.Source == places.Named && localdata.ServerOf(mounts, r.Path) == "" && fsutil.Exists(r.Path) {
			paths = append(paths, r.Path)
		}
	}
	return paths
}

// madeInMemory returns what the attempt has read in sharedMemory, if that is newer than its start. Writes
// there are not watched, because a loader's workers make one for each batch.
func (c Check) madeInMemory() (paths []string) {
	for _, r := range c.Reads {
		if !subpath.Within(r.Path, sharedMemory) {
			continue
		}
		// The outermost path stands for the files that the record of reads omits.
		made := ""
		for at := r.Path; at != sharedMemory && bornAt(at).After(c.Began); at = filepath.Dir(at) {
			made = at
		}
		if made != "" {
			paths = append(paths, made)
		}
	}
	return paths
}

// Record updates the attempt's Trace, given the paths that it was seen to write.
func (c Check) Record(written []string) error {
	chosen := map[string]bool{}
	for _, r := range c.Reads {
		if r.Source != places.Library {
			chosen[filepath.Dir(r.Path)] = true
		}
	}
	t := c.Self
	t.Paths = slices.DeleteFunc(slices.Concat(written, c.Created(), c.madeInMemory()), func(path string) bool {
		isChosen := chosen[path] || chosen[filepath.Dir(path)]
		isKnown := isIn(path, c.Known) && !subpath.Within(path, c.Home)
		isData := !isKnown && c.mayBeData(c.AtOrigin(path), isChosen)
		return !isData && !isInView(path)
	})
	t.Paths = append(t.Paths, c.downloaded()...)
	if t.Paths = slices.Compact(slices.Sorted(slices.Values(t.Paths))); len(t.Paths) == 0 {
		return nil
	}
	text, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.Traces, 0o700); err != nil {
		return err
	}
	return atomicfile.WriteCached(filepath.Join(c.Traces, fmt.Sprintf("%d-%s", c.Began.UnixNano(), t.Token)), text, 0o600)
}

// Prune examines a few traces, and retires those whose files are gone or have been rewritten. It deletes
// them later, because an attempt that has read such a file may not have been judged yet.
func (c Check) Prune(now time.Time) {
	const retired, grace = ".retired", time.Hour
	all := c.history().traces()
	for range min(len(all), 8) {
		t := all[rand.N(len(all))]
		remains := func(path string) bool {
			made, _, exists := madeAt(path)
			return exists && made.Before(t.until)
		}
		// Another attempt may be faster, so errors mean nothing.
		switch renamed, _, _ := madeAt(t.file); {
		case filepath.Ext(t.file) != retired && !slices.ContainsFunc(t.read().Paths, remains):
			_ = os.Rename(t.file, t.file+retired)
		case filepath.Ext(t.file) == retired && now.Sub(renamed) > grace:
			_ = os.Remove(t.file)
		}
	}
}

// history reads the traces of a machine when they are needed.
type history struct {
	Check
	traces func() []storedTrace // the newest first
}

type storedTrace struct {
	file         string
	began, until time.Time
	read         func() Trace
}

func (c Check) history() history {
	return history{c, sync.OnceValue(func() (all []storedTrace) {
		entries, _ := os.ReadDir(c.Traces) // the first trace creates it
		for _, e := range slices.Backward(entries) {
			var began int64
			_, nameErr := fmt.Sscanf(e.Name(), "%d-", &began)
			info, err := e.Info()
			if err != nil || nameErr != nil {
				continue
			}
			file := filepath.Join(c.Traces, e.Name())
			read := sync.OnceValue(func() (t Trace) {
				if text, err := fsutil.ReadHead(file, unix.O_NONBLOCK, maxTrace); err == nil {
					_ = json.Unmarshal(text, &t) // a power cut may have emptied it
				}
				return t
			})
			all = append(all, storedTrace{file, time.Unix(0, began).Add(-clockSlack), info.ModTime().Add(clockSlack), read})
		}
		return all
	})}
}

// writer returns the Trace of the user's attempt that has written a file at a time.
func (h history) writer(path string, written time.Time) (Trace, bool) {
	if stored := h.find(path, written); stored != nil {
		return stored.read(), true
	}
	return Trace{}, false
}

func (h history) find(path string, written time.Time) *storedTrace {
	real, _ := filepath.EvalSymlinks(path) // as the supervisor reports it
	for _, stored := range h.traces() {
		if !stored.spans(written) {
			continue
		}
		if t := stored.read(); t.User == h.Self.User && (isIn(path, t.Paths) || isIn(real, t.Paths)) {
			return &stored
		}
	}
	return nil
}

func (t storedTrace) spans(at time.Time) bool { return !at.Before(t.began) && !at.After(t.until) }

// judge returns Use.Leftover and Use.Tainted for a file that an attempt has made at a time.
func (c Check) judge(writer Trace, made time.Time) (isLeftover, isTainted bool) {
	a := c.State(writer.Token)
	if a != nil && a.Discarded() && made.Before(c.Began) {
		return true, true
	}
	// Runs that a shell's loop has submitted share a cache, like those of a sweep.
	isSibling := a != nil && writer.Code == c.Self.Code && (a.Open() || a.EndedAt.After(c.Since))
	return made.Before(c.Since) && !isSibling, false
}
