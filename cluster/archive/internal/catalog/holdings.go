package catalog

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/rundir"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Scope selects the runs of an experiment, or only Run if that is set.
type Scope struct {
	Experiment uint64
	Run        runs.Ref
}

// Only returns the scope of one run.
func Only(run runs.Ref) Scope { return Scope{run.Experiment, run} }

// Holdings is what the catalog listed in a scope at one moment. Its methods check on the disk
// whether the content is really there.
type Holdings struct {
	Snapshots []*snapshot.Snapshot
	// Own lists the runs that were started on this disk.
	Own []runs.Ref

	catalog *Catalog
	scope   Scope
	stored  map[runs.Ref]stored
	claimed map[store.Content]bool    // retained in the store
	places  map[store.Content][]place // in run directories, the newest attempt first
	final   map[store.Content]bool    // listed by a final snapshot
	// opened caches lists of chunks, because another machine opens a file for every megabyte. The
	// key is an opened for content in the store, and a store.Content otherwise.
	opened sync.Map
	synced sync.Map // the directories that makeDurable has synced
}

// place is a file in a run directory that had some content when a snapshot was taken.
type place struct {
	of    *snapshot.Snapshot
	entry *store.Entry
	large bool
}

// maxLoaded is how many Holdings are cached, for readers that open one file after another.
const maxLoaded = 8

// Load returns the holdings of a scope.
func (c *Catalog) Load(scope Scope) (*Holdings, error) {
	c.mu.Lock()
	h := c.loaded[scope]
	c.mu.Unlock()
	if h != nil {
		return h, nil
	}
	defer c.lock(scope.Experiment)()
	return c.load(scope)
}

func (c *Catalog) load(scope Scope) (*Holdings, error) {
	h := &Holdings{catalog: c, scope: scope, stored: map[runs.Ref]stored{}, claimed: map[store.Content]bool{}, places: map[store.Content][]place{}, final: map[store.Content]bool{}}
	list := slices.SortedFunc(slices.Values(c.Runs(scope.Experiment)), func(a, b Summary) int { return b.Run.Attempt - a.Run.Attempt })
	for _, sum := range list {
		if scope.Run != (runs.Ref{}) && sum.Run != scope.Run {
			continue
		}
		all, err := c.read(sum.Run)
		if err != nil {
			return nil, err
		}
		// Tails stored by earlier releases lack the number of their experiment.
		maps.DeleteFunc(all, func(_ string, s *snapshot.Snapshot) bool { return s.Run != sum.Run })
		h.add(sum.Run, all)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.loaded) == maxLoaded {
		clear(c.loaded)
	}
	c.loaded[scope] = h
	return h, nil
}

func (h *Holdings) add(run runs.Ref, all stored) {
	h.stored[run] = all
	own := h.catalog.Owns(run)
	if own {
		h.Own = append(h.Own, run)
	}
	ended := all[slotFinal] != nil && all[slotFinal].Checked()
	for _, s := range all {
		h.Snapshots = append(h.Snapshots, s)
		for i, grade := range plan.Grade(s, h.catalog.Classifier) {
			e := &s.Entries[i]
			if !e.Dropped {
				h.claimed[e.Content] = true
			}
			if s.Ended {
				h.final[e.Content] = true
			}
			if own && (s.Ended || !ended) {
				h.places[e.Content] = append(h.places[e.Content], place{s, e, grade < plan.Essential})
			}
		}
	}
}

// kind returns what sort of place p is.
func (p place) kind(status plan.Status) plan.Hold {
	switch {
	case !p.of.Ended || p.of.Adopted():
		return plan.Live
	case p.large && status.Retired && p.of.Checked() && len(p.of.Skipped) == 0:
		return plan.Spare
	}
	return plan.Original
}

// has reports whether a file with a stamp still has the content of a place.
func (h *Holdings) has(p place, now rundir.Stamp) bool {
	return now.Matches(p.entry.Stamp) && !h.catalog.isDamaged(p, now)
}

// latest returns the current holdings of the same scope, or else h. A file is claimed before it
// moves from its directory to the store, so they account for one that has moved since h was loaded.
func (h *Holdings) latest() *Holdings {
	if now, err := h.catalog.Load(h.scope); err == nil {
		return now
	}
	return h
}

// Check returns where each content is now, and the runs whose directories exist.
func (h *Holdings) Check(ctx context.Context, contents []store.Content) (holds []plan.Hold, present []runs.Ref) {
	c := h.catalog
	trees := map[runs.Ref]*rundir.Tree{}
	status := map[runs.Ref]plan.Status{}
	for _, run := range h.Own {
		t, err := c.Files.Current(ctx, run)
		if err != nil {
			t = &rundir.Tree{}
		} else if !t.Partly {
			present = append(present, run)
		}
		trees[run] = t
		status[run] = c.Status(run)
	}
	latest := sync.OnceValue(h.latest)
	holds = make([]plan.Hold, len(contents))
	for i, content := range contents {
		if c.Store.Has(content, nil) { // a pin would keep evicted content from being pruned
			holds[i] = plan.Cached
			if h.claimed[content] || latest().claimed[content] {
				holds[i] = plan.Packed
			}
		}
		var spare *snapshot.Snapshot
		for _, p := range h.places[content] {
			if f, found := trees[p.of.Run].File(p.entry.Path); !found || !h.has(p, f.Stamp) {
				continue
			}
			kind := p.kind(status[p.of.Run])
			if kind == plan.Spare {
				spare = cmp.Or(spare, p.of)
				if spare != p.of {
					kind |= plan.Twice
				}
			}
			holds[i] |= kind
		}
	}
	return holds, present
}

const freshFor = 5 * time.Minute

// Plain is an open file in a run directory that has known content, or starts with it.
type Plain struct {
	rundir.Section
	place
	// Fresh is set if this process has hashed the file within freshFor. Doing so again would only
	// read the page cache.
	Fresh bool
	stamp rundir.Stamp
}

// Unchanged reports whether nothing has written to the file since it was opened.
func (p *Plain) Unchanged() bool {
	info, err := p.File.Stat()
	return err == nil && p.stamp.Holds(rundir.StampOf(info))
}

// open returns nil if a place has lost its content.
func (h *Holdings) open(p place) *Plain {
	f := h.openUntouched(p)
	if f != nil && h.catalog.isDamaged(p, f.stamp) {
		f.Close()
		return nil
	}
	return f
}

// openUntouched returns nil unless the file of a place has the stamp with which it was hashed.
func (h *Holdings) openUntouched(p place) *Plain {
	r, err := h.catalog.Files.Open(p.of.Run, p.entry.Path)
	if err != nil {
		return nil
	}
	if f, err := h.plain(p, r.Content.(rundir.Section)); err == nil && f.stamp.Matches(p.entry.Stamp) {
		return f
	}
	r.Close()
	return nil
}

func (h *Holdings) plain(p place, file rundir.Section) (*Plain, error) {
	info, err := file.File.Stat()
	if err != nil {
		return nil, err
	}
	stamp := rundir.StampOf(info)
	age := time.Since(stamp.Changed()) // it was hashed after its last change
	fresh := p.of.Checked() && p.entry.Stamp == stamp.Hash() && age >= 0 && age < min(freshFor, time.Since(h.catalog.opened))
	file.SectionReader = io.NewSectionReader(file.SectionReader, 0, p.entry.Content.Size)
	return &Plain{file, p, fresh, stamp}, nil
}

// OpenPlain opens a file in a run directory that has some content. It returns nil if there is none.
func (h *Holdings) OpenPlain(content store.Content) *Plain {
	for _, p := range h.places[content] {
		if f := h.open(p); f != nil {
			return f
		}
	}
	return nil
}

// Open opens content wherever it is on this machine, for verified reads. The error wraps
// store.ErrMissing if it is not here.
func (h *Holdings) Open(ctx context.Context, content store.Content) (runs.Content, error) {
	if f := h.OpenPlain(content); f != nil {
		if r, err := h.verified(ctx, f); err == nil {
			return r, nil
		}
		f.Close()
	}
	s := h.catalog.Store
	key := opened{content, s.Lost()}
	if f, ok := h.opened.Load(key); ok {
		return f.(*store.File).Reopen(), nil
	}
	pins := s.Pin()
	defer pins.Release()
	isClaimed := content.Size == 0 || h.claimed[content] || h.latest().claimed[content]
	if !isClaimed || !s.Has(content, pins) {
		return nil, store.ErrMissing
	}
	f, err := s.Read(content)
	if err == nil && content.List {
		h.opened.Store(key, f.Reopen())
	}
	return f, err
}

// opened identifies content that was whole when the store had lost that many chunks.
type opened struct {
	content store.Content
	lost    int64
}

// Chunks returns some chunks of a content, ready to be sent. It prefers a file in a run directory,
// which is usually in the page cache; the receiver verifies what it gets. The chunks may use buf.
func (h *Holdings) Chunks(content store.Content, spans []store.Span, buf *[]byte) ([]store.Chunk, error) {
	if f := h.OpenPlain(content); f != nil {
		defer f.Close()
		if chunks, err := h.catalog.Store.ChunksOf(f, spans, buf); err == nil && f.Unchanged() {
			f.Prefetch(cmp.Or(spans...).Offset, int64(len(*buf)))
			return chunks, nil
		}
	}
	return h.catalog.Store.Chunks(content, spans, buf)
}
