package inputs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/archive/treesync"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// loop compares the state with the disk, and runs at most one action for each tree.
type loop struct {
	*machine
	originals   *Originals
	fetcher     *fetcher
	space       *Space
	directories *directories

	mu      sync.Mutex
	records map[trees.ID]*record
}

// record is what the loop remembers about a tree beyond the state and the disk.
type record struct {
	// doing is the action in progress. A tree has at most one at a time, and cancel stops it.
	doing  action
	cancel context.CancelFunc
	// failures counts the consecutive actions that returned an error; the next waits until retryAt.
	failures int
	retryAt  time.Time
	// neededAt is when the newest submission that needs the tree was seen, or zero if none does.
	neededAt time.Time
	nextLook time.Time // at the original
	// aloneSince is when this machine first saw that the tree needs a backup, or zero.
	aloneSince         time.Time
	inherited, damaged bool // as in facts
}

// recordOf returns a tree's record. The caller must hold l.mu.
func (l *loop) recordOf(id trees.ID) *record {
	r := l.records[id]
	if r == nil {
		r = &record{}
		l.records[id] = r
	}
	return r
}

// needs is what the experiments that have not ended refer to.
type needs struct {
	// trees holds the newest batch that refers to each tree.
	trees       map[string]uint64
	directories map[sched.Directory]uint64
}

func needsOf(v fsm.View) needs {
	n := needs{trees: map[string]uint64{}, directories: map[sched.Directory]uint64{}}
	for b := range v.BatchesWithInputs() {
		for _, in := range slices.Concat(b.Spec.Inputs, b.Scan.Inputs) {
			n.trees[in.Tree] = b.ID
		}
		for _, dir := range b.Spec.LocalData {
			n.directories[sched.Directory{User: b.User, Path: dir}] = b.ID
		}
	}
	return n
}

// follow runs a pass whenever the trees, the needs or the disk may have changed. Without any trees,
// it costs two comparisons for each change of the state.
func (l *loop) follow(ctx context.Context) error {
	var seen fsm.View
	var needed needs
	timer := time.NewTimer(0)
	defer timer.Stop()
	for woken := true; ; {
		began := time.Now()
		changed := l.opts.Member.State().Changed()
		freshness, refreshed := l.opts.Member.Freshness()
		// A replica that is catching up lacks trees, whose copies must not be deleted.
		if v := l.view(); freshness == cluster.Fresh && v.Node(l.self) != nil {
			now := needsOf(v)
			if woken || !v.SameTrees(seen) || !maps.Equal(now.trees, needed.trees) || !maps.Equal(now.directories, needed.directories) {
				var next earliest
				l.pass(v, now, needed, &next)
				if !l.opts.NoExec {
					l.directories.refresh(now.directories, &next)
				}
				timer.Stop()
				if !next.IsZero() {
					timer.Reset(time.Until(next.Time))
				}
				if len(l.cache.List()) > 0 || l.space.measured().used > 0 {
					l.space.stale.send()
				}
			}
			seen = v
			needed = now
			woken = false
		}
		// A busy cluster changes its state hundreds of times per second.
		if err := backoff.Sleep(ctx, min(max(20*time.Since(began), 5*time.Millisecond), time.Second)); err != nil {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-refreshed:
		case <-l.wakeup:
			woken = true
		case <-timer.C:
			woken = true
		}
	}
}

// earliest accumulates the time of the next pass.
type earliest struct{ time.Time }

func (e *earliest) add(t time.Time) {
	if e.IsZero() || t.Before(e.Time) {
		e.Time = t
	}
}

// pass starts the next action for every tree that has none in progress.
func (l *loop) pass(v fsm.View, now, before needs, next *earliest) {
	ids := map[trees.ID]bool{}
	for _, info := range l.cache.List() {
		ids[info.ID] = true
	}
	for t := range v.Trees() {
		if id, err := trees.ParseID(t.ID); err == nil {
			ids[id] = true
		}
	}
	l.originals.keepOnly(ids)
	candidates := sync.OnceValue(func() []string { return l.candidates(v) })
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.records, func(id trees.ID, r *record) bool { return !ids[id] && r.doing == idle })
	for id := range ids {
		r := l.recordOf(id)
		batch := now.trees[id.String()]
		if (batch == 0 && v.TreeUsers(id.String()) == 0) || l.opts.NoExec {
			r.neededAt = time.Time{}
		} else if batch > before.trees[id.String()] || r.neededAt.IsZero() {
			r.neededAt = time.Now()
		}
		f := l.factsOf(v, id, r)
		if r.doing != idle {
			isGone := f.tree == nil && r.doing != forget
			isUnwanted := r.doing == obtain && (f.here == nil || f.here.State != fsm.HolderWanted)
			if isGone || isUnwanted {
				r.cancel()
			}
			continue
		}
		act := f.decide()
		if act == idle && f.tree != nil {
			act = l.whenIdle(v, f, r, candidates, next)
		}
		switch {
		case act == idle:
			r.failures = 0
		case time.Now().Before(r.retryAt):
			next.add(r.retryAt)
		default:
			r.cancel = l.background.start(func(ctx context.Context) { l.finish(ctx, id, act, l.perform(ctx, id, act)) })
			if r.cancel != nil {
				r.doing = act
			}
		}
	}
}

// factsOf gathers the facts about a tree and updates its record. The caller must hold l.mu.
func (l *loop) factsOf(v fsm.View, id trees.ID, r *record) facts {
	_, _, epoch := v.Cluster()
	f := facts{tree: v.Tree(id.String()), needed: !r.neededAt.IsZero(), restored: epoch > 1}
	f.here = f.tree.Holder(l.self)
	f.disk, f.known = l.cache.Info(id)
	f.source = f.disk.Copy && l.sourceOf(v, id.String()) != nil
	lost := f.here != nil && f.here.State == fsm.HolderFailed && f.here.Original
	r.inherited = r.inherited && f.here == nil && f.disk.Copy
	r.damaged = r.damaged && f.disk.Copy
	f.inherited = r.inherited
	f.damaged = r.damaged
	r.nextLook = l.originals.nextLook(id, r.neededAt, lost)
	f.due = !time.Now().Before(r.nextLook)
	return f
}

// whenIdle schedules the next pass for a tree that needs no action now, or returns backUp.
func (l *loop) whenIdle(v fsm.View, f facts, r *record, candidates func() []string, next *earliest) action {
	f.due = true
	if f.decide() != idle {
		next.add(r.nextLook)
	}
	if f.here != nil || !needsBackup(v, f.tree, "") {
		r.aloneSince = time.Time{}
		next.add(time.Now().Add(measureEvery)) // no pass follows the loss of a machine or a user
		return idle
	}
	r.aloneSince = cmp.Or(r.aloneSince, l.opts.Member.Now())
	turn, candidate := backUpDelay(f.tree, l.self, candidates())
	switch wait := r.aloneSince.Add(turn).Sub(l.opts.Member.Now()); {
	case !candidate:
	case wait > 0:
		next.add(time.Now().Add(wait))
	case l.space.spare() >= int64(f.tree.Occupied()):
		return backUp
	default:
		next.add(time.Now().Add(measureEvery))
	}
	return idle
}

// candidates returns the machines that may hold a tree's second copy.
func (l *loop) candidates(v fsm.View) (nodes []string) {
	for id := range l.Online() {
		if n := v.Node(id); n != nil && !n.NoExec {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// finish records the result of an action.
func (l *loop) finish(ctx context.Context, id trees.ID, act action, err error) {
	defer l.wakeup.send()
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.recordOf(id)
	r.doing = idle
	r.cancel = nil
	if err == nil || ctx.Err() != nil {
		r.failures = 0
		l.fetcher.reset(id)
		return
	}
	r.failures++
	if r.failures == 1 {
		l.opts.Logger.InfoContext(ctx, "a step failed and will be retried", "tree", id, "step", act, "error", err)
	}
	r.retryAt = time.Now().Add(min(250*time.Millisecond<<min(r.failures, 8), 15*time.Second))
}

// perform carries out an action.
func (l *loop) perform(ctx context.Context, id trees.ID, act action) error {
	t := l.view().Tree(id.String())
	switch {
	case act == forget || act == discard || act == lose || act == announce:
		return l.settle(ctx, id)
	case t == nil:
		return nil
	case act == obtain:
		return l.fetcher.obtain(ctx, id, t)
	case act == localize:
		return l.fetcher.localize(ctx, id, t)
	case act == backUp:
		// As a request, so that the planner does not call it off.
		return l.report(ctx, &fsm.WantTree{Tree: t.ID, Nodes: []string{l.self}, Requested: true, Admin: true})
	case act == verify:
		select {
		case <-l.originals.startCheck(id, false).done:
		case <-ctx.Done():
		}
	case l.originals.adopt(ctx, id, t):
		_, err := l.persist(ctx, l.self, l.completion(id))
		return err
	}
	return nil
}

// settle resolves a difference between the disk and the state. It first excludes the two harmless
// causes: a scan that has yet to commit, and a replica that lags.
func (l *loop) settle(ctx context.Context, id trees.ID) error {
	info, known := l.cache.Info(id)
	if t := l.view().Tree(id.String()); !known && t != nil {
		info.Header = headerOf(t)
	}
	unlock, err := l.lineages.lock(ctx, lineageOf(info.Header))
	if err != nil {
		return err
	}
	defer unlock()
	if err := l.opts.Member.Barrier(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	f := l.factsOf(l.view(), id, l.recordOf(id))
	l.mu.Unlock()
	switch f.decide() {
	case forget:
		l.opts.Logger.InfoContext(ctx, "deleting a tree that the cluster no longer lists", "tree", id, "copy", f.disk.Copy)
		return l.cache.Remove(id)
	case discard:
		return l.cache.RemoveCopy(id)
	case announce:
		return l.announce(ctx, id)
	case lose:
		return l.lose(ctx, id, f)
	}
	return nil
}

// headerOf returns the header of a tree's manifest, except for an environment's file selection.
func headerOf(t *fsm.Tree) trees.Header {
	return trees.Header{Owner: t.Owner, Kind: trees.Kind(t.Kind), Lineage: t.Lineage}
}

// lose handles a tree that the state lists as complete here, but that is missing or damaged.
func (l *loop) lose(ctx context.Context, id trees.ID, f facts) error {
	// After the cache was wiped, the user's directory may well be intact.
	if f.here.Original && !f.known && l.originals.adopt(ctx, id, f.tree) {
		return nil
	}
	if f.here.Original {
		return l.originals.withdraw(ctx, id, trees.ErrChanged)
	}
	return l.originals.withdraw(ctx, id, trees.ErrDamaged)
}

// claim keeps the loop from acting on a tree until release is called. It returns nil if the loop is
// acting on it now.
func (l *loop) claim(ctx context.Context, id trees.ID) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.recordOf(id)
	if r.doing != idle {
		return nil
	}
	r.doing = evicting
	r.cancel = func() {}
	return func() { l.finish(ctx, id, evicting, nil) }
}

// incoming returns the trees that are being obtained.
func (l *loop) incoming() (ids []trees.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, r := range l.records {
		if r.doing == obtain || r.doing == localize {
			ids = append(ids, id)
		}
	}
	return ids
}

// suspect handles a fault that this machine has found while it served a tree.
func (l *loop) suspect(id trees.ID, fault *treesync.SourceError) {
	switch info, _ := l.cache.Info(id); {
	case info.Copy && errors.Is(fault, trees.ErrDamaged):
		l.mu.Lock()
		defer l.mu.Unlock()
		l.recordOf(id).damaged = true
		l.wakeup.send()
	case !info.Copy && info.Original != "":
		l.originals.suspect(id, fault)
	}
}
