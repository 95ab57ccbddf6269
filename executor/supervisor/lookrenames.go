package supervisor

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// lookedRenames finds what was renamed into a directory by looking at it, for a machine whose inotify watches are used up by editors and
// the like. It is slower and sees less than a watch: of two files that follow each other within seconds under one name only the last.
type lookedRenames struct {
	dir   string
	seen  map[string]stamp
	known Renames
}

// stamp tells a file from the one that had its name before.
type stamp struct {
	inode uint64
	size  int64
	wrote time.Time
}

const (
	// lookEvery is how often the directory is looked at.
	lookEvery = 2 * time.Second
	// quietFor is how long nobody must have written to what shows no sign of a rename. Sign and writing may fall on one tick of the clock.
	quietFor = time.Minute
)

// look notes what is there now and was not before, and says whether there was any.
func (l *lookedRenames) look(now time.Time) (news bool) {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return false // the job has removed it, and may make it again
	}
	for _, e := range entries {
		info, err := os.Lstat(filepath.Join(l.dir, e.Name()))
		if err != nil {
			continue // it has gone just now
		}
		sys := info.Sys().(*syscall.Stat_t)
		is := stamp{sys.Ino, info.Size(), info.ModTime()}
		// A write sets both times, a rename only that of the inode.
		renamed := time.Unix(sys.Ctim.Unix()).After(info.ModTime())
		if l.seen[e.Name()] == is || !renamed && now.Sub(info.ModTime()) < quietFor {
			continue
		}
		l.seen[e.Name()] = is
		l.known.Note(e.Name())
		news = true
	}
	return news
}

// run looks until ctx ends, and then once more.
func (l *lookedRenames) run(ctx context.Context, store func(Renames)) {
	for {
		ended := ctx.Err() != nil
		if l.look(time.Now()) {
			store(l.known)
		}
		if ended {
			return
		}
		_ = backoff.Sleep(ctx, lookEvery)
	}
}
