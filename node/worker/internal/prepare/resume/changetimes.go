package resume

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

const (
	// maxTicks limits how often orderChangeTimes waits for the file system's clock, which commonly
	// advances every 1 to 4 ms.
	maxTicks = 50
	// maxTick limits one such wait.
	maxTick = 20 * time.Millisecond
)

// datedEntry is a file or directory whose change time is to be set.
type datedEntry struct {
	name     string
	kind     string // the extension, or "/" for a directory
	modified time.Time
	newer    int  // number of newer entries of its kind
	distinct bool // its change time must exceed those of all older entries
}

// orderChangeTimes puts the change times in a run directory in the order of the modification
// times, which renaming and a change of owner have disturbed. Programs find their newest checkpoint
// with os.path.getctime.
func orderChangeTimes(run *os.Root) error {
	var entries []*datedEntry
	err := fs.WalkDir(layout.AnyNames{Root: run}, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return fs.SkipDir // the job cannot list it either
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		e := &datedEntry{name: name, kind: path.Ext(name), modified: info.ModTime()}
		if d.IsDir() {
			e.kind = "/"
		}
		entries = append(entries, e)
		return nil
	})
	if err != nil {
		return err
	}
	slices.SortFunc(entries, func(a, b *datedEntry) int { return a.modified.Compare(b.modified) })
	chooseDistinct(entries)
	for i, e := range entries {
		var after int64
		if e.distinct {
			after = changeTime(run, entries[i-1].name)
		}
		touchAfter(run, e.name, after)
	}
	return nil
}

// chooseDistinct marks up to maxTicks of the sorted entries: the newest of each kind, so that many
// images do not crowd out a few checkpoints. The others may share a change time with a neighbor.
func chooseDistinct(entries []*datedEntry) {
	var candidates []*datedEntry
	seen := map[string]int{}
	for i, e := range slices.Backward(entries) {
		if i > 0 && e.modified.After(entries[i-1].modified) {
			e.newer = seen[e.kind]
			seen[e.kind]++
			candidates = append(candidates, e)
		}
	}
	slices.SortStableFunc(candidates, func(a, b *datedEntry) int { return a.newer - b.newer })
	for _, e := range candidates[:min(len(candidates), maxTicks)] {
		e.distinct = true
	}
}

// touchAfter updates the change time of an entry until it exceeds after. It gives up on a file
// system that does not support this, or whose clock is too coarse.
func touchAfter(run *os.Root, name string, after int64) {
	const interval = 500 * time.Microsecond
	pause := unix.NsecToTimespec(int64(interval))
	for range maxTick / interval {
		if run.Lchown(name, -1, -1) != nil || after == 0 || changeTime(run, name) > after {
			return
		}
		_ = unix.Nanosleep(&pause, nil) // the kernel's clock, also where Go's is simulated
	}
}

// changeTime returns the change time of an entry in nanoseconds, or 0 if it is unknown.
func changeTime(run *os.Root, name string) (changed int64) {
	if info, err := run.Lstat(name); err == nil {
		_, changed = runs.Identity(info)
	}
	return changed
}
