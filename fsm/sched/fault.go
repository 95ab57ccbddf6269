package sched

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// How many different experiments must fail within fsm.SoonFailed on a machine, and nothing like them work there, until it is taken
// for the cause.
const (
	strikesAlike    = 3 // of one submission, or of several with one program
	strikesAnything = 5 // of several programs
	programs        = 3 // which are at least so many
)

// A machine that is taken for broken gets one experiment to try after a pause, which doubles with each one that fails again.
const (
	firstPause = 10 * time.Minute
	maxPause   = 6 * time.Hour
)

// Fault says that a machine fails what works elsewhere, or may. It follows from the state anew at each look, so it ends with the
// reasons for it: when something like it works there, when it fails on other machines too, or when a person vouches for the machine.
type Fault struct {
	Node *fsm.Node
	// Batch is the submission that it fails, 0 for several. Program is what they run, "" when it fails whatever it gets.
	Batch   uint64
	Program string
	// Strikes are the failures that show it, the newest last.
	Strikes []fsm.Strike
	// Until is when it gets one experiment to try.
	Until time.Time
}

// Faults finds the machines that are taken for broken.
func Faults(v fsm.View, now time.Time) []*Fault {
	var faults []*Fault
	j := judge{view: v, now: now, own: map[uint64]bool{}}
	for n := range v.Nodes() {
		if len(n.Strikes) >= strikesAlike && !n.NoExec {
			faults = append(faults, j.faultsOf(n)...)
		}
	}
	return faults
}

type judge struct {
	view fsm.View
	now  time.Time
	own  map[uint64]bool // by submission: whether it is the cause itself
}

func (j judge) faultsOf(n *fsm.Node) []*Fault {
	held := slices.DeleteFunc(slices.Clone(n.Strikes), func(s fsm.Strike) bool { return j.ownFault(s.Batch) || !j.elsewhere(n, s) })
	against := func(a fsm.Against) []fsm.Strike {
		return slices.DeleteFunc(slices.Clone(held), func(s fsm.Strike) bool { return s.Against != fsm.AgainstAll && s.Against != a })
	}
	if all := against(fsm.AgainstAll); len(all) >= strikesAnything && distinctOf(all, func(s fsm.Strike) string { return s.Program }) >= programs &&
		!j.worksThere(n, all, func(*fsm.Experiment) bool { return true }) {
		return []*Fault{fault(n, all, 0, "", strikesAnything)}
	}
	var faults []*Fault
	for _, group := range groups(against(fsm.AgainstProgram), func(s fsm.Strike) string { return s.Program }) {
		if len(group) >= strikesAlike && distinctOf(group, func(s fsm.Strike) uint64 { return s.Batch }) > 1 && !j.failsElsewhere(n, group) &&
			!j.worksThere(n, group, func(e *fsm.Experiment) bool { return j.view.Spec(e).Program() == group[0].Program }) {
			faults = append(faults, fault(n, group, 0, group[0].Program, strikesAlike))
		}
	}
	for _, group := range groups(held, func(s fsm.Strike) uint64 { return s.Batch }) {
		if len(group) >= strikesAlike && !j.worksThere(n, group, func(e *fsm.Experiment) bool { return e.Batch == group[0].Batch }) {
			faults = append(faults, fault(n, group, group[0].Batch, group[0].Program, strikesAlike))
		}
	}
	return faults
}

// failsElsewhere says whether other machines have failed a program at about the same time: then some of its runs fail by themselves, and a few
// in a row on one machine are chance.
func (j judge) failsElsewhere(n *fsm.Node, group []fsm.Strike) bool {
	program, since := group[0].Program, group[0].At.Add(-firstPause)
	for other := range j.view.Nodes() {
		if other.ID != n.ID && slices.ContainsFunc(other.Strikes, func(s fsm.Strike) bool { return s.Program == program && s.At.After(since) }) {
			return true
		}
	}
	return false
}

// worksThere says whether something like these failures runs on the machine for longer already than any of them did: it has got past
// where they failed. Of many runs that end at about the same time the failed ones may be told first.
func (j judge) worksThere(n *fsm.Node, group []fsm.Strike, like func(*fsm.Experiment) bool) bool {
	var longest time.Duration
	for _, s := range group {
		for a := range j.view.Attempts(s.Experiment) {
			if a.Node == n.ID && !a.StartedAt.IsZero() {
				longest = max(longest, a.EndedAt.Sub(a.StartedAt))
			}
		}
	}
	for a := range j.view.Open(n.ID) {
		if e := j.view.Experiment(a.Experiment); e != nil && a.State == fsm.AttemptStarted && j.now.Sub(a.StartedAt) > longest && like(e) {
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

// ownFault says whether a submission fails by itself: on several machines, and none of it has worked since.
func (j judge) ownFault(batch uint64) bool {
	own, known := j.own[batch]
	if !known {
		own = j.failsByItself(batch)
		j.own[batch] = own
	}
	return own
}

func (j judge) failsByItself(batch uint64) bool {
	nodes, first := 0, time.Time{}
	for n := range j.view.Nodes() {
		if i := slices.IndexFunc(n.Strikes, func(s fsm.Strike) bool { return s.Batch == batch }); i >= 0 {
			nodes++
			if at := n.Strikes[i].At; first.IsZero() || at.Before(first) {
				first = at
			}
		}
	}
	return nodes > 1 && !j.worksSince(batch, first)
}

// siblings is how many experiments of a submission are looked at for one that works.
const siblings = 2000

// worksSince says whether an experiment of a submission has completed since, or has been running for longer than those that failed.
func (j judge) worksSince(batch uint64, since time.Time) bool {
	b := j.view.Batch(batch)
	if b == nil {
		return false
	}
	for id := b.ID; id < b.ID+uint64(min(b.Count, siblings)); id++ {
		e := j.view.Experiment(id)
		if e == nil || e.Status != fsm.Completed && e.Status != fsm.Running {
			continue
		}
		a := j.view.Attempt(e.Token)
		if a != nil && (a.EndedAt.After(since) || a.State == fsm.AttemptStarted && j.now.Sub(a.StartedAt) > fsm.SoonFailed) {
			return true
		}
	}
	return false
}

// elsewhere says whether another machine has what the experiment of a strike asks for, busy or not. A machine without a substitute
// is never given up.
func (j judge) elsewhere(n *fsm.Node, s fsm.Strike) bool {
	b := j.view.Batch(s.Batch)
	if b == nil {
		return false
	}
	for other := range j.view.Nodes() {
		if other.ID != n.ID && !other.NoExec && !other.Draining && couldTake(j.view, other, &b.Spec) {
			return true
		}
	}
	return false
}

func couldTake(v fsm.View, n *fsm.Node, spec *fsm.Spec) bool {
	s := survey{view: v, hasGPU: len(n.GPUs) > 0}
	need := newNeed(v, s.keyOf(spec), spec)
	m := &machine{Node: n}
	m.addCards()
	if !need.unfit(m).IsZero() {
		return false
	}
	return len(n.GPUs) >= need.gpus && (need.gpus > 0 || n.CPUSlots > 0)
}

// concerns says whether the machine is to get no more of a submission.
func (f *Fault) concerns(batch uint64, spec *fsm.Spec) bool {
	if f.Batch != 0 {
		return f.Batch == batch
	}
	return f.Program == "" || f.Program == spec.Program()
}

// key names the fault among the needs of one pass.
func (f *Fault) key() string {
	return f.Node.ID + "/" + strconv.FormatUint(f.Batch, 10) + "/" + f.Program + "\n"
}

// excuses gives the experiments that it has failed and that have not been put back for it yet.
func (f *Fault) excuses(v fsm.View) []uint64 {
	var ids []uint64
	for _, s := range f.Strikes {
		if e := v.Experiment(s.Experiment); e != nil && !e.Excused && f.Node.Failed(v, e) {
			ids = append(ids, e.ID)
		}
	}
	return ids
}

// What says what the machine gets no more of.
func (f *Fault) What() message.Message {
	switch {
	case f.Batch != 0:
		return message.New("plan.fault_of_submission", "experiment", f.Batch)
	case f.Program != "":
		return message.New("plan.fault_of_program", "program", f.Program)
	}
	return message.New("plan.fault_of_all")
}

// Why says what has shown it, with the words of the newest failure.
func (f *Fault) Why(v fsm.View) message.Message {
	last := message.Message{}
	for a := range v.Attempts(f.Strikes[len(f.Strikes)-1].Experiment) {
		if a.Node == f.Node.ID && !a.Message.IsZero() {
			last = a.Message
		}
	}
	if last.IsZero() {
		return message.New("plan.fault", "experiments", len(f.Strikes))
	}
	return message.New("plan.fault_saying", "experiments", len(f.Strikes), "message", last)
}

// groups puts strikes with the same key together, in the order of the keys.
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

// tried says whether the machine runs something now by which it can show that it is well again.
func (f *Fault) tried(v fsm.View) bool {
	for a := range v.Open(f.Node.ID) {
		if e := v.Experiment(a.Experiment); e != nil && f.concerns(e.Batch, v.Spec(e)) {
			return true
		}
	}
	return false
}

// faultsWith gives the machines that fail a submission, by node ID; nil for none.
func (s *survey) faultsWith(batch uint64, spec *fsm.Spec) map[string]*Fault {
	var with map[string]*Fault
	for _, f := range s.faults {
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
