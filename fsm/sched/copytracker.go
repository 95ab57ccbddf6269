package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// A copy is assumed to take copySetup, perFile for each file, and its size at the machine's last
// measured rate, or else at defaultRate, which a gigabit link sustains.
const (
	copySetup   = time.Second
	perFile     = 100 * time.Microsecond
	defaultRate = 100 << 20 // bytes per second
)

// locatedTree is a tree with the machines that have it or are receiving it.
type locatedTree struct {
	*fsm.Tree
	// online is set if a machine that has the tree is reachable. offline lists the others.
	online  bool
	offline []*machine
	// transfers holds the copies in progress, including those that this plan starts.
	transfers map[*machine]*treeCopy
}

// treeCopy is the copy of a tree to a machine.
type treeCopy struct {
	*locatedTree
	to *machine
	// done and total are in bytes. rate is 0 until the machine reports one.
	done, total, rate int64
	// space is the cache space that the rest of the copy takes.
	space int64
	// arrives is when the copy is expected to be complete, or never while either end is offline.
	arrives time.Duration
	// requested is set if a user asked for the copy, with sync or pin.
	requested bool
}

// copyTracker tracks the trees and their copies during a plan or a look-ahead.
type copyTracker struct {
	view  fsm.View
	clock *clock
	byID  map[string]*machine

	trees map[string]*locatedTree // by tree ID, built on demand
	// transfers lists all copies in progress, in a deterministic order.
	transfers []*treeCopy
	hasTrees  bool
}

// load records the copies that the state asks for.
func (ct *copyTracker) load() {
	for t := range ct.view.Trees() {
		ct.hasTrees = true
		for _, h := range t.Holders {
			if h.State != fsm.HolderWanted {
				continue
			}
			if m := ct.byID[h.Node]; m != nil {
				d := ct.estimate(ct.locate(t.ID), m, 0)
				d.requested = h.Requested || h.Pinned
				ct.add(d)
			}
		}
	}
}

// locate returns a tree with its locations. Its Tree is nil if the state no longer has it.
func (ct *copyTracker) locate(id string) *locatedTree {
	if st := ct.trees[id]; st != nil {
		return st
	}
	st := &locatedTree{Tree: ct.view.Tree(id), transfers: map[*machine]*treeCopy{}}
	for _, h := range st.Sources() {
		switch m := ct.byID[h.Node]; {
		case m == nil:
		case m.online:
			st.online = true
		default:
			st.offline = append(st.offline, m)
		}
	}
	if ct.trees == nil {
		ct.trees = map[string]*locatedTree{}
	}
	ct.trees[id] = st
	return st
}

// holds reports whether a machine has the whole tree. Copies arrive only in a look-ahead,
// because each takes at least copySetup.
func (ct *copyTracker) holds(m *machine, st *locatedTree) bool {
	if st.CompleteOn(m.ID) {
		return true
	}
	d := st.transfers[m]
	return d != nil && d.arrives <= ct.clock.at
}

// estimate estimates the copy of a tree to a machine whose link it shares with other copies.
func (ct *copyTracker) estimate(st *locatedTree, m *machine, others int) *treeCopy {
	d := &treeCopy{locatedTree: st, to: m, total: int64(st.Bytes), space: ct.spaceFor(st, m)}
	rest := d.total
	rate := m.inputs.Rate
	if rate <= 0 {
		rate = defaultRate
	}
	if occupied := int64(st.Occupied()); d.space < occupied {
		rest = part(rest, d.space, occupied)
	}
	files := time.Duration(st.Files) * perFile
	if i := slices.IndexFunc(m.inputs.Transfers, func(t Transfer) bool { return t.Tree == st.ID }); i >= 0 && m.inputs.Transfers[i].Total > 0 {
		t := m.inputs.Transfers[i]
		d.total = t.Total
		d.done = min(max(0, t.Done), t.Total)
		d.rate = max(0, t.Rate)
		rest = d.total - d.done
		d.space = min(d.space, part(int64(st.Occupied()), rest, d.total))
		files = time.Duration(part(int64(files), rest, d.total))
		if d.rate > 0 {
			rate = d.rate // the measured rate accounts for both
			files = 0
			others = 0
		}
	}
	d.arrives = never
	if st.online && m.online {
		seconds := min(float64(rest)/float64(rate)*float64(1+others), unknownWait.Seconds()/2)
		d.arrives = ct.clock.at + max(copySetup, files+time.Duration(seconds*float64(time.Second)))
	}
	return d
}

// part returns x*n/of without overflow.
func part(x, n, of int64) int64 { return int64(float64(x) * float64(n) / float64(of)) }

// spaceFor returns the cache space that a copy takes. Versions of one directory share unchanged
// files, but only between copies.
func (ct *copyTracker) spaceFor(st *locatedTree, m *machine) int64 {
	space := st.Occupied()
	if st.SharedBytes == 0 || st.Lineage == "" {
		return int64(space)
	}
	for t, h := range ct.view.TreesOn(m.ID) {
		if t.Lineage == st.Lineage && t.Owner == st.Owner && h.State == fsm.HolderComplete && !h.Original {
			return int64(space - min(space, st.SharedBytes))
		}
	}
	return int64(space)
}

// add records that a copy is in progress.
func (ct *copyTracker) add(d *treeCopy) {
	d.transfers[d.to] = d
	d.to.incoming = append(d.to.incoming, d)
	ct.transfers = append(ct.transfers, d)
}

// active reports whether a copy is making progress now.
func (ct *copyTracker) active(d *treeCopy) bool { return ct.clock.at < d.arrives && d.arrives < never }

// cacheRoom returns the space in a machine's cache that copies in progress will leave.
func (m *machine) cacheRoom() int64 {
	if !m.inputs.RoomKnown {
		return 1 << 62
	}
	room := m.inputs.Room
	for _, d := range m.incoming {
		room -= d.space
	}
	return max(0, room)
}

// A failed copy is retried after firstRetry. The delay doubles with each failure, up to lastRetry.
const (
	firstRetry = 30 * time.Second
	lastRetry  = time.Hour
)

// retryAt returns when the copy to a failed holder may be tried again.
func retryAt(h *fsm.Holder) time.Time {
	return h.Since.Add(min(lastRetry, firstRetry<<min(10, max(0, h.Failures-1))))
}

// backsOff reports whether a holder, which may be nil, has failed too recently to be tried again.
func (ct *copyTracker) backsOff(h *fsm.Holder) bool {
	return h != nil && h.State == fsm.HolderFailed && retryAt(h).After(ct.clock.now)
}

// copiesTo counts the copies in progress to a machine.
func (ct *copyTracker) copiesTo(m *machine) (count int) {
	for _, d := range m.incoming {
		if ct.active(d) {
			count++
		}
	}
	return count
}

// prefetches counts the copies in progress that no user has asked for.
func (ct *copyTracker) prefetches(list []*treeCopy) (count int) {
	for _, d := range list {
		if ct.active(d) && !d.requested {
			count++
		}
	}
	return count
}

// couldReceive reports whether some experiment might start a copy of a tree to a machine.
func (ct *copyTracker) couldReceive(m *machine, st *locatedTree) bool {
	return st.online && m.out.IsZero() && !st.CompleteOn(m.ID) && st.transfers[m] == nil &&
		incompatible(st.Tree, m.Node, false).IsZero() && ct.spaceFor(st, m) <= m.cacheRoom()
}
