package sched

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// mismatchFor is how long a mismatch is avoided. A library or a driver may be installed without
// notice, and finding a mismatch again costs only one attempt.
const mismatchFor = 24 * time.Hour

// mismatch is a strike that blames a machine's hardware or libraries for an environment's failure.
type mismatch struct {
	fsm.Strike
	node *fsm.Node
}

// mismatchesOf returns the mismatches that are still avoided.
func mismatchesOf(v fsm.View, now time.Time) (all []mismatch) {
	for n := range v.Nodes() {
		for _, s := range n.Strikes {
			if s.Mismatch != "" && now.Sub(s.At) < mismatchFor {
				all = append(all, mismatch{s, n})
			}
		}
	}
	return all
}

// mismatchText returns a string that distinguishes the needs of a submission that has mismatches of
// its own. Those of a snapshot are covered by inputText.
func (fh *failureHistory) mismatchText(batch uint64) string {
	if slices.ContainsFunc(fh.mismatches, func(x mismatch) bool { return x.Tree == "" && x.Batch == batch }) {
		return strconv.FormatUint(batch, 10)
	}
	return ""
}

// exclusions is the hardware that a need avoids because it does not suit its environment.
type exclusions struct {
	snapshot *fsm.Tree // nil if there is none
	// unbuilt holds the reasons why the snapshot does not run on a GPU, by compute capability.
	unbuilt    map[string]message.Message
	mismatches []mismatch
	// exhausted is set if the mismatches are ignored, because they leave too few machines.
	exhausted bool
}

func (x *exclusions) any() bool { return len(x.unbuilt)+len(x.mismatches) > 0 }

// exclude sets the exclusions of a new need. They apply only while they leave enough hardware, so
// they decide where a run starts but never whether: the program may not use the code in question.
// What was read from the snapshot gives way before what has failed.
func (fh *failureHistory) exclude(n *need, batch uint64, user string, spec *fsm.Spec) {
	x := &n.excluded
	if id := spec.Snapshot(); id != "" {
		x.snapshot = fh.view.Tree(id)
	}
	for _, m := range fh.mismatches {
		if (m.Tree == "" && m.Batch == batch) || (x.snapshot != nil && m.Tree == x.snapshot.ID) {
			x.mismatches = append(x.mismatches, m)
		}
	}
	if x.snapshot != nil && n.gpus > 0 {
		x.unbuilt = fh.unbuilt(x.snapshot.Platform)
	}
	if len(x.unbuilt) > 0 && !fh.hasSubstitute(n, user, spec) {
		x.unbuilt = nil
	}
	if len(x.mismatches) > 0 && !fh.hasSubstitute(n, user, spec) {
		x.mismatches = nil
		x.exhausted = true
	}
}

// unbuilt returns the reasons why an environment does not run on some of the cluster's GPUs, by
// compute capability.
func (fh *failureHistory) unbuilt(p fsm.Platform) map[string]message.Message {
	if p.CUDA == "" {
		return nil
	}
	if fh.capabilities == nil {
		fh.capabilities = map[string]bool{}
		for _, m := range fh.machines {
			for i := range m.GPUs {
				fh.capabilities[m.GPUs[i].Capability] = true
			}
		}
	}
	reasons := map[string]message.Message{}
	for _, capability := range sortedKeys(fh.capabilities) {
		if why := notBuiltFor(p, capability); !why.IsZero() {
			reasons[capability] = why
		}
	}
	return reasons
}

// hasSubstitute reports whether enough machines suit a need despite its exclusions. Those that are
// busy, drained or offline count, since waiting for them is better than failing.
func (fh *failureHistory) hasSubstitute(n *need, user string, spec *fsm.Spec) bool {
	able := 0
	for _, m := range fh.machines {
		absent := func(path string) bool {
			has, checked := m.inputs.Directories[Directory{user, path}.Key()]
			return checked && !has
		}
		if n.couldUse(m.Node) && !slices.ContainsFunc(spec.LocalData, absent) {
			able++
			if able == n.nodes {
				return true
			}
		}
	}
	return false
}

// HasOtherHardware reports whether the experiment of an attempt with a mismatch could start again
// on hardware that has none. It is false if the planner has already sent it back to the same
// hardware.
func HasOtherHardware(v fsm.View, a *fsm.Attempt) bool {
	for old := range v.Attempts(a.Experiment) {
		if old.Discarded() && old.Mismatch && old.Node == a.Node && slices.Equal(modelsOf(v, old), modelsOf(v, a)) {
			return false
		}
	}
	d := &newSurvey(Input{View: v}).newPass().demand
	q := v.Queued(v.Experiment(a.Experiment))
	return len(d.needOf(d.batchOf(q.Submission), q).excluded.mismatches) > 0
}

// modelsOf returns the models of the GPUs of an attempt's first machine.
func modelsOf(v fsm.View, a *fsm.Attempt) (models []string) {
	for _, g := range cmp.Or(v.Node(a.Node), &fsm.Node{}).GPUs {
		if slices.Contains(a.GPUs, g.UUID) {
			models = append(models, g.Model())
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(models)))
}

// couldUse reports whether a machine would suit the need if it were idle and in service.
func (n *need) couldUse(node *fsm.Node) bool {
	m := &machine{Node: node}
	m.addCards()
	if m.NoExec || !n.admits(m) || (n.usesSnapshot(m) && !incompatible(n.excluded.snapshot, node, n.gpus > 0).IsZero()) {
		return false
	}
	return len(n.askedOf(m)) >= n.gpus && (n.gpus > 0 || m.CPUSlots > 0)
}

// usesSnapshot is like uses, for the snapshot of the environment.
func (n *need) usesSnapshot(m *machine) bool { return !n.kitCopy || !m.Kit }

// lacksLibrary returns the reason why a whole machine is excluded, or the zero message.
func (n *need) lacksLibrary(m *machine) message.Message {
	for _, x := range n.excluded.mismatches {
		if x.Mismatch == fsm.MismatchLibrary && x.node.ID == m.ID {
			return message.New("plan.node_lacks_library", "experiment", x.Experiment, "node", m.Name)
		}
	}
	return message.Message{}
}

// unsuitable reports whether a GPU is excluded. It returns the mismatch, if that is the reason.
func (n *need) unsuitable(c *card) (*mismatch, bool) {
	for i := range n.excluded.mismatches {
		x := &n.excluded.mismatches[i]
		// Without a snapshot, each machine has an environment of its own.
		everywhere := x.Mismatch == fsm.MismatchKernels && x.Tree != "" && n.usesSnapshot(c.on)
		if x.Model != "" && x.Model == c.Model() && (everywhere || x.node.ID == c.on.ID) {
			return x, true
		}
	}
	_, unbuilt := n.excluded.unbuilt[c.Capability]
	return nil, unbuilt && n.usesSnapshot(c.on)
}

func (n *need) suits(c *card) bool {
	_, unsuitable := n.unsuitable(c)
	return !unsuitable
}

// freeButUnsuitable reports whether a machine has a free GPU that the need's exclusions rule out.
func (n *need) freeButUnsuitable(m *machine) bool {
	whole := !n.lacksLibrary(m).IsZero()
	return slices.ContainsFunc(m.cards, func(c *card) bool { return len(c.runs) == 0 && (whole || !n.suits(c)) })
}

// whyUnsuitable counts the excluded ones among some GPUs, and returns the reason for the first. It
// does not quote an error, which may be that of a private run.
func (n *need) whyUnsuitable(cards ...*card) (why message.Message, count int) {
	for _, c := range cards {
		x, unsuitable := n.unsuitable(c)
		if !unsuitable {
			continue
		}
		count++
		switch {
		case count > 1:
		case x == nil:
			why = n.excluded.unbuilt[c.Capability]
		default:
			why = x.reason(c)
		}
	}
	return why, count
}

// reason returns why a mismatch excludes a GPU.
func (x *mismatch) reason(c *card) message.Message {
	why := message.New("plan.gpu_kernels_failed", "model", c.Name, "experiment", x.Experiment)
	if x.Mismatch == fsm.MismatchDriver {
		why = message.New("plan.gpu_driver_failed", "model", c.Name, "experiment", x.Experiment)
	}
	if x.Guessed {
		return message.New("plan.gpu_model_guessed", "reason", why)
	}
	return why
}

// givesUp returns the reason why an experiment that a mismatch has requeued is not tried again, or
// the zero message.
func (fh *failureHistory) givesUp(q *fsm.Queued, n *need) message.Message {
	if !n.excluded.exhausted && len(n.excluded.mismatches) < 2 {
		return message.Message{}
	}
	a := fh.view.Mismatched(q.Experiment)
	if a == nil {
		return message.Message{}
	}
	if n.excluded.exhausted {
		return message.New("exit.nothing_suitable", "error", a.Message, "experiment", q.ID)
	}
	// The machine on which the user works with the environment is the most likely to run it.
	source := func(m *machine) bool { return took(n.excluded.snapshot, m.ID) && n.couldUse(m.Node) }
	nodes := fh.unlikeFailures(n, q.Batch, a.Message)
	worked := func(a *fsm.Attempt) bool {
		return !a.Mismatch && !a.StartedAt.IsZero() && a.EndedAt.Sub(a.StartedAt) > fsm.SoonFailed
	}
	if nodes == nil || slices.ContainsFunc(fh.machines, source) || fh.count(q.Batch, fsm.Running, fsm.Completed) > 0 ||
		slices.ContainsFunc(slices.Collect(fh.view.Attempts(q.ID)), worked) {
		return message.Message{}
	}
	return message.New("exit.same_on_unlike", "error", a.Message, "nodes", nodes)
}

// unlikeFailures returns the names of two machines on which a submission has failed with an error
// although they differ in what the error is about, or nil.
func (fh *failureHistory) unlikeFailures(n *need, batch uint64, err message.Message) []string {
	key := fsm.ErrorKey(err)
	same := slices.DeleteFunc(slices.Clone(n.excluded.mismatches), func(x mismatch) bool {
		return x.Batch != batch || fsm.ErrorKey(fh.view.StrikeError(x.node.ID, x.Strike)) != key
	})
	for i, x := range same {
		for _, y := range same[:i] {
			if x.node != y.node && (x.Model != y.Model || (x.Mismatch != fsm.MismatchKernels && x.node.Platform != y.node.Platform)) {
				return []string{y.node.Name, x.node.Name}
			}
		}
	}
	return nil
}
