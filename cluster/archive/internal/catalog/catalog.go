// Package catalog keeps the snapshots and log tails that one machine knows, and finds their content
// on its disk: in the store, or in the directory of a run.
package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/fsm"
)

// Files in the directory of a run. Each slot holds the newest snapshot of its kind. A snapshot that
// lacks too much content to resume from gets a slot with the suffix partial, so that it never
// replaces one that is usable.
const (
	slotFinal     = "record" // also for loose snapshots
	slotQuiet     = "point"
	slotPublished = "published"
	partial       = ".partial"
	// originFile marks a run whose directory is on this disk, whatever the machine's ID is now.
	originFile = "origin"
)

func slots() []string {
	return []string{slotQuiet + partial, slotQuiet, slotPublished + partial, slotPublished, slotFinal}
}

// Config is what a Catalog depends on.
type Config struct {
	Dir        string
	Self       string
	Store      *store.Store
	Files      *rundir.Files
	Classifier runs.Classifier
	Status     func(runs.Ref) plan.Status
	Deleted    func(runs.Ref) fsm.DeletedFiles // may be nil
	Logger     *slog.Logger

	// IsRunDeleted reports whether all files of a run were deleted. It may be nil.
	IsRunDeleted func(runs.Ref) bool
	// Passes is nil outside tests.
	Passes *passes.Control
}

// Catalog is safe for concurrent use.
type Catalog struct {
	Config
	Locks Locks

	opened time.Time
	// garbage estimates how many bytes of the store have lost their last reference.
	garbage atomic.Int64
	forgot  atomic.Bool // see HasForgotten
	// indexed returns once index and tailed are filled. With years of runs that takes seconds, for
	// which the start of a node does not wait.
	indexed func()
	writing [16]sync.Mutex // by experiment; before mu
	// rehashed has the damageKey of each intact file whose list of chunks could not be stored.
	rehashed sync.Map

	mu     sync.Mutex
	index  map[uint64][]Summary // by experiment
	tailed map[string]bool      // directories that may have tails
	extra  map[uint64]plan.Room // see SetExtra
	placed map[uint64]placement // see Surveying
	loaded map[Scope]*Holdings
	scrub  scrubState
}

// Open returns the catalog in a directory, which it creates if necessary.
func Open(cfg Config) (*Catalog, error) {
	c := &Catalog{
		Config: cfg, opened: time.Now(), index: map[uint64][]Summary{}, tailed: map[string]bool{},
		extra: map[uint64]plan.Room{}, placed: map[uint64]placement{}, loaded: map[Scope]*Holdings{},
	}
	c.loadScrub()
	if err := c.makeDirs(); err != nil {
		return nil, err
	}
	list, err := c.listDirs()
	c.indexed = sync.OnceFunc(func() { c.buildIndex(list) })
	return c, err
}

func (c *Catalog) makeDirs() error {
	return errors.Join(os.MkdirAll(filepath.Join(c.Dir, "trees"), 0o700), os.MkdirAll(c.runsDir(), 0o700), atomicfile.SyncDir(c.Dir))
}

func (c *Catalog) runsDir() string { return filepath.Join(c.Dir, "runs") }

func (c *Catalog) runDir(r runs.Ref) string { return filepath.Join(c.runsDir(), snapshot.Key(r)) }

// listDirs returns the tokens and nodes of the runs that have a directory in the catalog.
func (c *Catalog) listDirs() (list []runs.Ref, err error) {
	dirs, err := os.ReadDir(c.runsDir())
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	for _, d := range dirs {
		if token, node, ok := snapshot.ParseKey(d.Name()); ok {
			list = append(list, runs.Ref{Token: token, Node: node})
		}
	}
	return list, nil
}

// lock serializes the changes to an experiment's snapshots.
func (c *Catalog) lock(experiment uint64) (unlock func()) {
	c.indexed()
	m := &c.writing[experiment%uint64(len(c.writing))]
	m.Lock()
	return m.Unlock
}

// stored holds the snapshots of one run, by slot.
type stored map[string]*snapshot.Snapshot

// read returns the snapshots of a run. It quarantines damaged ones, which other machines send
// again.
func (c *Catalog) read(run runs.Ref) (stored, error) {
	all := stored{}
	for _, slot := range slots() {
		name := filepath.Join(c.runDir(run), slot)
		data, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read a snapshot: %w", err)
		}
		s, err := snapshot.Decode(data)
		if err != nil || snapshot.Key(s.Run) != snapshot.Key(run) {
			c.Logger.Warn("quarantined a damaged snapshot; it will be restored from other machines", "file", name, "error", errors.Join(err, os.Rename(name, name+".damaged")))
			continue
		}
		all[slot] = s
	}
	return all, nil
}

// write replaces the snapshot in a slot atomically. A durable one is synced after its content.
// pins holds the content that may not be durable yet, and is nil if there is none.
func (c *Catalog) write(slot string, s *snapshot.Snapshot, pins *store.Pins, durable bool) error {
	data, err := s.Encode()
	if err != nil {
		return err
	}
	dir := c.runDir(s.Run)
	if !durable {
		err = errors.Join(os.MkdirAll(dir, 0o700), atomicfile.WriteCached(filepath.Join(dir, slot), data, 0o600))
	} else if err = errors.Join(c.Store.Sync(pins), os.MkdirAll(dir, 0o700), atomicfile.SyncDir(c.runsDir())); err == nil {
		err = atomicfile.Write(filepath.Join(dir, slot), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write a snapshot: %w", err)
	}
	return nil
}

// Put stores a snapshot, unless a newer one of its kind is here, and from then on retains that part
// of its content which is in the store. For a deleted run, the error wraps fs.ErrNotExist.
func (c *Catalog) Put(s *snapshot.Snapshot) error {
	defer c.lock(s.Run.Experiment)()
	// Remove may have run since the caller checked, so only a check under the lock is reliable.
	if c.IsRunDeleted != nil && c.IsRunDeleted(s.Run) {
		return fmt.Errorf("store a snapshot of a deleted run: %w", fs.ErrNotExist)
	}
	before, err := c.read(s.Run)
	if err != nil {
		return err
	}
	slot := cmp.Or(map[snapshot.Label]string{snapshot.Quiet: slotQuiet, snapshot.Published: slotPublished}[s.Label()], slotFinal)
	switch old := before[slot]; {
	case old == nil:
	case old.Checked() && s.Checked() && old.Rev > s.Rev:
		s = snapshot.Merge(s, old)
	case old.Checked() && s.Checked():
		s = snapshot.Merge(old, s)
	case snapshot.Compare(old, s) > 0:
		return nil
	}
	pins := c.Store.Pin()
	defer pins.Release()
	s = c.withoutDeleted(s).With()
	packed := false
	whole := true
	for i, e := range s.Entries {
		dropped := !c.Store.Has(e.Content, pins)
		s.Entries[i].Dropped = dropped
		packed = packed || (!dropped && e.Content.Size > 0)
		whole = whole && !dropped
	}
	if slot != slotFinal && !plan.Usable(s, c.Classifier, func(e store.Entry) bool { return !e.Dropped }) {
		slot += partial
		if before[slot] != nil && before[slot].Rev > s.Rev {
			return nil
		}
	}
	// The first snapshot of a short run can be taken again from its directory.
	if err := c.write(slot, s, pins, packed || len(before) > 0 || !c.Owns(s.Run)); err != nil {
		return err
	}
	after := maps.Clone(before)
	after[slot] = s
	for other, old := range before {
		isOlderPart := other == slot+partial && old.Rev <= s.Rev
		replacesAll := whole && s.Ended && s.Verdict != nil
		if other != slot && (isOlderPart || replacesAll) {
			err = errors.Join(err, os.Remove(filepath.Join(c.runDir(s.Run), other)))
			delete(after, other)
		}
	}
	c.changed(s.Run, before, after)
	if s.Ended {
		err = errors.Join(err, c.DropTails(s.Run, func(t *Tail) bool {
			e, listed := s.Entry(t.Path)
			mayLackEnd := s.Adopted() && e.Content.Size < t.Size()
			return !e.Dropped && (listed || s.Checked()) && !mayLackEnd
		}))
	}
	return err
}

// Update removes obsolete snapshots of an experiment, and releases some content in the store. All
// other content that one snapshot retains is first retained by all that list it, so that it
// outlasts the replacement of any of them.
func (c *Catalog) Update(experiment uint64, obsolete []snapshot.ID, release map[store.Content]bool) error {
	defer c.lock(experiment)()
	h, err := c.load(Scope{Experiment: experiment})
	if err != nil {
		return err
	}
	pins := c.Store.Pin()
	defer pins.Release()
	retained := map[store.Content]bool{}
	for content := range h.claimed {
		retained[content] = !release[content] && c.Store.Has(content, pins)
	}
	var unused []string
	for run, before := range h.stored {
		after := maps.Clone(before)
		defer c.changed(run, before, after)
		for slot, old := range before {
			if slices.Contains(obsolete, old.ID()) {
				unused = append(unused, filepath.Join(c.runDir(run), slot))
				delete(after, slot)
				continue
			}
			s := old.With()
			for i, e := range s.Entries {
				s.Entries[i].Dropped = e.Content.Size > 0 && !retained[e.Content]
			}
			if !slices.Equal(s.Entries, old.Entries) {
				if err := c.Store.WithReserve(func() error { return c.write(slot, s, nil, true) }); err != nil {
					return err
				}
				after[slot] = s
			}
		}
	}
	for _, name := range unused {
		err = errors.Join(err, os.Remove(name))
	}
	return err
}

// Remove forgets a run whose files were deleted.
func (c *Catalog) Remove(run runs.Ref) error {
	defer c.lock(run.Experiment)()
	before, _ := c.read(run) // only to count its content as garbage
	if err := os.RemoveAll(c.runDir(run)); err != nil {
		return fmt.Errorf("delete a copy: %w", err)
	}
	c.changed(run, before, nil)
	return nil
}
