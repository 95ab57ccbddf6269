package travel

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// measureEvery is how often an idle node looks at its free disk space.
const measureEvery = time.Minute

// evicting marks a tree whose copy is being evicted. The loop does not decide it.
const evicting action = "evict"

// space accounts for the disk space of the cache. Sizes are in bytes.
type space struct {
	dir   string
	limit int64
	// minFree is what new copies leave free. Below lowFree, existing ones are evicted, before the
	// node would stop accepting runs.
	minFree, lowFree int64
	stale            signal
	last             atomic.Pointer[measurement]

	mu sync.Mutex // serializes decisions about room
}

// measurement is the state of the cache at one time.
type measurement struct {
	// used counts incoming copies with their final size, of which pending has yet to arrive.
	used, pending int64
	free          int64 // on the whole file system
	evictable     int64
}

func (p *space) init(o Options) error {
	p.dir, p.stale = filepath.Join(o.DataDir, trees.DirName), newSignal()
	if _, err := os.Stat(p.dir); err != nil { // otherwise it may be a link to a larger disk
		p.dir = o.DataDir
	}
	total, _, err := p.disk()
	floor := o.Disk.FloorOn(total)
	p.limit, p.minFree, p.lowFree = cmp.Or(o.Size, total/2), 2*floor, floor+floor/2
	return err
}

func (p *space) disk() (total, free int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(p.dir, &st); err != nil {
		return 0, 0, err
	}
	return int64(st.Blocks) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), nil
}

// vacant returns how much more the cache may take without evicting. It is negative if the cache is
// too large.
func (p *space) vacant(m measurement) int64 { return min(p.limit-m.used, m.free-m.pending-p.minFree) }

func (p *space) used() int64 {
	if m := p.last.Load(); m != nil {
		return m.used
	}
	return 0
}

// spare returns the room for copies that no run waits for. It leaves a tenth of the cache, so that
// they are not evicted and fetched in turns.
func (p *space) spare() int64 {
	if m := p.last.Load(); m != nil {
		return p.vacant(*m) - p.limit/10
	}
	return 0
}

// tend keeps the measurement current, and evicts copies when the cache is over its limit or the
// disk is nearly full.
func (s *Service) tend(ctx context.Context) error {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		began, diskChanged := time.Now(), s.o.Member.DiskChanged()
		if err := s.shrink(ctx); err != nil && ctx.Err() == nil {
			s.o.Logger.WarnContext(ctx, "could not measure the cache", "error", err)
		}
		if err := backoff.Sleep(ctx, min(max(20*time.Since(began), 100*time.Millisecond), measureEvery)); err != nil {
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.space.stale:
		case <-diskChanged:
		case <-tick.C:
		}
	}
}

func (s *Service) shrink(ctx context.Context) error {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	for tried := map[trees.ID]bool{}; ; {
		m, victims, err := s.measure(ctx, trees.ID{})
		if err != nil || m.used <= s.space.limit && m.free >= s.space.lowFree || !s.evictOne(ctx, victims, tried) {
			return err
		}
	}
}

// makeRoom implements trees.Config.MakeRoom. It evicts nothing for a copy that would not fit anyway.
func (s *Service) makeRoom(ctx context.Context, tree trees.Summary, need int64) error {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	for tried := map[trees.ID]bool{tree.ID: true}; ; {
		m, victims, err := s.measure(ctx, tree.ID)
		if err != nil {
			return err
		}
		lack := need - s.space.vacant(m)
		if lack <= 0 {
			return nil
		}
		if lack > m.evictable || !s.evictOne(ctx, victims, tried) {
			refusal := message.Err("cache.disk_full", "node", s.name(), "needed", size(need), "missing", size(lack))
			if s.space.limit-m.used < m.free-m.pending-s.space.minFree {
				refusal = message.Err("cache.limit_reached", "node", s.name(), "needed", size(need), "limit", size(s.space.limit))
			}
			return refusal.Because(trees.ErrNoSpace)
		}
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
		}
	}
	if _, m.free, err = s.space.disk(); err != nil {
		return m, nil, err
	}
	m.used, victims = usage.Total, s.victims()
	for _, id := range victims {
		m.evictable += usage.Trees[id].Share
	}
	s.space.last.Store(&m)
	return m, victims, nil
}

// victims returns abandoned partial copies, and then the evictable copies, least recently used first.
func (s *Service) victims() []trees.ID {
	v := s.view()
	online := sync.OnceValue(s.Online)
	awaited := sync.OnceValue(func() map[string]bool { return awaitedOn(v, s.self) })
	var partial, whole []trees.ID
	for _, info := range s.cache.List() {
		t := v.Tree(info.ID.String())
		h := t.Holder(s.self)
		switch {
		case h == nil || info.InUse: // the loop deletes it, or a scan is about to register it
		case h.State == fsm.HolderFailed && info.Partial:
			partial = append(partial, info.ID)
		case h.State != fsm.HolderComplete || !info.Copy || !v.Unevictable(t.ID, s.self).IsZero():
		case v.TreeUsers(t.ID) > 0 && awaited()[t.ID]:
		case hasStandIn(t, s.self, online()):
			whole = append(whole, info.ID)
		}
	}
	return append(partial, whole...)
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
