package inputs

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/bytesize"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

const (
	// measureEvery is how often an idle node measures its cache.
	measureEvery = time.Minute
	// budgetEvery is how often it checks whether the cache must yield space.
	budgetEvery = 2 * time.Second
)

// evicting marks a tree whose copy is being evicted. The loop does not decide it.
const evicting action = "evict"

// Space applies the node's disk budget to the cache. Sizes are in bytes.
type Space struct {
	*machine
	originals *Originals
	claim     func(context.Context, trees.ID) (release func()) // see loop.claim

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

func newSpace(m *machine, originals *Originals, claim func(context.Context, trees.ID) func()) *Space {
	budget := m.opts.Budget.For(filepath.Join(m.opts.DataDir, trees.DirName))
	return &Space{
		machine: m, originals: originals, claim: claim, stale: newSignal(),
		budget: budget, limit: cmp.Or(m.opts.Size, math.MaxInt64/2), incoming: budget.Demand(diskbudget.Input),
	}
}

// available returns how much more the cache could take if it evicted some bytes, and copies of run
// files yielded others.
func (s *Space) available(m measurement, evicted, yielded int64) int64 {
	return min(s.limit-m.used, m.room+yielded) + evicted
}

// yieldable returns the space that copies of run files could give back.
func (s *Space) yieldable() int64 { return s.budget.Offered(diskbudget.Spare, diskbudget.Copy) }

func (s *Space) measured() measurement { return *cmp.Or(s.last.Load(), &measurement{}) }

// spare returns the room for copies that no run waits for. It leaves a tenth of a limited cache, so
// that they are not evicted and fetched in turns.
func (s *Space) spare() int64 {
	m := s.measured()
	return min(s.limit-s.limit/10-m.used, m.room+s.budget.Offered(diskbudget.Spare))
}

// Used returns the space that the copies of datasets and of environments take, and whether that is
// on the disk of budget.
func (s *Space) Used(budget *diskbudget.Budget) (datasets, environments int64, sameDisk bool) {
	m := s.measured()
	return max(0, m.used-m.pending-m.environments), m.environments, s.budget == budget
}

// tend keeps the measurement current, and evicts copies when the cache exceeds its budget.
func (s *Space) tend(ctx context.Context) error {
	for {
		began := time.Now()
		if err := s.shrink(ctx); err != nil && ctx.Err() == nil {
			s.opts.Logger.WarnContext(ctx, "could not measure the cache", "error", err)
		}
		room := s.budget.Room(diskbudget.Cache)
		if err := backoff.Sleep(ctx, min(max(20*time.Since(began), 100*time.Millisecond), measureEvery)); err != nil {
			return ctx.Err()
		}
		for due := false; !due; {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-s.stale:
				due = true
			case <-time.After(budgetEvery):
				now := s.budget.Room(diskbudget.Cache)
				due = time.Since(began) > measureEvery || (now != room && min(now, room) < 0)
			}
		}
	}
}

// shrink evicts idle copies. The second copy of a tree without an original goes only when copies of
// run files must yield too.
func (s *Space) shrink(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	budget := s.budget
	for tried := map[trees.ID]bool{}; ; {
		m, victims, err := s.measure(ctx, trees.ID{})
		// makeRoom has provided for incoming copies. Their progress lags behind the disk, so the
		// pieces that are being written would count twice.
		fits := func(u diskbudget.Use) bool { return m.used <= s.limit && budget.Room(u)+m.pending >= 0 }
		if err != nil || fits(diskbudget.Cache) {
			return err
		}
		if fits(diskbudget.Copy) {
			victims = slices.DeleteFunc(victims, s.isBackup)
		}
		if !s.evictOne(ctx, victims, tried) {
			budget.Offer(diskbudget.Cache, 0)
			return nil
		}
	}
}

// makeRoom implements trees.Config.MakeRoom. Spare copies of run files yield first, then idle
// trees, and then second copies. Nothing yields for a copy that would not fit anyway.
func (s *Space) makeRoom(ctx context.Context, tree trees.Summary, need int64) error {
	if err := s.checkInodes(tree, need); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for tried, claimed := map[trees.ID]bool{tree.ID: true}, false; ; {
		m, victims, err := s.measure(ctx, tree.ID)
		if err != nil {
			return err
		}
		lack := need - s.available(m, 0, 0)
		withinLimit := need <= s.limit-m.used
		spare := s.budget.Offered(diskbudget.Spare)
		switch {
		case need > s.available(m, m.evictable, s.yieldable()):
		case lack > 0 && withinLimit && spare > 0 && !claimed:
			claimed = true
			s.budget.Claim(ctx, diskbudget.Input, m.pending+m.room+min(lack, spare))
			continue
		case lack > 0 && s.evictOne(ctx, victims, tried):
			continue
		case lack <= 0, withinLimit && s.budget.Claim(ctx, diskbudget.Input, m.pending+need) == 0:
			s.incoming.Set(m.pending + need)
			return nil
		}
		refusal := message.Err("cache.disk_full", "node", s.name(), "needed", bytesize.Short(need), "missing", bytesize.Short(lack))
		if s.limit-m.used < m.room {
			refusal = message.Err("cache.limit_reached", "node", s.name(), "needed", bytesize.Short(need), "limit", bytesize.Short(s.limit))
		}
		return refusal.Because(trees.ErrNoSpace)
	}
}

// measure measures the cache, and returns the copies that may be evicted in the order of eviction.
// The tree that is asking for room, if any, has none yet.
func (s *Space) measure(ctx context.Context, asking trees.ID) (m measurement, victims []trees.ID, err error) {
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
	m.used = usage.Total
	m.room = s.budget.Room(diskbudget.Input) - m.pending
	victims = s.victims()
	var idle int64
	for _, id := range victims {
		m.evictable += usage.Trees[id].Share
		if !s.isBackup(id) {
			idle += usage.Trees[id].Share
		}
	}
	s.budget.Offer(diskbudget.Cache, idle)
	s.incoming.Set(m.pending)
	s.last.Store(&m)
	return m, victims, nil
}

// isBackup reports whether a tree would need another copy if this machine evicted its own.
func (s *Space) isBackup(id trees.ID) bool {
	v := s.view()
	t := v.Tree(id.String())
	return t != nil && needsBackup(v, t, s.self)
}

// victims returns abandoned partial copies, then the evictable copies, least recently used first,
// and then the backups among them.
func (s *Space) victims() []trees.ID {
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
		return h.Node == self || (h.Original && t.Kind == fsm.TreeEnvironment)
	})
	return len(others) == 0 || slices.ContainsFunc(others, func(h fsm.Holder) bool { return online[h.Node] })
}

// awaitedOn returns the trees of the pending experiments that may start on a machine without
// another transfer being ordered. Protecting more would let runs that wait for different trees
// block each other.
func awaitedOn(v fsm.View, node string) map[string]bool {
	awaited := map[string]bool{}
	seen := map[uint64]bool{}
	n := v.Node(node)
	if n == nil || n.NoExec {
		return awaited
	}
	for e := range v.ByStatus(fsm.Pending) {
		if seen[e.Batch] {
			continue
		}
		seen[e.Batch] = true
		spec := v.Spec(e).On(n)
		absent := func(in fsm.Input) bool {
			h := v.Tree(in.Tree).Holder(node)
			return h == nil || h.State == fsm.HolderFailed
		}
		inputs := v.WithScan(e, spec)
		if len(inputs) == 0 || !admits(v, n, spec) || slices.ContainsFunc(inputs, absent) {
			continue
		}
		for _, in := range inputs {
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
func (s *Space) evictOne(ctx context.Context, victims []trees.ID, tried map[trees.ID]bool) bool {
	for _, id := range victims {
		if tried[id] {
			continue
		}
		tried[id] = true
		release := s.claim(ctx, id)
		if release == nil {
			continue
		}
		var err error
		if info, _ := s.cache.Info(id); info.Copy {
			err = s.evict(ctx, id)
		} else { // a failed holder keeps its reason
			err = s.cache.RemoveCopy(id)
		}
		release()
		if err == nil {
			s.opts.Logger.InfoContext(ctx, "evicted a copy to make room", "tree", id)
			return true
		}
		if !errors.Is(err, errRefused) && !errors.Is(err, errUnverified) && !errors.Is(err, trees.ErrInUse) {
			s.opts.Logger.InfoContext(ctx, "could not evict a copy", "tree", id, "error", err)
			return false
		}
	}
	return false
}

// evict deletes a copy once the state has agreed.
func (s *Space) evict(ctx context.Context, id trees.ID) error {
	if err := s.originals.confirmOriginal(ctx, id); err != nil {
		return err
	}
	if err := s.drop(ctx, id); err != nil {
		return err
	}
	return s.cache.RemoveCopy(id)
}

// drop removes this machine from a tree's holders, which the state refuses for a copy that must
// stay.
func (s *Space) drop(ctx context.Context, id trees.ID) error {
	return s.report(ctx, &fsm.DropTree{Tree: id.String(), Node: s.self, Reason: fsm.DropEvicted})
}

// evictOnRequest drops this machine's holder. The loop then stops its transfer and deletes the
// copy, which may take longer than a request.
func (s *Space) evictOnRequest(ctx context.Context, tree string) (struct{}, error) {
	id, err := trees.ParseID(tree)
	if err == nil {
		// The state refuses once it knows that the original is lost. One that is offline or slow to
		// check does not overrule the user.
		limited, cancel := context.WithTimeout(ctx, verifyWait)
		defer cancel()
		_ = s.originals.confirmOriginal(limited, id)
		err = s.drop(ctx, id)
	}
	if errors.Is(err, errRefused) {
		return struct{}{}, api.NewError(http.StatusConflict, plain(err))
	}
	return struct{}{}, err
}
