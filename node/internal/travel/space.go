package travel

import (
	"cmp"
	"context"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// measureEvery is how often an idle node measures its cache.
	measureEvery = time.Minute
	// budgetEvery is how often it checks whether the cache must yield space.
	budgetEvery = 2 * time.Second
)

// evicting marks a tree whose copy is being evicted. The loop does not decide it.
const evicting action = "evict"

// space applies the node's disk budget to the cache. Sizes are in bytes.
type space struct {
	budget   *diskbudget.Budget
	limit    int64
	incoming *diskbudget.Demand
	stale    signal
	last     atomic.Pointer[measurement]

	mu sync.Mutex // serializes decisions about room
}

// measurement is the state of the cache at one time.
type measurement struct {
	// used counts incoming copies with their final size, of which pending has yet to arrive.
	used, pending int64
	environments  int64 // the part of used
	room          int64 // by the budget, once pending has arrived
	evictable     int64
}

func (p *space) init(o Options) {
	p.budget, p.stale = o.Budget.For(filepath.Join(o.DataDir, trees.DirName)), newSignal()
	p.limit, p.incoming = cmp.Or(o.Size, math.MaxInt64/2), p.budget.Demand(diskbudget.Input)
}

// available returns how much more the cache could take if it evicted some bytes, and copies of run
// files yielded others.
func (p *space) available(m measurement, evicted, yielded int64) int64 {
	return min(p.limit-m.used, m.room+yielded) + evicted
}

// yieldable returns the space that copies of run files could give back.
func (p *space) yieldable() int64 { return p.budget.Offered(diskbudget.Spare, diskbudget.Copy) }

func (p *space) measured() measurement { return *cmp.Or(p.last.Load(), &measurement{}) }

// spare returns the room for copies that no run waits for. It leaves a tenth of a limited cache, so
// that they are not evicted and fetched in turns.
func (p *space) spare() int64 {
	m := p.measured()
	return min(p.limit-p.limit/10-m.used, m.room+p.budget.Offered(diskbudget.Spare))
}

// Used returns the space that the copies of datasets and of environments take, and whether that is
// on the disk of budget.
func (s *Service) Used(budget *diskbudget.Budget) (datasets, environments int64, sameDisk bool) {
	m := s.space.measured()
	return max(0, m.used-m.pending-m.environments), m.environments, s.space.budget == budget
}

// tend keeps the measurement current, and evicts copies when the cache exceeds its budget.
func (s *Service) tend(ctx context.Context) error {
	for {
		began := time.Now()
		if err := s.shrink(ctx); err != nil && ctx.Err() == nil {
			s.o.Logger.WarnContext(ctx, "could not measure the cache", "error", err)
		}
		room := s.space.budget.Room(diskbudget.Cache)
		if err := backoff.Sleep(ctx, min(max(20*time.Since(began), 100*time.Millisecond), measureEvery)); err != nil {
			return ctx.Err()
		}
		for due := false; !due; {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-s.space.stale:
				due = true
			case <-time.After(budgetEvery):
				now := s.space.budget.Room(diskbudget.Cache)
				due = time.Since(began) > measureEvery || now != room && min(now, room) < 0
			}
		}
	}
}

// shrink evicts idle copies. The second copy of a tree without an original goes only when copies of
// run files must yield too.
func (s *Service) shrink(ctx context.Context) error {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	budget := s.space.budget
	for tried := map[trees.ID]bool{}; ; {
		m, victims, err := s.measure(ctx, trees.ID{})
		if err != nil || m.used <= s.space.limit && budget.Room(diskbudget.Cache) >= 0 {
			return err
		}
		if m.used <= s.space.limit && budget.Room(diskbudget.Copy) >= 0 {
			victims = slices.DeleteFunc(victims, s.isBackup)
		}
		if !s.evictOne(ctx, victims, tried) {
			budget.Offer(diskbudget.Cache, 0)
			return nil
		}
	}
}

// makeRoom implements trees.Config.MakeRoom. Spare copies of run files yield first, then idle trees,
// and then second copies. Nothing yields for a copy that would not fit anyway.
func (s *Service) makeRoom(ctx context.Context, tree trees.Summary, need int64) error {
	p := &s.space
	p.mu.Lock()
	defer p.mu.Unlock()
	for tried, claimed := map[trees.ID]bool{tree.ID: true}, false; ; {
		m, victims, err := s.measure(ctx, tree.ID)
		if err != nil {
			return err
		}
		lack, withinLimit := need-p.available(m, 0, 0), need <= p.limit-m.used
		spare := p.budget.Offered(diskbudget.Spare)
		switch {
		case need > p.available(m, m.evictable, p.yieldable()):
		case lack > 0 && withinLimit && spare > 0 && !claimed:
			claimed = true
			p.budget.Claim(ctx, diskbudget.Input, m.pending+m.room+min(lack, spare))
			continue
		case lack > 0 && s.evictOne(ctx, victims, tried):
			continue
		case lack <= 0, withinLimit && p.budget.Claim(ctx, diskbudget.Input, m.pending+need) == 0:
			p.incoming.Set(m.pending + need)
			return nil
		}
		refusal := message.Err("cache.disk_full", "node", s.name(), "needed", size(need), "missing", size(lack))
		if p.limit-m.used < m.room {
			refusal = message.Err("cache.limit_reached", "node", s.name(), "needed", size(need), "limit", size(p.limit))
		}
		return refusal.Because(trees.ErrNoSpace)
	}
}

// measure measures the cache, and returns the copies that may be evicted in the order of eviction.
// The tree that is asking for room, if any, has none yet.
func (s *Service) measure(ctx context.Context, asking trees.ID) (m measurement, victims []trees.ID, err error) {
	usage, err := s.cache.Usage(ctx)
	if err != nil {
		return m, nil, err
	}
	for id, u := range usage.Trees {
		if p, active := s.sync.Progress(id); active && id != asking {
			m.pending += min(p.Total-p.Done, u.Exclusive)
		} else if info, _ := s.cache.Info(id); info.Kind == trees.Environment {
			m.environments += u.Share
		}
	}
	m.used, m.room, victims = usage.Total, s.space.budget.Room(diskbudget.Input)-m.pending, s.victims()
	var idle int64
	for _, id := range victims {
		if m.evictable += usage.Trees[id].Share; !s.isBackup(id) {
			idle += usage.Trees[id].Share
		}
	}
	s.space.budget.Offer(diskbudget.Cache, idle)
	s.space.incoming.Set(m.pending)
	s.space.last.Store(&m)
	return m, victims, nil
}

// isBackup reports whether a tree would need another copy if this machine evicted its own.
func (s *Service) isBackup(id trees.ID) bool {
	v := s.view()
	t := v.Tree(id.String())
	return t != nil && needsBackup(v, t, s.self)
}

// victims returns abandoned partial copies, then the evictable copies, least recently used first,
// and then the backups among them.
func (s *Service) victims() []trees.ID {
	v := s.view()
	online := sync.OnceValue(s.Online)
	awaited := sync.OnceValue(func() map[string]bool { return awaitedOn(v, s.self) })
	var partial, whole, backups []trees.ID
	for _, info := range s.cache.List() {
		t := v.Tree(info.ID.String())
		h := t.Holder(s.self)
		switch {
		case h == nil || info.InUse: // the loop deletes it, or a scan is about to register it
		case h.State == fsm.HolderFailed && info.Partial:
			partial = append(partial, info.ID)
		case h.State != fsm.HolderComplete || !info.Copy || !v.Unevictable(t.ID, s.self).IsZero():
		case v.TreeUsers(t.ID) > 0 && awaited()[t.ID]:
		case !hasStandIn(t, s.self, online()):
		case needsBackup(v, t, s.self):
			backups = append(backups, info.ID)
		default:
			whole = append(whole, info.ID)
		}
	}
	return slices.Concat(partial, whole, backups)
}

// hasStandIn reports whether a tree stays available without self's copy. The state knows whether a
// last copy is still needed, but not which machines are reachable.
func hasStandIn(t *fsm.Tree, self string, online map[string]bool) bool {
	others := slices.DeleteFunc(t.Sources(), func(h fsm.Holder) bool {
		return h.Node == self || h.Original && t.Kind == fsm.TreeEnvironment
	})
	return len(others) == 0 || slices.ContainsFunc(others, func(h fsm.Holder) bool { return online[h.Node] })
}

// awaitedOn returns the trees of the pending experiments that may start on a machine without
// another transfer being ordered. Protecting more would let runs that wait for different trees
// block each other.
func awaitedOn(v fsm.View, node string) map[string]bool {
	awaited, seen := map[string]bool{}, map[uint64]bool{}
	n := v.Node(node)
	if n == nil || n.NoExec {
		return awaited
	}
	for e := range v.ByStatus(fsm.Pending) {
		if seen[e.Batch] {
			continue
		}
		seen[e.Batch] = true
		spec := v.Spec(e)
		absent := func(in fsm.Input) bool {
			h := v.Tree(in.Tree).Holder(node)
			return !in.Optional && (h == nil || h.State == fsm.HolderFailed)
		}
		if len(spec.Inputs) == 0 || !admits(v, n, spec) || slices.ContainsFunc(spec.Inputs, absent) {
			continue
		}
		for _, in := range spec.Inputs {
			awaited[in.Tree] = true
		}
	}
	return awaited
}

// admits reports whether a spec's machine name and labels allow a machine.
func admits(v fsm.View, n *fsm.Node, spec *fsm.Spec) bool {
	if spec.Device.Node != "" && v.FindNode(spec.Device.Node) != n {
		return false
	}
	for key, want := range spec.Where {
		if key != fsm.WhereGPU && n.Labels[key] != want {
			return false
		}
	}
	return true
}

// evictOne evicts the first victim that has not been tried and can be evicted.
func (s *Service) evictOne(ctx context.Context, victims []trees.ID, tried map[trees.ID]bool) bool {
	for _, id := range victims {
		if tried[id] {
			continue
		}
		tried[id] = true
		if !s.claim(id) {
			continue
		}
		var err error
		if info, _ := s.cache.Info(id); info.Copy {
			err = s.evict(ctx, id)
		} else { // a failed holder keeps its reason
			err = s.cache.RemoveCopy(id)
		}
		s.finish(ctx, id, evicting, nil)
		if err == nil {
			s.o.Logger.InfoContext(ctx, "evicted a copy to make room", "tree", id)
			return true
		}
		if !errors.Is(err, errRefused) && !errors.Is(err, errUnverified) && !errors.Is(err, trees.ErrInUse) {
			s.o.Logger.InfoContext(ctx, "could not evict a copy", "tree", id, "error", err)
			return false
		}
	}
	return false
}

// claim keeps the loop from acting on a tree until finish is called, unless it already does.
func (s *Service) claim(id trees.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.recordOf(id)
	if r.doing != idle {
		return false
	}
	r.doing, r.cancel = evicting, func() {}
	return true
}

// evict deletes a copy once the state has agreed.
func (s *Service) evict(ctx context.Context, id trees.ID) error {
	if err := s.confirmOriginal(ctx, id); err != nil {
		return err
	}
	if err := s.drop(ctx, id); err != nil {
		return err
	}
	return s.cache.RemoveCopy(id)
}

// drop removes this machine from a tree's holders, which the state refuses for a copy that must stay.
func (s *Service) drop(ctx context.Context, id trees.ID) error {
	return s.report(ctx, &fsm.DropTree{Tree: id.String(), Node: s.self, Reason: fsm.DropEvicted})
}
