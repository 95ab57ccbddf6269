package sched

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A machine is considered the cause once this many distinct experiments fail on it within
// fsm.SoonFailed and no similar one works there.
const (
	strikesAlike    = 3 // of one submission, or of several with one program
	strikesAnything = 5 // of several programs
	programs        = 3 // minimum number of those programs
)

// A machine that is considered faulty gets one probe experiment after a pause, which doubles each
// time the probe fails.
const (
	firstPause = 10 * time.Minute
	maxPause   = 6 * time.Hour
)

// Fault describes a machine that fails experiments that work, or might work, elsewhere. It is
// recomputed from the state each time, so it clears with its causes: when a similar experiment
// works there, when the failures also occur on other machines, or when a user clears the machine.
type Fault struct {
	Node *fsm.Node
	// Batch is the failing submission, or 0 for several. Program is the program that they run, or
	// "" if the machine fails everything.
	Batch   uint64
	Program string
	// Strikes lists the failures that are the evidence, newest last.
	Strikes []fsm.Strike
	// Until is when the machine gets a probe experiment.
	Until time.Time
}

// Faults returns the machines that are considered faulty.
func Faults(v fsm.View, now time.Time) []*Fault {
	var faults []*Fault
	ff := faultFinder{view: v, now: now, own: map[uint64]bool{}}
	for n := range v.Nodes() {
		if len(n.Strikes) >= strikesAlike && !n.NoExec {
			faults = append(faults, ff.faultsOf(n)...)
		}
	}
	return faults
}

type faultFinder struct {
	view fsm.View
	now  time.Time
	own  map[uint64]bool // by submission: whether it is itself at fault
}

func (ff faultFinder) faultsOf(n *fsm.Node) []*Fault {
	held := slices.DeleteFunc(slices.Clone(n.Strikes), func(s fsm.Strike) bool {
		return s.Mismatch != "" || ff.ownFault(s.Batch) || !ff.elsewhere(n, s)
	})
	against := func(a fsm.Against) []fsm.Strike {
		return slices.DeleteFunc(slices.Clone(held), func(s fsm.Strike) bool { return s.Against != fsm.AgainstAll && s.Against != a })
	}
	if all := against(fsm.AgainstAll); len(all) >= strikesAnything && distinctOf(all, func(s fsm.Strike) string { return s.Program }) >= programs &&
		!ff.worksThere(n, all, func(*fsm.Experiment) bool { return true }) {
		return []*Fault{fault(n, all, 0, "", strikesAnything)}
	}
	var faults []*Fault
	for _, group := range groups(against(fsm.AgainstProgram), func(s fsm.Strike) string { return s.Program }) {
		if len(group) >= strikesAlike && distinctOf(group, func(s fsm.Strike) uint64 { return s.Batch }) > 1 && !ff.failsElsewhere(n, group) &&
			!ff.worksThere(n, group, func(e *fsm.Experiment) bool { return ff.view.Spec(e).Program() == group[0].Program }) {
			faults = append(faults, fault(n, group, 0, group[0].Program, strikesAlike))
		}
	}
	for _, group := range groups(held, func(s fsm.Strike) uint64 { return s.Batch }) {
		if len(group) >= strikesAlike && !ff.worksThere(n, group, func(e *fsm.Experiment) bool { return e.Batch == group[0].Batch }) {
			faults = append(faults, fault(n, group, group[0].Batch, group[0].Program, strikesAlike))
		}
	}
	return faults
}

// failsElsewhere reports whether the program failed on other machines at about the same time. If
// so, some of its runs fail on their own, and a few consecutive failures on one machine are
// coincidence.
func (ff faultFinder) failsElsewhere(n *fsm.Node, group []fsm.Strike) bool {
	program := group[0].Program
	since := group[0].At.Add(-firstPause)
	for other := range ff.view.Nodes() {
		if other.ID != n.ID && slices.ContainsFunc(other.Strikes, func(s fsm.Strike) bool { return s.Program == program && s.At.After(since) }) {
			return true
		}
	}
	return false
}

// worksThere reports whether a similar experiment has already run on the machine for longer than
// any of the failed ones, and so has passed their point of failure. When many runs end at about the
// same time, the failures may be reported first.
func (ff faultFinder) worksThere(n *fsm.Node, group []fsm.Strike, like func(*fsm.Experiment) bool) bool {
	var longest time.Duration
	for _, s := range group {
		for a := range ff.view.Attempts(s.Experiment) {
			if a.Node == n.ID && !a.StartedAt.IsZero() {
				longest = max(longest, a.EndedAt.Sub(a.StartedAt))
			}
		}
	}
	for a := range ff.view.Open(n.ID) {
		if e := ff.view.Experiment(a.Experiment); e != nil && a.State == fsm.AttemptStarted && ff.now.Sub(a.StartedAt) > longest && like(e) {
			return true
		}
	}
	return false
}

func fault(n *fsm.Node, strikes []fsm.Strike, batch uint64, program string, least int) *Fault {
	pause := firstPause
	for range len(strikes) - least {
		pause = min(2*pause, maxPause)
	}
	return &Fault{Node: n, Batch: batch, Program: program, Strikes: strikes, Until: strikes[len(strikes)-1].At.Add(pause)}
}

// ownFault reports whether a submission is itself at fault: it failed on several machines, and none
// of its experiments has worked since.
func (ff faultFinder) ownFault(batch uint64) bool {
	own, known := ff.own[batch]
	if !known {
		own = ff.failsByItself(batch)
		ff.own[batch] = own
	}
	return own
}

func (ff faultFinder) failsByItself(batch uint64) bool {
	nodes := 0
	first := time.Time{}
	for n := range ff.view.Nodes() {
		if i := slices.IndexFunc(n.Strikes, func(s fsm.Strike) bool { return s.Batch == batch }); i >= 0 {
			nodes++
			if at := n.Strikes[i].At; first.IsZero() || at.Before(first) {
				first = at
			}
		}
	}
	return nodes > 1 && !worksSince(ff.view, ff.now, batch, first)
}

// siblings is the number of a submission's experiments that are searched for one that works.
const siblings = 2000

// worksSince reports whether an experiment of a submission has completed after since, or has been
// running for longer than the failed ones did.
func worksSince(v fsm.View, now time.Time, batch uint64, since time.Time) bool {
	b := v.Batch(batch)
	if b == nil {
		return false
	}
	for i := range min(b.Count, siblings) {
		e := v.Experiment(b.Member(i))
		if e == nil || (e.Status != fsm.Completed && e.Status != fsm.Running) {
			continue
		}
		a := v.Attempt(e.Token)
		if a != nil && (a.EndedAt.After(since) || (a.State == fsm.AttemptStarted && now.Sub(a.StartedAt) > fsm.SoonFailed)) {
			return true
		}
	}
	return false
}

// failureHistory determines which machines and GPUs a submission avoids because of earlier
// failures.
type failureHistory struct {
	view       fsm.View
	clock      *clock
	machines   []*machine
	faults     []*Fault
	mismatches []mismatch
	// capabilities holds the compute capabilities of all GPUs, once unbuilt has needed them.
	capabilities map[string]bool
}

// count returns the number of a submission's experiments that have one of some statuses.
func (fh *failureHistory) count(batch uint64, statuses ...fsm.Status) (count int) {
	if b := fh.view.Batch(batch); b != nil {
		for i := range min(b.Count, siblings) {
			if e := fh.view.Experiment(b.Member(i)); e != nil && slices.Contains(statuses, e.Status) {
				count++
			}
		}
	}
	return count
}

// undecided reports whether the rest of a submission is about to show if its program works on other
// machines. The last experiment is not awaited, or the sweep would seem to have ended.
func (fh *failureHistory) undecided(batch uint64) bool {
	return !worksSince(fh.view, fh.clock.now, batch, time.Time{}) && fh.count(batch, fsm.Pending, fsm.Running) > 1
}

// releaseHalted ends the hold of a failing sweep when its time is over, or when one of its
// experiments works after all.
func (p *pass) releaseHalted() {
	var batch uint64
	var works bool
	for e := range p.view.ByStatus(fsm.Held) {
		if !e.Halted || p.view.Removed(e.User) {
			continue
		}
		if e.Batch != batch {
			batch = e.Batch
			works = worksSince(p.view, p.now, e.Batch, time.Time{})
		}
		if works || !e.NotBefore.After(p.now) {
			p.plan.Releases = append(p.plan.Releases, e.ID)
		} else {
			p.plan.wake(p.now, e.NotBefore)
		}
	}
}

// elsewhere reports whether another machine, busy or not, meets the requirements of a strike's
// experiment. A machine without a substitute is never excluded.
func (ff faultFinder) elsewhere(n *fsm.Node, s fsm.Strike) bool {
	b := ff.view.Batch(s.Batch)
	if b == nil {
		return false
	}
	for other := range ff.view.Nodes() {
		if other.ID != n.ID && !other.NoExec && !other.Draining && couldTake(ff.view, other, b) {
			return true
		}
	}
	return false
}

func couldTake(v fsm.View, n *fsm.Node, b *fsm.Batch) bool {
	k := keyOf(&b.Spec, len(n.GPUs) > 0)
	k.closed = closedText(v, b.User)
	return newNeed(v, k, &b.Spec).couldRunOn(n)
}

// couldRunOn reports whether a node could satisfy the need if it were idle and healthy.
func (n *need) couldRunOn(node *fsm.Node) bool {
	m := &machine{Node: node}
	m.addCards()
	return n.admits(m) && len(node.GPUs) >= n.gpus && (n.gpus > 0 || node.CPUSlots > 0)
}

// concerns reports whether the fault excludes the machine for a submission.
func (f *Fault) concerns(batch uint64, spec *fsm.Spec) bool {
	if f.Batch != 0 {
		return f.Batch == batch
	}
	return f.Program == "" || f.Program == spec.Program()
}

// key identifies the fault among the needs of one pass.
func (f *Fault) key() string {
	return f.Node.ID + "/" + strconv.FormatUint(f.Batch, 10) + "/" + f.Program + "\n"
}

// excuses returns the experiments that failed on the machine and have not yet been requeued for
// that reason. It omits those whose program may yet turn out to be the cause, until the machine
// gets a probe, whose success would remove their strikes.
func (f *Fault) excuses(fh *failureHistory) []uint64 {
	var ids []uint64
	for _, group := range groups(f.Strikes, func(x fsm.Strike) uint64 { return x.Batch }) {
		if f.Until.After(fh.clock.now) && fh.undecided(group[0].Batch) {
			continue
		}
		for _, x := range group {
			if e := fh.view.Experiment(x.Experiment); e != nil && !e.Excused && f.Node.Failed(fh.view, e) {
				ids = append(ids, e.ID)
			}
		}
	}
	return ids
}

// What describes the work that the machine no longer gets.
func (f *Fault) What() message.Message {
	switch {
	case f.Batch != 0:
		return message.New("plan.fault_of_submission", "experiment", f.Batch)
	case f.Program != "":
		return message.New("plan.fault_of_program", "program", f.Program)
	}
	return message.New("plan.fault_of_all")
}

// Why describes the evidence for the fault, quoting the latest failure.
func (f *Fault) Why(v fsm.View) message.Message {
	last := v.StrikeError(f.Node.ID, f.Strikes[len(f.Strikes)-1])
	if last.IsZero() {
		return message.New("plan.fault", "experiments", len(f.Strikes))
	}
	return message.New("plan.fault_saying", "experiments", len(f.Strikes), "message", last)
}

// groups groups strikes by key, in key order.
func groups[K cmp.Ordered](strikes []fsm.Strike, key func(fsm.Strike) K) [][]fsm.Strike {
	sorted := slices.Clone(strikes)
	slices.SortStableFunc(sorted, func(a, b fsm.Strike) int { return cmp.Compare(key(a), key(b)) })
	var all [][]fsm.Strike
	for begin, i := 0, 0; i < len(sorted); i++ {
		if i+1 == len(sorted) || key(sorted[i+1]) != key(sorted[i]) {
			all = append(all, sorted[begin:i+1])
			begin = i + 1
		}
	}
	return all
}

func distinctOf[K cmp.Ordered](strikes []fsm.Strike, key func(fsm.Strike) K) int {
	return len(groups(strikes, key))
}

// tried reports whether the machine is currently running an experiment that could show that it has
// recovered.
func (f *Fault) tried(v fsm.View) bool {
	for a := range v.Open(f.Node.ID) {
		if e := v.Experiment(a.Experiment); e != nil && f.concerns(e.Batch, v.Spec(e)) {
			return true
		}
	}
	return false
}

// faultsWith returns the machines that fail a submission, by node ID, or nil if there are none.
func (fh *failureHistory) faultsWith(batch uint64, spec *fsm.Spec) map[string]*Fault {
	var with map[string]*Fault
	for _, f := range fh.faults {
		if f.concerns(batch, spec) {
			if with == nil {
				with = map[string]*Fault{}
			}
			with[f.Node.ID] = f
		}
	}
	return with
}

func faultText(faults map[string]*Fault) string {
	text := ""
	for _, id := range sortedKeys(faults) {
		text += faults[id].key()
	}
	return text
}
