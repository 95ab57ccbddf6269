package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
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
	// minGarbage is how many bytes of replaced restore points are worth a pruning.
	minGarbage = 256 << 20
)

// evictor removes copies, to stay within the size limit or because their run was deleted.
type evictor struct {
	dir     string
	budget  int64                          // Options.Size
	code    func() (map[Digest]bool, bool) // Options.Code
	store   *store.Store
	topo    *topology
	catalog *catalog
	trees   *treeStore
	reader  *reader
	logger  *slog.Logger

	superseded func(runs.Ref) (runs.Ref, bool) // Options.Superseded
}

// limits gives how much the archive may take and takes now, and how much of the disk is free and must stay free, in bytes.
func (ev *evictor) limits() (budget, used int64, free, spare uint64, err error) {
	var fsys unix.Statfs_t
	if err := unix.Statfs(ev.dir, &fsys); err != nil {
		return 0, 0, 0, 0, fmt.Errorf("measure the disk of the archive: %w", err)
	}
	size := fsys.Blocks * uint64(fsys.Bsize)
	free, spare = fsys.Bavail*uint64(fsys.Bsize), min(size/20, 20<<30)
	if budget = ev.budget; budget == 0 {
		budget = int64(size / 5)
	}
	used, err = ev.catalog.used()
	return budget, used, free, spare, err
}

// used gives how many bytes lie in the archive.
func (c *catalog) used() (int64, error) {
	total, err := c.store.Size()
	if err != nil {
		return 0, err
	}
	c.recalled()
	c.mu.Lock()
	dirs := slices.Collect(maps.Keys(c.tailed))
	c.mu.Unlock()
	for _, dir := range dirs {
		tails, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) {
			c.mu.Lock()
			if _, err := os.Lstat(dir); err != nil { // a tail may have come just now
				delete(c.tailed, dir)
			}
			c.mu.Unlock()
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
func (ev *evictor) keepSpace(ctx context.Context) error {
	said := false
	return every(ctx, spaceEvery, func() {
		if err := ev.catalog.remake(); err != nil {
			ev.logger.Warn("the archive was deleted and could not be recreated", "error", err)
			return
		}
		budget, used, free, spare, err := ev.limits()
		if err != nil {
			ev.logger.Warn("could not measure the archive's disk usage", "error", err)
			return
		}
		over := max(used-budget, int64(spare)-int64(free))
		ev.catalog.room.Store(max(1, min(budget/2, int64(free)-int64(spare))))
		if garbage := ev.catalog.garbage.Load(); garbage > max(minGarbage, used/4) || over > 0 && garbage > 0 {
			ev.catalog.garbage.Store(0)
			freed, err := ev.prune(ctx)
			if err != nil && ctx.Err() == nil {
				ev.logger.Warn("could not remove old restore points", "error", err)
			}
			over -= freed
		}
		if over > 0 {
			freed, err := ev.evict(ctx, over)
			if err != nil && ctx.Err() == nil {
				ev.logger.Warn("the archive is over its size limit, and eviction failed", "error", err)
			}
			over -= freed
		}
		ev.catalog.full.Store(over > 0)
		if over > 0 && !said {
			ev.logger.Warn("the archive is full, so files from other machines are not replicated here; increase --archive-size or free disk space",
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
func (ev *evictor) victims() ([]victim, error) {
	list, err := ev.catalog.keptRuns()
	if err != nil {
		return nil, err
	}
	var all []victim
	for _, run := range list {
		r, err := ev.catalog.readRecord(run)
		if err != nil {
			continue // there are only tails
		}
		if r.Ended && ev.topo.needed(run) {
			continue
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
func (ev *evictor) evict(ctx context.Context, enough int64) (int64, error) {
	trees, err := ev.dropTrees()
	if err != nil {
		return 0, err
	}
	points, err := ev.dropPoints()
	if err != nil {
		return 0, err
	}
	freed := int64(0)
	if trees+points > 0 {
		if freed, err = ev.prune(ctx); err != nil || freed >= enough {
			return freed, err
		}
	}
	all, err := ev.victims()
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
			asked[key] = ev.dispensable(ctx, v.run)
		}
		if !asked[key](v.entry) || !ev.catalog.take(v.run) {
			continue
		}
		n, err := ev.catalog.drop(v.run, func(e store.Entry) bool { return e.Path == v.entry.Path && e.Content == v.entry.Content })
		ev.catalog.release(v.run)
		if err != nil {
			return freed, err
		}
		dropped += n
	}
	if dropped < enough {
		if err := ev.dropRuns(ctx, enough-dropped); err != nil {
			return freed, err
		}
	}
	more, err := ev.prune(ctx)
	if freed += more; freed > 0 {
		ev.logger.Info("evicted copies that are unneeded or stored on other machines", "bytes", freed)
	}
	return freed, err
}

// dispensable returns a function that reports whether another machine has a file of a run, or a
// later attempt has superseded it.
func (ev *evictor) dispensable(ctx context.Context, run runs.Ref) func(store.Entry) bool {
	var handedOn received
	if ev.superseded != nil {
		if next, ok := ev.superseded(run); ok {
			handedOn, _ = ev.reader.receivedBy(ctx, next) // without the list, last copies stay
		}
	}
	elsewhere := ev.reader.others(ctx, run, ev.topo.places(run))
	return func(e store.Entry) bool {
		return elsewhere(e) || handedOn.supersedes(e.Path, e.Content.Size, e.Modified)
	}
}

// others asks some machines which files of a run they have, up to this one. Of those in the run's order only the ones before it count, so that no two
// give up a file because the other has it.
func (rd *reader) others(ctx context.Context, run runs.Ref, nodes []string) (have func(store.Entry) bool) {
	type file struct {
		path           string
		size, modified int64
	}
	there := map[file]bool{}
	for _, node := range nodes {
		if node == rd.topo.self {
			break
		}
		reply, err := rd.listAt(ctx, node, question{Ask: askList, Run: run})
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
func (c *catalog) drop(run runs.Ref, which func(store.Entry) bool) (int64, error) {
	r, err := c.readRecord(run)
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
	return dropped, c.writeRecord(r)
}

// dropRuns gives up all that others have of runs that have ended, the oldest first: small files, logs and metrics too.
func (ev *evictor) dropRuns(ctx context.Context, enough int64) error {
	list, err := ev.catalog.keptRuns()
	if err != nil {
		return err
	}
	slices.SortFunc(list, func(x, y runs.Ref) int { return cmp.Compare(ev.catalog.revOf(x).Rev, ev.catalog.revOf(y).Rev) })
	for _, run := range list {
		if enough <= 0 || ctx.Err() != nil {
			break
		}
		if !ev.catalog.revOf(run).Ended || ev.topo.needed(run) || !ev.catalog.take(run) {
			continue
		}
		n, err := ev.catalog.drop(run, ev.reader.others(ctx, run, ev.topo.places(run)))
		ev.catalog.release(run)
		if err != nil {
			return err
		}
		enough -= n
	}
	return nil
}

// dropPoints removes the restore points of finished experiments, and returns their number.
func (ev *evictor) dropPoints() (dropped int, err error) {
	list, err := ev.catalog.allRuns()
	for _, run := range list {
		if !ev.topo.over(run) || ev.topo.needed(run) {
			continue
		}
		if r, rerr := ev.catalog.readPoint(run); rerr == nil && len(r.entries) > 0 {
			err = errors.Join(err, ev.catalog.dropPoint(run))
			dropped++
		}
	}
	return dropped, err
}

// youngTree is for how long a tree stays that nothing needs yet: it was just shipped, and is submitted next.
const youngTree = 24 * time.Hour

// dropTrees gives up all trees that nothing needs, and says how many.
func (ev *evictor) dropTrees() (int, error) {
	if ev.code == nil {
		return 0, nil
	}
	trees, err := ev.trees.list()
	needed, complete := ev.code()
	if !complete {
		return 0, err
	}
	dropped := 0
	for _, d := range trees {
		info, err := os.Stat(ev.trees.treePath(d))
		if err != nil || needed[d] || time.Since(info.ModTime()) < youngTree {
			continue
		}
		if err := os.Remove(ev.trees.treePath(d)); err != nil {
			return dropped, fmt.Errorf("evict a tree: %w", err)
		}
		dropped++
	}
	return dropped, err
}

// prune frees the chunks that no record and no tree names.
func (ev *evictor) prune(ctx context.Context) (int64, error) {
	return ev.store.Prune(ctx, func(keep func(store.Content) error) error {
		list, err := ev.catalog.allRuns()
		if err != nil {
			return err
		}
		for _, run := range list {
			// The restore point comes first: a keeper removes it after the final record is written.
			for _, read := range []func(runs.Ref) (*record, error){ev.catalog.readPoint, ev.catalog.readRecord} {
				r, err := read(run)
				if err == nil {
					err = keepAll(r.entries, keep)
				}
				if err != nil && (r != nil || !errors.Is(err, fs.ErrNotExist)) {
					return err
				}
			}
		}
		trees, err := ev.trees.list()
		if err != nil {
			return err
		}
		for _, d := range trees {
			data, err := os.ReadFile(ev.trees.treePath(d))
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

// DeleteCopies implements Archive.DeleteCopies.
func (ev *evictor) DeleteCopies(ctx context.Context) (int, error) {
	list, err := ev.catalog.allRuns()
	if err != nil {
		return 0, err
	}
	removed := 0
	for _, run := range list {
		if !ev.topo.deleted(run) || !ev.catalog.take(run) {
			continue
		}
		ev.catalog.recalled()
		ev.catalog.noteGone(run)
		rerr := os.RemoveAll(ev.catalog.runDir(run))
		ev.catalog.release(run)
		if rerr != nil {
			err = errors.Join(err, fmt.Errorf("delete a copy: %w", rerr))
			continue
		}
		removed++
	}
	if removed > 0 {
		_, perr := ev.prune(ctx)
		err = errors.Join(err, perr)
	}
	return removed, err
}
