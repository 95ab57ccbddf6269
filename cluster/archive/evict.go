package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

const (
	spaceEvery = 2 * time.Second
	// largeFile is from how many bytes on a copy may be given up.
	largeFile = 1 << 20
)

// limits gives how much the archive may take and takes now, and how much of the disk is free and must stay free, in bytes.
func (a *Archive) limits() (budget, used int64, free, spare uint64, err error) {
	var fsys unix.Statfs_t
	if err := unix.Statfs(a.o.Dir, &fsys); err != nil {
		return 0, 0, 0, 0, fmt.Errorf("measure the disk of the archive: %w", err)
	}
	size := fsys.Blocks * uint64(fsys.Bsize)
	free, spare = fsys.Bavail*uint64(fsys.Bsize), min(size/20, 20<<30)
	if budget = a.o.Size; budget == 0 {
		budget = int64(size / 5)
	}
	used, err = a.used()
	return budget, used, free, spare, err
}

// used gives how many bytes lie in the archive.
func (a *Archive) used() (int64, error) {
	total, err := a.store.Size()
	if err != nil {
		return 0, err
	}
	a.recalled()
	a.mu.Lock()
	dirs := slices.Collect(maps.Keys(a.tailed))
	a.mu.Unlock()
	for _, dir := range dirs {
		tails, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			a.mu.Lock()
			if _, err := os.Lstat(dir); err != nil { // a tail may have come just now
				delete(a.tailed, dir)
			}
			a.mu.Unlock()
		}
		for _, t := range tails {
			if info, err := t.Info(); err == nil { // it may have gone just now
				total += info.Size()
			}
		}
	}
	return total, nil
}

// keepSpace gives up copies while the archive is over its budget, and refuses new ones when nothing can be given up.
func (a *Archive) keepSpace(ctx context.Context) error {
	said := false
	return every(ctx, spaceEvery, func() {
		if err := a.remake(); err != nil {
			a.o.Logger.Warn("the archive was removed and cannot be made again", "error", err)
			return
		}
		budget, used, free, spare, err := a.limits()
		if err != nil {
			a.o.Logger.Warn("nobody knows how full the archive is", "error", err)
			return
		}
		over := max(used-budget, int64(spare)-int64(free))
		if over > 0 {
			freed, err := a.evict(ctx, over)
			if err != nil && ctx.Err() == nil {
				a.o.Logger.Warn("the archive is too large, and nothing could be given up", "error", err)
			}
			over -= freed
		}
		a.full.Store(over > 0)
		if over > 0 && !said {
			a.o.Logger.Warn("the archive is full: what other machines make is not copied here until there is room; give it more with --archive-size, or the disk",
				"used", used, "budget", budget, "disk_free", free)
		}
		said = over > 0
	})
}

// victim is a file of which this machine has a copy that can be missed.
type victim struct {
	run   runs.Ref
	entry store.Entry
	newer int // how many newer large files its run has
}

// victims gives what may be given up, the first first: checkpoints that a newer one has replaced, the oldest first, then the newest of each run that
// has ended. Small files and what grows, which are configs, logs and metrics, are not among them; see dropRuns.
func (a *Archive) victims() ([]victim, error) {
	list, err := a.keptRuns()
	if err != nil {
		return nil, err
	}
	var all []victim
	for _, run := range list {
		r, err := a.readRecord(run)
		if err != nil {
			continue // there are only tails
		}
		var large []store.Entry
		for _, e := range r.entries {
			if e.Content.Size >= largeFile && !grows(e.Path) && !e.Dropped {
				large = append(large, e)
			}
		}
		slices.SortFunc(large, func(a, b store.Entry) int { return b.Modified.Compare(a.Modified) })
		for i, e := range large {
			if i > 0 || r.Ended {
				all = append(all, victim{run, e, i})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b victim) int {
		return cmp.Or(cmp.Compare(min(b.newer, 1), min(a.newer, 1)), a.entry.Modified.Compare(b.entry.Modified))
	})
	return all, nil
}

// evict gives up copies until enough bytes can be freed: code that nothing needs, then large files, then what is left of old runs. A copy
// of a run's file that may be the only one stays.
func (a *Archive) evict(ctx context.Context, enough int64) (int64, error) {
	trees, err := a.dropTrees()
	if err != nil {
		return 0, err
	}
	freed := int64(0)
	if trees > 0 {
		if freed, err = a.prune(ctx); err != nil || freed >= enough {
			return freed, err
		}
	}
	all, err := a.victims()
	if err != nil {
		return freed, err
	}
	dropped := freed
	asked := map[string]func(store.Entry) bool{}
	for _, v := range all {
		if dropped >= enough || ctx.Err() != nil {
			break
		}
		key := keyOf(v.run)
		if asked[key] == nil {
			asked[key] = a.others(ctx, v.run, a.places(v.run))
		}
		if !asked[key](v.entry) || !a.take(v.run) {
			continue
		}
		n, err := a.drop(v.run, func(e store.Entry) bool { return e.Path == v.entry.Path && e.Content == v.entry.Content })
		a.release(v.run)
		if err != nil {
			return freed, err
		}
		dropped += n
	}
	if dropped < enough {
		if err := a.dropRuns(ctx, enough-dropped); err != nil {
			return freed, err
		}
	}
	more, err := a.prune(ctx)
	if freed += more; freed > 0 {
		a.o.Logger.Info("the archive gave up copies that other machines have, or that nobody needs", "bytes", freed)
	}
	return freed, err
}

// others asks some machines which files of a run they have, up to this one. Of those in the run's order only the ones before it count, so that no two
// give up a file because the other has it.
func (a *Archive) others(ctx context.Context, run runs.Ref, nodes []string) (have func(store.Entry) bool) {
	type file struct {
		path           string
		size, modified int64
	}
	there := map[file]bool{}
	for _, node := range nodes {
		if node == a.o.Self {
			break
		}
		reply, err := a.listAt(ctx, node, question{Ask: askList, Run: run})
		if err != nil || reply.Listing == nil {
			continue
		}
		for _, f := range reply.Listing.Files {
			there[file{f.Path, f.Size, f.Modified.UnixNano()}] = true
		}
	}
	return func(e store.Entry) bool { return there[file{e.Path, e.Content.Size, e.Modified.UnixNano()}] }
}

// drop marks those files of a run as given up for which it is said, and gives their bytes.
func (a *Archive) drop(run runs.Ref, which func(store.Entry) bool) (int64, error) {
	r, err := a.readRecord(run)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	dropped := int64(0)
	for i, e := range r.entries {
		if !e.Dropped && which(e) {
			r.entries[i].Dropped = true
			dropped += e.Content.Size
		}
	}
	if dropped == 0 {
		return 0, nil
	}
	return dropped, a.writeRecord(r)
}

// dropRuns gives up all that others have of runs that have ended, the oldest first: small files, logs and metrics too.
func (a *Archive) dropRuns(ctx context.Context, enough int64) error {
	list, err := a.keptRuns()
	if err != nil {
		return err
	}
	slices.SortFunc(list, func(x, y runs.Ref) int { return cmp.Compare(a.revOf(x).Rev, a.revOf(y).Rev) })
	for _, run := range list {
		if enough <= 0 || ctx.Err() != nil {
			break
		}
		if !a.revOf(run).Ended || !a.take(run) {
			continue
		}
		n, err := a.drop(run, a.others(ctx, run, a.places(run)))
		a.release(run)
		if err != nil {
			return err
		}
		enough -= n
	}
	return nil
}

// youngTree is for how long a tree stays that nothing needs yet: it was just shipped, and is submitted next.
const youngTree = 24 * time.Hour

// dropTrees gives up all trees that nothing needs, and says how many. The runs that had them keep their own copy of the code.
func (a *Archive) dropTrees() (int, error) {
	if a.o.Code == nil {
		return 0, nil
	}
	trees, err := a.trees()
	needed, dropped := a.o.Code(), 0
	for _, d := range trees {
		info, err := os.Stat(a.treePath(d))
		if err != nil || needed[d] || time.Since(info.ModTime()) < youngTree {
			continue
		}
		if err := os.Remove(a.treePath(d)); err != nil {
			return dropped, fmt.Errorf("give up a tree: %w", err)
		}
		dropped++
	}
	return dropped, err
}

// prune frees the chunks that no record and no tree names.
func (a *Archive) prune(ctx context.Context) (int64, error) {
	return a.store.Prune(ctx, func(keep func(store.Content) error) error {
		list, err := a.allRuns()
		if err != nil {
			return err
		}
		for _, run := range list {
			r, err := a.readRecord(run)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err != nil {
				return err
			}
			if err := keepAll(r.entries, keep); err != nil {
				return err
			}
		}
		trees, err := a.trees()
		if err != nil {
			return err
		}
		for _, d := range trees {
			data, err := os.ReadFile(a.treePath(d))
			if errors.Is(err, fs.ErrNotExist) {
				continue // put aside just now
			}
			if err != nil {
				return fmt.Errorf("read a tree: %w", err)
			}
			entries, err := store.DecodeListing(data)
			if err != nil {
				continue // damaged: it comes again from elsewhere
			}
			if err := keepAll(entries, keep); err != nil {
				return err
			}
		}
		return nil
	})
}

func keepAll(entries []store.Entry, keep func(store.Content) error) error {
	for _, e := range entries {
		if e.Dropped || e.Content.Size == 0 {
			continue
		}
		if err := keep(e.Content); err != nil {
			return err
		}
	}
	return nil
}
