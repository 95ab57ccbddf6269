package results

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// runFiles provides the files from which a run's metrics are read.
type runFiles struct {
	runs runaccess.Source
	run  runs.Ref
	// dir is the run's directory if the run is local, and local then lists its metrics files.
	dir   string
	local localFiles
	// inherited lists the files that the attempt started with.
	inherited *inheritedList
	assigned  time.Time
	rules     func() []string
	record    func(line []byte)
	// isRecent reports whether the copies of the attempt may still lag behind its directory.
	isRecent func() bool
}

// Rules implements metrics.WithRules.
func (f runFiles) Rules() []string { return f.rules() }

// Record implements metrics.Journal.
func (f runFiles) Record(line []byte) { f.record(line) }

// Began implements metrics.Dated.
func (f runFiles) Began() time.Time { return f.assigned }

// Find implements metrics.Files. It omits inherited files that the attempt has not written.
func (f runFiles) Find(ctx context.Context) ([]runs.File, error) {
	found, err := f.list(ctx)
	if len(found) == 0 {
		return nil, err
	}
	inherited := f.Inputs(ctx)
	return slices.DeleteFunc(found, func(x runs.File) bool { return untouched(inherited, x) }), err
}

func (f runFiles) list(ctx context.Context) ([]runs.File, error) {
	if f.local != nil {
		if found, err := f.local.MetricsFiles(ctx, f.run); !errors.Is(err, fs.ErrNotExist) {
			return found, err
		} // removed locally; other machines have copies
	}
	var found []runs.File
	for after, more := "", true; more; more = after != "" {
		page, err := f.runs.List(ctx, f.run, after, 10_000)
		if err != nil {
			return nil, err
		}
		after = page.Next
		all := slices.Concat(page.Files, page.Missing) // opening a missing file reports it by name
		found = append(found, slices.DeleteFunc(all, func(x runs.File) bool { return !formats.Holds(x.Path) })...)
	}
	return found, nil
}

// Open implements metrics.Files. Metrics are visible to all readers of a run, so a file that they
// may not read, such as a shell transcript, yields no metrics.
func (f runFiles) Open(ctx context.Context, path string) (*runs.Reader, error) {
	if f.lacks(path) {
		return nil, fmt.Errorf("open %s: %w", path, fs.ErrNotExist)
	}
	file, err := f.runs.Open(ctx, f.run, path)
	switch {
	case errors.Is(err, runaccess.ErrDenied):
		return nil, fmt.Errorf("%w: %w", fs.ErrNotExist, err)
	case err == nil, isGone(err), f.dir != "", errors.Is(err, runs.ErrNotRegular), errors.Is(err, runs.ErrChanged):
		return file, err
	}
	return nil, message.Err("metrics.file_unreachable", "file", path).Because(errors.Join(errUnreachable, err))
}

// lacks reports whether a local run has removed a file, or never written it. Opening it would ask
// every machine, and may find an outdated copy.
func (f runFiles) lacks(name string) bool {
	if f.dir == "" {
		return false
	}
	isOptional := slices.Contains([]string{runs.FactsFile, runs.SavesFile, runs.ClockFile, runs.ProcessesFile}, name)
	if !isOptional && (runs.Bookkeeping(name) || !f.isRecent()) {
		return false
	}
	_, err := os.Lstat(filepath.Join(f.dir, name))
	return errors.Is(err, fs.ErrNotExist) && fsutil.IsDir(f.dir)
}

func nameOf(a *fsm.Attempt) string {
	return filepath.Join(strconv.FormatUint(a.Experiment, 10), strconv.Itoa(a.Number))
}

func (c *Charts) filesOf(a *fsm.Attempt) runFiles {
	f := runFiles{runs: c.Files, run: runs.Of(a), inherited: new(inheritedList), assigned: a.AssignedAt}
	f.rules = func() []string { return rulesOf(c.Member.State().View(), a) }
	f.isRecent = func() bool {
		now := c.Member.State().View().Attempt(a.Token)
		return now != nil && (now.Open() || time.Since(now.EndedAt) < time.Minute)
	}
	f.record = func(line []byte) {
		if a.Node != c.Self || c.Running == nil {
			return
		}
		// The last reading follows the exit, and the directory is final once that is reported.
		now := c.Member.State().View().Attempt(a.Token)
		isUnreported := now != nil && !now.StartedAt.IsZero() && now.Parts()[0].Open()
		if isUnreported || slices.Contains(c.Running(), a.Token.String()) {
			_ = appendTo(c.RunsDir, a, runs.ClockFile, line) // the cache has the times too
		}
	}
	if a.Node == c.Self {
		f.dir = filepath.Join(c.RunsDir, nameOf(a))
		f.local = c.Local
	}
	return f
}

// columns returns the directory that stores an attempt's columns. Columns of other machines' runs
// are stored separately because they may be deleted at any time.
func (c *Charts) columns(a *fsm.Attempt) string {
	if a.Node == c.Self {
		return filepath.Join(c.CacheDir, nameOf(a))
	}
	return filepath.Join(c.CacheDir, "copies", "columns", nameOf(a))
}

// Forget deletes the data derived from the files of an attempt, when those files are deleted.
func (c *Charts) Forget(a *fsm.Attempt) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, a.Token)
	if err := os.RemoveAll(c.columns(a)); err != nil {
		return fmt.Errorf("delete the metrics of experiment %d: %w", a.Experiment, err)
	}
	return nil
}

// roomForOthers is the cache limit, in bytes, for columns of other machines' runs. Evicted columns
// are read again on demand.
const roomForOthers = 1 << 30

// tidy evicts the oldest columns of other machines' runs while the total exceeds the limit. It
// never evicts keep.
func (c *Charts) tidy(keep string) {
	// The pattern is valid.
	dirs, _ := filepath.Glob(filepath.Join(c.CacheDir, "copies", "columns", "*", "*"))
	total := int64(0)
	made := map[string]int64{}
	for _, dir := range dirs {
		total += sizeBelow(dir)
		if info, err := os.Stat(dir); err == nil {
			made[dir] = info.ModTime().UnixNano()
		}
	}
	slices.SortFunc(dirs, func(a, b string) int { return int(made[a] - made[b]) })
	for _, dir := range dirs {
		if total <= roomForOthers || dir == keep {
			continue
		}
		total -= sizeBelow(dir)
		if err := os.RemoveAll(dir); err != nil {
			c.Logger.Warn("could not trim the cache of other machines' metrics", "error", err)
		}
		c.mu.Lock()
		maps.DeleteFunc(c.open, func(_ fsm.Token, o *opened) bool { return o.files.dir == "" })
		c.mu.Unlock()
	}
}

// sizeBelow returns the total size of the files under a directory, ignoring missing and unreadable
// ones.
func sizeBelow(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // see above
		}
		if info, err := d.Info(); err == nil && info.Mode().IsRegular() {
			size += info.Size()
		}
		return nil
	})
	return size
}
