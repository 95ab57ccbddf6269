package travel

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// record is what the service remembers about a tree beyond the state and the disk. Service.mu
// guards it.
type record struct {
	// doing is the action in progress. A tree has at most one at a time, and cancel stops it.
	doing  action
	cancel context.CancelFunc
	// failures counts the consecutive actions that returned an error; the next waits until retryAt.
	failures int
	retryAt  time.Time
	// fruitless counts the fetches that no online source could serve.
	fruitless int
	// lookedAt is the end of the last check of, or search for, an original, and took its duration.
	lookedAt time.Time
	took     time.Duration
	// needed is as in facts; newlyNeeded is set from its start until the next look.
	needed, newlyNeeded bool
	// lost is set while the state lists this machine's original as failed.
	lost bool
	// aloneSince is when this machine first saw that the tree needs a backup, or zero.
	aloneSince         time.Time
	inherited, damaged bool   // as in facts
	check              *check // the latest one
	suspected          bool   // a fault that a transfer found is being handled
}

// recordOf returns a tree's record. The caller must hold s.mu.
func (s *Service) recordOf(id trees.ID) *record {
	r := s.records[id]
	if r == nil {
		r = &record{}
		s.records[id] = r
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
		for _, in := range b.Spec.Inputs {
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
func (s *Service) follow(ctx context.Context) error {
	var seen fsm.View
	var needed needs
	timer := time.NewTimer(0)
	defer timer.Stop()
	for woken := true; ; {
		began := time.Now()
		changed := s.o.Member.State().Changed()
		freshness, refreshed := s.o.Member.Freshness()
		// A replica that is catching up lacks trees, whose copies must not be deleted.
		if v := s.view(); freshness == cluster.Fresh && v.Node(s.self) != nil {
			now := needsOf(v)
			if woken || !v.SameTrees(seen) || !maps.Equal(now.trees, needed.trees) || !maps.Equal(now.directories, needed.directories) {
				var next earliest
				s.pass(v, now, needed, &next)
				if !s.o.NoExec {
					s.probeDirectories(now.directories, &next)
				}
				if timer.Stop(); !next.IsZero() {
					timer.Reset(time.Until(next.Time))
				}
				if len(s.cache.List()) > 0 || s.space.measured().used > 0 {
					s.space.stale.send()
				}
			}
			seen, needed, woken = v, now, false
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
		case <-s.wakeup:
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
func (s *Service) pass(v fsm.View, now, before needs, next *earliest) {
	ids := map[trees.ID]bool{}
	for _, info := range s.cache.List() {
		ids[info.ID] = true
	}
	for t := range v.Trees() {
		if id, err := trees.ParseID(t.ID); err == nil {
			ids[id] = true
		}
	}
	candidates := sync.OnceValue(func() []string { return s.candidates(v) })
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.records, func(id trees.ID, r *record) bool { return !ids[id] && r.doing == idle })
	for id := range ids {
		r, batch := s.recordOf(id), now.trees[id.String()]
		r.needed = batch != 0 && !s.o.NoExec
		r.newlyNeeded = r.needed && (r.newlyNeeded || batch > before.trees[id.String()])
		f := s.factsOf(v, id, r)
		if r.doing != idle {
			if f.tree == nil && r.doing != forget || r.doing == obtain && (f.here == nil || f.here.State != fsm.HolderWanted) {
				r.cancel()
			}
			continue
		}
		act := f.decide()
		if act == idle && f.tree != nil {
			act = s.whenIdle(v, f, r, candidates, next)
		}
		switch {
		case act == idle:
			r.failures = 0
		case time.Now().Before(r.retryAt):
			next.add(r.retryAt)
		default:
			if r.cancel = s.background.start(func(ctx context.Context) { s.finish(ctx, id, act, s.perform(ctx, id, act)) }); r.cancel != nil {
				r.doing = act
			}
		}
	}
}

// factsOf gathers the facts about a tree and updates its record. The caller must hold s.mu.
func (s *Service) factsOf(v fsm.View, id trees.ID, r *record) facts {
	_, _, epoch := v.Cluster()
	f := facts{tree: v.Tree(id.String()), needed: r.needed, restored: epoch > 1}
	f.here = f.tree.Holder(s.self)
	f.disk, f.known = s.cache.Info(id)
	r.lost = f.here != nil && f.here.State == fsm.HolderFailed && f.here.Original
	r.inherited, r.damaged = r.inherited && f.here == nil && f.disk.Copy, r.damaged && f.disk.Copy
	f.inherited, f.damaged = r.inherited, r.damaged
	f.due = !time.Now().Before(r.nextLook())
	return f
}

func (r *record) nextLook() time.Time {
	return r.lookedAt.Add(lookAgain(r.took, r.needed || r.lost, r.newlyNeeded))
}

// looked records the end of a look at a tree's original that started at began.
func (s *Service) looked(id trees.ID, began time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	r.lookedAt, r.took, r.newlyNeeded = time.Now(), min(time.Since(began), time.Minute), false
}

// whenIdle schedules the next pass for a tree that needs no action now, or returns backUp.
func (s *Service) whenIdle(v fsm.View, f facts, r *record, candidates func() []string, next *earliest) action {
	if f.due = true; f.decide() != idle {
		next.add(r.nextLook())
	}
	if f.here != nil || !needsBackup(v, f.tree, "") {
		r.aloneSince = time.Time{}
		next.add(time.Now().Add(measureEvery)) // no pass follows the loss of a machine or a user
		return idle
	}
	r.aloneSince = cmp.Or(r.aloneSince, s.o.Member.Now())
	turn, candidate := backUpDelay(f.tree, s.self, candidates())
	switch wait := r.aloneSince.Add(turn).Sub(s.o.Member.Now()); {
	case !candidate:
	case wait > 0:
		next.add(time.Now().Add(wait))
	case s.space.spare() >= int64(f.tree.Occupied()):
		return backUp
	default:
		next.add(time.Now().Add(measureEvery))
	}
	return idle
}

// candidates returns the machines that may hold a tree's second copy.
func (s *Service) candidates(v fsm.View) (nodes []string) {
	for id := range s.Online() {
		if n := v.Node(id); n != nil && !n.NoExec {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// finish records the result of an action.
func (s *Service) finish(ctx context.Context, id trees.ID, act action, err error) {
	defer s.wakeup.send()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	r.doing, r.cancel = idle, nil
	if err == nil || ctx.Err() != nil {
		r.failures, r.fruitless = 0, 0
		return
	}
	if r.failures++; r.failures == 1 {
		s.o.Logger.InfoContext(ctx, "a step failed and will be retried", "tree", id, "step", act, "error", err)
	}
	r.retryAt = time.Now().Add(min(250*time.Millisecond<<min(r.failures, 8), 15*time.Second))
}

// perform carries out an action.
func (s *Service) perform(ctx context.Context, id trees.ID, act action) error {
	t := s.view().Tree(id.String())
	switch {
	case act == forget || act == discard || act == lose || act == announce:
		return s.settle(ctx, id)
	case t == nil:
		return nil
	case act == obtain:
		return s.obtain(ctx, id, t)
	case act == backUp:
		// As a request, so that the planner does not call it off.
		return s.report(ctx, &fsm.WantTree{Tree: t.ID, Nodes: []string{s.self}, Requested: true, Admin: true})
	case act == verify:
		select {
		case <-s.startCheck(id, false).done:
		case <-ctx.Done():
		}
	case s.adopt(ctx, id, t):
		_, err := s.persist(ctx, s.self, s.completion(id))
		return err
	}
	return nil
}

// settle resolves a difference between the disk and the state. It first excludes the two harmless
// causes: a scan that has yet to commit, and a replica that lags.
func (s *Service) settle(ctx context.Context, id trees.ID) error {
	info, known := s.cache.Info(id)
	if t := s.view().Tree(id.String()); !known && t != nil {
		info.Header = headerOf(t)
	}
	unlock, err := s.lineages.lock(ctx, lineageOf(info.Header))
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.o.Member.Barrier(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	f := s.factsOf(s.view(), id, s.recordOf(id))
	s.mu.Unlock()
	switch f.decide() {
	case forget:
		s.o.Logger.InfoContext(ctx, "deleting a tree that the cluster no longer lists", "tree", id, "copy", f.disk.Copy)
		return s.cache.Remove(id)
	case discard:
		return s.cache.RemoveCopy(id)
	case announce:
		return s.announce(ctx, id)
	case lose:
		return s.lose(ctx, id, f)
	}
	return nil
}

// headerOf returns the header of a tree's manifest, except for an environment's file selection.
func headerOf(t *fsm.Tree) trees.Header {
	return trees.Header{Owner: t.Owner, Kind: trees.Kind(t.Kind), Lineage: t.Lineage}
}
