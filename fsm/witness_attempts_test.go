package fsm_test

import (
	"maps"
	"slices"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// The witness's checks of experiments, their attempts and the slots that they hold.

// assigned checks I5, I8, I14 and, since slots are the only quota, I15.
func (w *witness) assigned(v fsm.View, c *fsm.Assign, a *fsm.Attempt) {
	if w.gone[c.Experiment] {
		w.failf("I8: experiment %d was cancelled and got another attempt", c.Experiment)
	}
	spec := v.Spec(v.Experiment(c.Experiment))
	for _, id := range spec.After {
		if id >= c.Experiment || v.Experiment(id).Outcome() != fsm.Completed {
			w.failf("I14: experiment %d was assigned after %d, which is %s", c.Experiment, id, v.Experiment(id).Status)
		}
	}
	if len(a.Parts()) != max(1, spec.Device.Nodes) || len(a.Parts()) > 1 != (len(a.Gang) > 0) || a.Parts()[0].Node != a.Node {
		w.failf("an experiment for %d nodes got %+v", spec.Device.Nodes, a)
	}
	for rank, p := range a.Parts() {
		if a.Rank(p.Node) != rank {
			w.failf("node %s is in %+v twice", p.Node, a)
		}
		w.given(v, p)
	}
}

// given checks the slots that one node provides.
func (w *witness) given(v fsm.View, p fsm.Part) {
	n := v.Node(p.Node)
	if n == nil || n.Removed || n.NoExec || n.Draining {
		w.failf("I5: %+v was given by node %+v", p, n)
	}
	for _, uuid := range p.GPUs {
		if !slices.ContainsFunc(n.GPUs, func(g fsm.GPU) bool { return g.UUID == uuid }) {
			w.failf("I5: %s is no GPU of node %s", uuid, p.Node)
		}
	}
	slots := 0
	for a := range v.Open(p.Node) {
		if len(a.On(p.Node).GPUs) == 0 {
			slots++
		}
	}
	if len(p.GPUs) == 0 && slots > n.CPUSlots {
		w.failf("I15: %d experiments run on the %d CPU slots of %s", slots, n.CPUSlots, p.Node)
	}
}

// proofs checks L7 and L12: a part that may be running on a node is closed only by a proof about
// that node, one part at a time.
func (w *witness) proofs(v fsm.View, c fsm.Command) {
	for e := range v.Experiments() {
		for a := range v.Attempts(e.ID) {
			for _, p := range a.Parts() {
				_, known := w.parts[a.Token][p.Node]
				if p.Open() || known {
					continue
				}
				if !a.StartedAt.IsZero() && !proves(c, a, p) {
					w.failf("L12: %+v ended %+v of %+v", c, p, a)
				}
				if w.parts[a.Token] == nil {
					w.parts[a.Token] = map[string]fsm.Part{}
				}
				w.parts[a.Token][p.Node] = p
			}
		}
	}
}

func proves(c fsm.Command, a *fsm.Attempt, p fsm.Part) bool {
	switch c := c.(type) {
	case *fsm.Finish:
		return c.Token == a.Token && c.Node == p.Node
	case *fsm.Expire:
		return c.Token == a.Token && (c.Node == p.Node || (c.Node == "" && len(a.Gang) == 0))
	case *fsm.Update:
		return c.Node.ID == p.Node && c.Node.BootID != p.BootID
	case *fsm.Remove:
		return c.Node == p.Node && c.Off
	case *fsm.Import: // an imported attempt never ran here
		return a.Number == 1 && a.Previous.IsZero() && a.BootID == "" && c.Node == p.Node
	}
	return false
}

func (w *witness) experiment(v fsm.View, e *fsm.Experiment, holders map[string]fsm.Token) {
	number, open := 0, 0
	var last *fsm.Attempt
	for a := range v.Attempts(e.ID) {
		number++
		if a.Adopted && a.Number > number {
			number = a.Number // the attempts in between were forgotten
		}
		if a.Number != number {
			w.failf("I1: attempt %s of experiment %d has number %d, want %d", a.Token, e.ID, a.Number, number)
		}
		if last != nil && !last.Token.Less(a.Token) {
			w.failf("I3: token %s follows %s in experiment %d", a.Token, last.Token, e.ID)
		}
		if a.Open() {
			open++
			w.open(v, a, holders)
			w.stops(e, a)
		}
		w.attempt(a)
		last = a
	}
	w.checkpoints(v, e)
	w.pauses(v, e)
	if open > 1 || (open == 1 && !last.Open()) {
		w.failf("I2: experiment %d has %d open attempts, the newest is %s", e.ID, open, last.State)
	}
	if (e.Status == fsm.Running) != (open == 1) {
		w.failf("I6, I7: experiment %d is %s with %d open attempts", e.ID, e.Status, open)
	}
	if e.Attempts != number || (last != nil && e.Token != last.Token) {
		w.failf("I1: experiment %d counts %d attempts up to %s, there are %d", e.ID, e.Attempts, e.Token, number)
	}
	if e.Failures > v.Spec(e).Retries || e.Losses > 10 || len(e.Downed) > 3 {
		w.failf("I13: experiment %d spent %d of %d retries and %d of 10 losses", e.ID, e.Failures, v.Spec(e).Retries, e.Losses)
	}
	if before, known := w.ended[e.ID]; known {
		if diff := gocmp.Diff(before, *e); diff != "" {
			w.failf("I7: experiment %d had ended and changed:\n%s", e.ID, diff)
		}
	} else if e.Status.Ended() {
		w.ended[e.ID] = *e
	}
	if e.Status == fsm.Cancelled {
		w.gone[e.ID] = true
	}
}

func (w *witness) open(v fsm.View, a *fsm.Attempt, holders map[string]fsm.Token) {
	for _, p := range a.Parts() {
		if n := v.Node(p.Node); p.Open() && (n == nil || n.Removed) {
			w.failf("I5: a part of attempt %s is open on %s, which is no member", a.Token, p.Node)
		}
		for _, uuid := range p.GPUs {
			if other, taken := holders[uuid]; taken && p.Open() {
				w.failf("I4: GPU %s is held by %s and %s", uuid, other, a.Token)
			}
			if p.Open() {
				holders[uuid] = a.Token
			}
		}
	}
}

// stops checks that exactly these attempts are told to stop: gangs with a failed part, and
// cancelled or preempted attempts.
func (w *witness) stops(e *fsm.Experiment, a *fsm.Attempt) {
	failed := slices.ContainsFunc(a.Parts(), func(p fsm.Part) bool { return !p.Open() && p.Class != fsm.ClassCompleted })
	why, as := e.Stop(a)
	if want := failed || e.Cancelling || !a.Preempting.IsZero(); want == why.IsZero() || want != as.Valid() {
		w.failf("to be stopped as %q because %q, a part failed: %t, of %+v", as, why, failed, a)
	}
}

func (w *witness) attempt(a *fsm.Attempt) {
	ready, open := 0, 0
	for rank, p := range a.Parts() {
		boot, started := w.starts[a.Token][p.Node]
		if started != !p.StartedAt.IsZero() || p.BootID != boot || (p.State() == fsm.AttemptStarted && !started) {
			w.failf("I6: rank %d of attempt %+v, and a Start was applied: %t, boot %q", rank, a, started, boot)
		}
		if p.Open() != (p.Class == "") || (!p.Open() && !p.Class.Valid()) || p.Open() != p.EndedAt.IsZero() {
			w.failf("I11: rank %d of attempt %+v", rank, a)
		}
		if before, ended := w.parts[a.Token][p.Node]; ended {
			if diff := gocmp.Diff(before, p); diff != "" {
				w.failf("I11: rank %d of attempt %s had ended and changed:\n%s", rank, a.Token, diff)
			}
		}
		if started {
			ready++
		}
		if p.Open() {
			open++
		}
		if a.MayLaunch(p.Node, p.BootID) != (p.Open() && !a.StartedAt.IsZero()) {
			w.failf("L2: rank %d may be launched, or may not: %+v", rank, a)
		}
	}
	if !a.StartedAt.IsZero() != (ready == len(a.Parts())) {
		w.failf("I6: %d parts are ready of %+v", ready, a)
	}
	if a.Open() != (open > 0) || (a.State == fsm.AttemptAssigned && open < len(a.Parts())) {
		w.failf("L12: %d parts are open of %+v", open, a)
	}
	if a.Open() != (a.Class == "") || (!a.Open() && !a.Class.Valid()) || a.Open() != a.EndedAt.IsZero() {
		w.failf("I11: attempt %s is %s with class %q, ended at %s", a.Token, a.State, a.Class, a.EndedAt)
	}
	if a.Class == fsm.ClassCompleted && slices.ContainsFunc(a.Parts(), func(p fsm.Part) bool { return p.Class != fsm.ClassCompleted }) {
		w.failf("attempt %+v has completed, and not all of it has", a)
	}
	if before := w.attempts[a.Token]; before != nil {
		if diff := gocmp.Diff(before, a); diff != "" {
			w.failf("I11: attempt %s had ended and changed:\n%s", a.Token, diff)
		}
	} else if !a.Open() {
		c := *a
		w.attempts[a.Token] = &c
	}
}

// holds checks the other half of I4: the table of holds matches the open attempts.
func (w *witness) holds(v fsm.View, holders map[string]fsm.Token) {
	for _, uuid := range slices.Sorted(maps.Keys(holders)) {
		if h := v.Holder(uuid); h == nil || h.Token != holders[uuid] {
			w.failf("I4: GPU %s is held by %s, and Holder says %+v", uuid, holders[uuid], h)
		}
	}
	for n := range v.Nodes() {
		for _, g := range n.GPUs {
			if h := v.Holder(g.UUID); h != nil && !h.Open() {
				w.failf("I4: GPU %s is held by %s, which is %s", g.UUID, h.Token, h.State)
			}
		}
	}
}

// walks checks that an attempt is listed for every node with an open part of it, and once in the
// list for all nodes.
func (w *witness) walks(v fsm.View) {
	want, got := map[string]int{}, map[string]int{}
	for e := range v.Experiments() {
		for a := range v.Attempts(e.ID) {
			if a.Open() {
				want[a.Token.String()]++
			}
			for _, p := range a.Parts() {
				if p.Open() {
					want[a.Token.String()+" on "+p.Node]++
				}
			}
		}
	}
	for a := range v.Open("") {
		got[a.Token.String()]++
	}
	for n := range v.Nodes() {
		for a := range v.Open(n.ID) {
			got[a.Token.String()+" on "+n.ID]++
		}
	}
	if diff := gocmp.Diff(want, got); diff != "" {
		w.failf("Open walks something else (-want +got):\n%s", diff)
	}
}
