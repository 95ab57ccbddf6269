package inputs

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
)

// maxFruitless is the number of consecutive fetches that may find no source among machines that
// appear to be online, before the holder fails.
const maxFruitless = 3

// errSourcesOffline makes a wanted tree wait until one of its holders returns.
var errSourcesOffline = errors.New("all machines that have the tree are offline")

// fetcher gets the trees that the state wants on this machine.
type fetcher struct {
	*machine
	originals *Originals
	slots     chan struct{}

	mu        sync.Mutex
	fruitless map[trees.ID]int // the consecutive fetches that no online source could serve
	// localizing holds the progress of the copies from file servers.
	localizing map[trees.ID]treesync.Progress
}

// obtain gets a wanted tree, and reports that it is complete or has failed. If it returns an error,
// the tree is still wanted.
func (f *fetcher) obtain(ctx context.Context, id trees.ID, t *fsm.Tree) error {
	if info, _ := f.cache.Info(id); info.Copy {
		return f.announce(ctx, id)
	}
	if f.originals.adopt(ctx, id, t) {
		return f.announce(ctx, id)
	}
	began := time.Now()
	err := f.fetch(ctx, id)
	if err == nil {
		p, _ := f.sync.Progress(id)
		f.opts.Logger.InfoContext(ctx, "copied a tree", "tree", t.ID, "received", p.Received, "bytes", t.Bytes, "took", time.Since(began).Round(time.Millisecond))
		return f.announce(ctx, id)
	}
	if ctx.Err() != nil || errors.Is(err, errSourcesOffline) || f.sourcesSufferOutage(ctx, id) {
		return err
	}
	_, faulty := errors.AsType[*treesync.SourceError](err)
	if errors.Is(err, treesync.ErrNoSource) && !faulty && len(f.otherSources(id)) > 0 && !f.exhausted(id) {
		return err
	}
	f.opts.Logger.WarnContext(ctx, "could not copy a tree", "tree", id, "owner", t.Owner, "kind", t.Kind, "error", err)
	if errors.Is(err, trees.ErrNoSpace) { // a partial copy would only add to the shortage
		if err := f.cache.RemoveCopy(id); err != nil {
			f.opts.Logger.WarnContext(ctx, "could not delete a partial copy", "tree", id, "error", err)
		}
	}
	return f.report(ctx, &fsm.FailTree{Tree: t.ID, Node: f.self, Reason: f.fetchFailure(t, err)})
}

// sourcesSufferOutage reports whether another machine cannot serve a tree only because a file
// server does not respond.
func (f *fetcher) sourcesSufferOutage(ctx context.Context, id trees.ID) bool {
	var nodes []string
	for _, h := range f.otherSources(id) {
		if h.Original {
			nodes = append(nodes, h.Node)
		}
	}
	silent := f.originals.outages.silentOp().callAll(ctx, f.machine, nodes, forwardTime, id.String())
	return slices.Contains(slices.Collect(maps.Values(silent)), true)
}

// exhausted reports whether a tree's fetches have failed too often, although a source is online.
func (f *fetcher) exhausted(id trees.ID) bool {
	if !f.anyOnline(f.otherSources(id)) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fruitless[id]++
	return f.fruitless[id] >= maxFruitless
}

// reset forgets a tree's failed fetches.
func (f *fetcher) reset(id trees.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.fruitless, id)
}

// fetch copies a tree from other machines.
func (f *fetcher) fetch(ctx context.Context, id trees.ID) error {
	if sources := f.otherSources(id); len(sources) > 0 && !f.anyOnline(sources) {
		return errSourcesOffline
	}
	if info, _ := f.cache.Info(id); info.Original != "" { // it has just failed to be adopted
		if err := f.cache.Remove(id); err != nil {
			return err
		}
	}
	release, err := chans.Acquire(ctx, f.slots)
	if err != nil {
		return err
	}
	defer release()
	// treesync has its own timeouts, but may block on a local original that supplies unchanged
	// files.
	return f.watch.run(ctx, id.String(), math.MaxInt64, func(ctx context.Context, _ func()) error { return f.sync.Fetch(ctx, f.request(id)) })
}
