package inputs

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// renewTime is how long a view stays ready while it is prepared again. That takes longer only if
// the original has changed.
const renewTime = time.Second

// Views prepares the views of large datasets that runs need. The planner assigns a run only where
// its views are ready, so no GPU waits for a check or a patch.
type Views struct {
	*machine
	// Prepare builds the view for a user, who may be nil. It must be set before Service.Run.
	Prepare func(ctx context.Context, user *account.Account, lease *trees.Lease) error
	ended   signal

	mu  sync.Mutex
	all map[viewer]*preparation
}

type viewer struct{ user, tree string }

// demand is why a view is needed. A change of it calls for a new preparation.
type demand struct {
	batch    uint64 // the newest
	original bool
}

type preparation struct {
	demand
	cancel     context.CancelFunc // nil unless it is in progress
	began, due time.Time
	ready      bool // one has ended, even if it failed: the start then reports the error
}

// addTo adds the views that are ready to the value of sched.InputStatus.Directories.
func (w *Views) addTo(keys map[string]bool) map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for who, p := range w.all {
		if p.ready && (p.cancel == nil || time.Since(p.began) < renewTime) {
			if keys == nil {
				keys = map[string]bool{}
			}
			keys[sched.ViewKey(who.user, who.tree)] = true
		}
	}
	return keys
}

// follow keeps the views in line with the queue, until ctx is done.
func (w *Views) follow(ctx context.Context) error {
	for !w.opts.NoExec {
		began := time.Now()
		changed := w.opts.Member.State().Changed()
		var due <-chan time.Time
		if next := w.refresh(w.needed(w.view())); !next.IsZero() {
			due = time.After(time.Until(next))
		}
		// Examining a long queue must take only a small part of a core.
		if backoff.Sleep(ctx, min(max(20*time.Since(began), 5*time.Millisecond), time.Second)) != nil {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-w.ended:
		case <-due:
		}
	}
	return nil
}

// needed returns the views for which the planner may wait on this machine.
func (w *Views) needed(v fsm.View) map[viewer]demand {
	isOriginal := map[string]bool{} // by tree
	for t, h := range v.TreesOn(w.self) {
		if h.State == fsm.HolderComplete && sched.NeedsPreparing(t) && (v.TreeUsers(t.ID) > 0 || t.IsDirectory()) {
			isOriginal[t.ID] = h.Original
		}
	}
	if len(isOriginal) == 0 {
		return nil
	}
	needed := map[viewer]demand{}
	seen := map[uint64]bool{}
	// A run that returns to the queue must not lose its turn to the wait for a report.
	for _, status := range []fsm.Status{fsm.Pending, fsm.Running} {
		for e := range v.ByStatus(status) {
			isTypical := e.Data == nil && e.Copies == nil
			if isTypical && seen[e.Batch] {
				continue
			}
			seen[e.Batch] = seen[e.Batch] || isTypical
			s := v.Spec(e)
			for _, in := range v.WithScan(e, s) {
				isUnused := in.IsCopy() && v.InPlaceOn(s) == w.self
				if original, held := isOriginal[in.Tree]; held && !isUnused {
					who := viewer{v.Batch(e.Batch).User, in.Tree}
					needed[who] = demand{max(needed[who].batch, e.Batch), original}
				}
			}
		}
	}
	return needed
}

// refresh prepares the needed views that are new or due, and forgets the others. It returns when
// the next one is due.
func (w *Views) refresh(needed map[viewer]demand) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	for who, p := range w.all {
		if _, ok := needed[who]; !ok {
			if p.cancel != nil {
				p.cancel()
			}
			delete(w.all, who)
			w.news.announce() // the next submission must not rely on it
		}
	}
	var next earliest
	for who, d := range needed {
		p := w.all[who]
		if p == nil {
			p = &preparation{}
			w.all[who] = p
		}
		switch {
		case p.cancel != nil:
		case p.demand == d && time.Now().Before(p.due):
			next.add(p.due)
		default:
			p.demand = d
			p.began = time.Now()
			p.cancel = w.background.start(func(ctx context.Context) { w.finish(ctx, p, w.prepare(ctx, who)) })
		}
	}
	return next.Time
}

func (w *Views) prepare(ctx context.Context, who viewer) error {
	user, err := w.accountOf(ctx, who.user)
	if err != nil || (user != nil && user.UID == account.Nobody) { // her first run gives her an ID
		return err
	}
	id, err := trees.ParseID(who.tree)
	if err != nil {
		return err
	}
	lease, err := w.cache.Use(id)
	if err != nil {
		return err
	}
	defer lease.Release()
	return w.Prepare(ctx, user, lease)
}

func (w *Views) finish(ctx context.Context, p *preparation, err error) {
	if err != nil {
		w.opts.Logger.DebugContext(ctx, "could not prepare the view of a dataset", "error", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	p.cancel = nil
	p.ready = true
	p.due = time.Now().Add(lookAgain(time.Since(p.began), true, false))
	w.news.announce()
	w.ended.send()
}
