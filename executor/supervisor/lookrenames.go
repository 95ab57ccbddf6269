package supervisor

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// lookedRenames detects renames into a directory by polling, for machines whose inotify watches are
// used up by editors and similar tools. It is slower and sees less than a watch: if two files get
// the same name within seconds, it sees only the last.
type lookedRenames struct {
	dir   string
	seen  map[string]stamp
	known Renames
}

// stamp distinguishes a file from the previous file with the same name.
type stamp struct {
	inode uint64
	size  int64
	wrote time.Time
}

const (
	// lookEvery is how often the directory is polled.
	lookEvery = 2 * time.Second
	// quietFor is how long a file that shows no sign of a rename must go unmodified before it
	// counts. A write and a rename may fall on the same clock tick.
	quietFor = time.Minute
)

// look records the files that are new since the previous poll, and reports whether there were any.
func (l *lookedRenames) look(now time.Time) (news bool) {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return false // the job removed it and may recreate it
	}
	for _, e := range entries {
		info, err := os.Lstat(filepath.Join(l.dir, e.Name()))
		if err != nil {
			continue // it was just removed
		}
		sys := info.Sys().(*syscall.Stat_t)
		is := stamp{sys.Ino, info.Size(), info.ModTime()}
		// A write updates both mtime and ctime, and a rename only ctime.
		renamed := time.Unix(sys.Ctim.Unix()).After(info.ModTime())
		if l.seen[e.Name()] == is || (!renamed && now.Sub(info.ModTime()) < quietFor) {
			continue
		}
		l.seen[e.Name()] = is
		l.known.Note(e.Name())
		news = true
	}
	return news
}

// run polls until ctx is done, and then once more.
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
