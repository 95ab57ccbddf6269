package plan

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// maxFile is the size in bytes of the largest file whose list of chunks the store can hold.
const maxFile = 100 << 30

// redundant is the number of copies that survives the loss of a machine. Further ones are Extra.
const redundant = 2

// Input is all that a decision about one experiment depends on.
type Input struct {
	View
	Self   string
	Copies int // how many machines should have each content, the run's own included
	// LiveCopies, if not zero, replaces Copies for what only a running job has.
	LiveCopies int
	Runs       map[runs.Ref]Status
	Classifier runs.Classifier
	Evict      Eviction
	// SecondCopies makes a leaving machine place two copies on those that stay, instead of one.
	SecondCopies bool
}

// Eviction asks to free space in the store of Self. The zero value asks for nothing.
type Eviction struct {
	Bytes int64
	// Below is the lowest tier that keeps all its copies.
	Below Tier
}

// Plan is what Self should do about one experiment.
type Plan struct {
	// Current lists the snapshots that must be retained.
	Current []snapshot.ID
	// Sends lists the transfers from Self, the most urgent first.
	Sends []Send
	Drops []Drop
	// Obsolete lists the snapshots of Self that newer ones have safely replaced.
	Obsolete []snapshot.ID
	// Pending is set while any machine has something to send.
	Pending bool
	// Short has, for each tier, the size of the smallest content that lacks a copy for want of
	// room.
	Short Room
	// Extra is how many bytes in the store of Self are copies of tier Extra, by the tier of their
	// content.
	Extra Room
	// Missing is set if no machine in view has some content.
	Missing bool
}

// Send is a snapshot and that part of its content which a machine should receive.
type Send struct {
	To       *Machine
	Snapshot *snapshot.Snapshot
	Contents []store.Content
	// Base is an earlier snapshot that the machine has, or nil. Decide does not set it.
	Base *snapshot.Snapshot
}

// Drop removes content from some places of Self, provided that every verifier verifies and locks
// its own copy first. Self is a verifier if it relies on another place of its own. Content without
// verifiers need not be retained.
type Drop struct {
	Content   store.Content
	From      Hold
	Verifiers []string
}

// Decide returns the plan of one machine. Machines that see the same view agree on where content
// belongs. A partial or outdated view causes surplus copies, but no loss.
func Decide(in Input) Plan {
	current, items := in.wanted()
	p := planner{Input: in, self: in.Machine(in.Self), room: map[*Machine]Room{}, sends: map[route][]store.Content{}}
	for _, m := range in.Machines {
		if !m.Leaving {
			p.room[m] = m.Room
		}
	}
	if p.self.Leaving { // the first copy of everything comes before second ones
		p.Copies = 1
		p.LiveCopies = 0
		if in.SecondCopies {
			p.Copies = redundant
		}
	}
	targets := make([][]*Machine, len(items))
	for i, it := range items {
		targets[i] = p.place(it)
	}
	p.orderSends(current)
	if p.self.Leaving {
		return p.Plan // it needs no space, and its copies may still be the last ones
	}
	for i, it := range slices.Backward(items) {
		if d := p.drop(it, targets[i]); d.From != 0 {
			p.Drops = append(p.Drops, d)
			if d.From&Packed != 0 {
				p.Evict.Bytes -= it.Size
			}
		} else if p.self.Holds[it.Content]&Packed != 0 && p.isExtra(it) {
			p.Extra[it.tier] += it.Size
		}
	}
	if !p.Pending {
		p.retire(current, items)
	}
	return p.Plan
}

type planner struct {
	Input
	Plan
	self  *Machine
	room  map[*Machine]Room
	sends map[route][]store.Content
}

// route is one transfer. The large files of a final snapshot have their own, so that its logs and
// names do not wait for them.
type route struct {
	to    *Machine
	of    *snapshot.Snapshot
	large bool
}

// place returns the machines that should have an item, and plans the transfers to them.
func (p *planner) place(it *item) (targets []*Machine) {
	holders := len(p.Holders(it.Content))
	if holders == 0 {
		p.Missing = true
		return nil
	}
	order := slices.Clone(p.Machines)
	slices.SortStableFunc(order, func(a, b *Machine) int { return cmp.Compare(it.affinity(b), it.affinity(a)) })
	for _, m := range order {
		if p.self.Leaving && m.Leaving {
			continue
		}
		if hold := m.Holds[it.Content]; !hold.Counts() || (it.left != nil && hold.OnlyLive()) {
			if onlySource := hold.Counts() && holders == 1; onlySource || !p.reserve(m, it, p.tierOfCopy(it, len(targets))) {
				continue
			}
			p.Pending = true
			of := it.of
			if it.left != nil && !p.maySend(of) {
				of = it.left
			}
			if m != p.self && p.self.Holds[it.Content].Counts() && p.maySend(of) {
				r := route{m, of, of.Ended && it.tier < Essential}
				p.sends[r] = append(p.sends[r], it.Content)
			}
		}
		targets = append(targets, m)
		if len(targets) == p.copies(it.live && it.left == nil) {
			return targets
		}
	}
	tier := it.tierAfter(len(targets))
	p.Short[tier] = min(it.Size, cmp.Or(p.Short[tier], it.Size))
	return targets
}

// copies returns how many machines should have the content of a running job, or other content.
func (p *planner) copies(live bool) int {
	if live && p.LiveCopies > 0 {
		return p.LiveCopies
	}
	return p.Copies
}

// tierOfCopy is tierAfter, except that the last copies on a leaving machine may displace second
// copies of other files.
func (p *planner) tierOfCopy(it *item, copies int) Tier {
	if p.self.Leaving && copies == 0 {
		return max(it.tier, Important)
	}
	return it.tierAfter(copies)
}

// tierAfter returns the tier of the copy that follows some others.
func (it *item) tierAfter(copies int) Tier {
	if copies >= redundant && it.tier < Essential {
		return Extra
	}
	return it.tier
}

// isExtra reports whether the copy on Self can yield its space to any other content.
func (p *planner) isExtra(it *item) bool {
	return !it.live && it.tierAfter(len(p.verifiers(it, p.Machines))) == Extra
}

// affinity ranks the machines for an item. Content of ended runs stays where it is. That of a
// running job goes to the preferred machines, so that each of them has a whole snapshot.
func (it *item) affinity(m *Machine) int {
	switch {
	case !it.live:
		return bits.Len8(uint8(m.Holds[it.Content] & (Packed | Spare | Original)))
	case slices.Contains(m.Owns, it.of.Run):
		return 1
	}
	return 0
}

// reserve takes the room for an item on a machine, if there is enough.
func (p *planner) reserve(m *Machine, it *item, tier Tier) bool {
	room := p.room[m]
	switch {
	case it.Size > maxFile:
		return false
	case m.Holds[it.Content]&Cached != 0 && it.live && room[tier] > 0:
		return true
	case it.Size > room[tier]:
		return false
	}
	for i := range room {
		room[i] -= it.Size
	}
	p.room[m] = room
	return true
}

// maySend leaves the snapshots of a running job to its machine, which may have newer ones.
func (p *planner) maySend(s *snapshot.Snapshot) bool {
	owner := p.Owner(s.Run)
	return owner == nil || owner == p.self || snapshot.Best(p.Snapshots, s.Run, snapshot.Final).Rev > 0
}

// orderSends fills Sends. The preferred machines and all that have a part of the experiment get
// every snapshot, also without content, so that a loss can be reported by name.
func (p *planner) orderSends(current []*snapshot.Snapshot) {
	for _, s := range current {
		live := snapshot.Best(p.Snapshots, s.Run, snapshot.Final).Rev == 0
		keepers := max(p.copies(live), redundant) - 1 // besides the run's own machine
		if p.self.Leaving {
			keepers = p.Copies
		}
		p.Current = append(p.Current, s.ID())
		others := 0
		for _, m := range p.Machines {
			if m != p.Owner(s.Run) && !m.Leaving {
				others++
			}
			involved := (others <= keepers && !m.Leaving) || len(m.Knows) > 0
			if involved && m != p.self && !slices.Contains(m.Knows, s.ID()) && p.maySend(s) {
				r := route{m, s, false}
				p.sends[r] = slices.Clip(p.sends[r])
			}
		}
	}
	for _, large := range []bool{false, true} {
		for _, s := range current {
			for _, m := range p.Machines {
				if contents, due := p.sends[route{m, s, large}]; due {
					p.Sends = append(p.Sends, Send{To: m, Snapshot: s, Contents: contents})
				}
			}
		}
	}
}

// drop returns the places in which Self need not keep an item.
func (p *planner) drop(it *item, targets []*Machine) Drop {
	hold := p.self.Holds[it.Content]
	evicting := p.Evict.Bytes > 0
	sacrifice := evicting && it.tier < p.Evict.Below
	removable := hold & (Packed | Spare)
	// The store protects content from the job that has it or will inherit it.
	protectsLive := it.live && (!sacrifice || it.tier == Essential)
	if protectsLive || (it.needed && !evicting) {
		removable &^= Packed
	}
	others := p.verifiers(it, p.Machines)
	switch surplus := p.verifiers(it, targets); {
	case hold&Original != 0:
		return Drop{it.Content, removable, []string{p.Self}}
	case len(surplus) == p.Copies:
		return Drop{it.Content, removable, surplus}
	case hold&Spare != 0:
		return Drop{it.Content, removable&Packed | hold&Twice, []string{p.Self}}
	case evicting && len(others) >= p.Copies:
		return Drop{it.Content, removable, others[:p.Copies]}
	case evicting && p.Evict.Below > Extra && p.isExtra(it):
		return Drop{it.Content, removable, others[:redundant]}
	case sacrifice && len(others) > 0:
		return Drop{it.Content, removable, others[:1]}
	case sacrifice && hold&Live != 0:
		return Drop{it.Content, removable, []string{p.Self}}
	}
	return Drop{}
}

// verifiers returns the other machines, among some, that can verify and lock a copy of an item.
func (p *planner) verifiers(it *item, among []*Machine) (ids []string) {
	for _, m := range among {
		if m != p.self && !m.Leaving && m.Holds[it.Content].Counts() {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// retire removes replaced snapshots and dispensable content. A needed run keeps its older
// snapshots while the newer ones depend on a single other machine.
func (p *planner) retire(current []*snapshot.Snapshot, items []*item) {
	handled := map[store.Content]bool{}
	fragile := false
	for _, it := range items {
		handled[it.Content] = true
		if it.needed && it.tier >= Important && p.self.Holds[it.Content]&(Packed|Original) == 0 {
			fragile = fragile || len(p.Holders(it.Content)) < 2
		}
	}
	if fragile && (p.Evict.Bytes <= 0 || p.Evict.Below <= Important) {
		return
	}
	for _, id := range p.self.Knows {
		seen := slices.ContainsFunc(p.Snapshots, func(s *snapshot.Snapshot) bool { return s.ID() == id })
		if seen && id.Label != snapshot.Final && !slices.Contains(p.Current, id) && p.replaced(id) {
			p.Obsolete = append(p.Obsolete, id)
		}
	}
	for _, s := range current {
		for _, e := range s.Entries {
			if from := p.self.Holds[e.Content] & (Packed | Spare); from != 0 && !handled[e.Content] && !p.Missing {
				handled[e.Content] = true
				p.Drops = append(p.Drops, Drop{Content: e.Content, From: from})
			}
		}
	}
}

// replaced reports whether the run of a snapshot has a final one, or is copied to other machines.
func (p *planner) replaced(id snapshot.ID) bool {
	return snapshot.Best(p.Snapshots, id.Run, snapshot.Final).Rev > 0 || (p.Owner(id.Run) != nil && id.Label != snapshot.Loose)
}
