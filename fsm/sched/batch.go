package sched

import (
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// demand turns pending experiments into batches and needs, and caches both for one pass.
type demand struct {
	s        *survey
	plan     *Plan     // receives the time to plan again
	reserver *reserver // its claims so far are part of each need

	batches map[uint64]*batch
	needs   map[needKey]*need
	// lastBatch and lastNeed cache the last lookups, since neighbors in the queue usually share
	// them.
	lastBatch *batch
	lastNeed  *need
	// siblings lists the running experiments of each batch that has max_parallel.
	siblings map[uint64][]uint64
	// allowances holds the limits of the users and projects whose experiments were seen.
	allowances allowances
	// closed holds needKey.closed by user.
	closed map[string]string
}

func newDemand(s *survey, plan *Plan, rs *reserver) demand {
	d := demand{
		s: s, plan: plan, reserver: rs, allowances: s.newAllowances(),
		batches: map[uint64]*batch{}, needs: map[needKey]*need{}, siblings: map[uint64][]uint64{}, closed: map[string]string{},
	}
	for _, r := range s.runs {
		if r.batch.Spec.MaxParallel > 0 {
			d.siblings[r.batch.ID] = append(d.siblings[r.batch.ID], r.experiment)
		}
	}
	return d
}

// batch is the per-pass state of one submission, shared by all its experiments.
type batch struct {
	id      uint64
	user    string
	spec    *fsm.Spec
	need    *need             // of its last experiment without an attempt
	faults  map[string]*Fault // machines that fail it, by node ID
	running []uint64          // running experiments, including this plan's
	parents []uint64          // not completed yet
	lost    uint64            // a parent that can never complete and so blocks it; 0 for none
	// preparing says what it waits for although its parents have ended, and prepared what ends that.
	preparing, prepared message.Message
	// allowances holds the limits of the batch's user and project.
	allowances []*allowance
	// stuck is set once one of its experiments, with the need it was submitted with, has found no
	// slot or has hit a limit.
	stuck bool
}

func (b *batch) full() bool { return b.spec.MaxParallel > 0 && len(b.running) >= b.spec.MaxParallel }

func (d *demand) needOf(b *batch, q *fsm.Queued) *need {
	e := q.Experiment
	entries := d.reserver.entriesOf(q)
	var recipient uint64
	if d.reserver.slicer.recipients[q.ID] != nil {
		recipient = q.ID
	}
	spec := b.spec
	typical := q.Ordinary || (e.Attempts == 0 && e.Needs == nil && e.Data == nil)
	if typical && b.need != nil && b.need.entries == entries && b.need.recipient == recipient {
		return b.need
	}
	if e.Needs != nil || e.Data != nil || e.Copies != nil {
		spec = &q.Submission.Spec
	}
	k := keyOf(spec, d.s.hasGPU)
	k.entries = entries
	k.share = d.s.shareOf(q, &k)
	k.leastMemory = e.LeastMemory
	k.inputText = inputText(b, spec)
	k.recipient = recipient
	k.closed = d.closedTo(b.user)
	k.account = d.s.outsiders[b.user]
	if typical {
		b.need = d.intern(k, b, spec, nil)
		return b.need
	}
	last := d.s.view.Attempt(e.Token)
	switch rebooted := last != nil && d.s.view.Rebooted(last, e.AvoidNode); {
	case last != nil && last.Class == fsm.ClassPaused: // its files are there
		k.home = last.Node
	case rebooted && last.Class == fsm.ClassPreempted: // an orderly reboot
		k.home = e.AvoidNode
	case rebooted, last != nil && (last.Class == fsm.ClassNodeLost || last.Class == fsm.ClassSupervisorLost):
		// The machine works again if it is in service, but the run may have brought it down.
		k.avoid = e.AvoidNode
	case last != nil && last.Class == fsm.ClassNeighbor: // the cause has been stopped, so do not wait for another machine
		k.avoid = e.AvoidNode
		k.harmed = true
	case e.AvoidNode != "":
		k.avoid = e.AvoidNode
		k.strictly = e.NotBefore.Add(d.s.limits.AvoidFor).After(d.s.now)
	}
	if from := d.s.view.StagingSource(e); from != nil {
		var home []string
		for _, part := range from.Parts() {
			home = append(home, part.Node)
		}
		if e.Staging != nil {
			home = slices.Clone(e.Staging.Nodes)
		}
		k.home = strings.Join(slices.DeleteFunc(home, func(id string) bool { return id == k.avoid }), " ")
	}
	if holder := d.s.view.OutputHolder(e); holder != nil {
		k.home = holder.Node
		k.stays = true
		if k.avoid == k.home {
			k.avoid = ""
		}
	}
	lacks := d.lacksOf(e)
	for _, id := range sortedKeys(lacks) {
		k.lackText += id + lacks[id].Reason.Encode()
	}
	return d.intern(k, b, spec, lacks)
}

// lacksOf returns the machines that recently lacked a prerequisite of e. They are retried later,
// since it may have been installed.
func (d *demand) lacksOf(e *fsm.Experiment) map[string]fsm.Lack {
	lacks := map[string]fsm.Lack{}
	for _, l := range e.Lacks {
		if d.s.timer.future.estimator != nil { // no start time rests on that hope
			lacks[l.Node] = l
		} else if again := l.At.Add(d.s.limits.AvoidFor); again.After(d.s.now) {
			lacks[l.Node] = l
			d.plan.wake(d.s.now, again)
		}
	}
	return lacks
}

func (d *demand) intern(k needKey, b *batch, spec *fsm.Spec, lacks map[string]fsm.Lack) *need {
	k.faultText = faultText(b.faults) + d.s.failures.mismatchText(b.id)
	if d.s.suffersOutage(b.id) {
		k.outage = b.id
	}
	if d.lastNeed != nil && d.lastNeed.needKey == k {
		return d.lastNeed
	}
	n := d.needs[k]
	if n == nil {
		n = newNeed(d.s.view, k, spec)
		n.faults = b.faults
		n.lacks = lacks
		d.s.failures.exclude(n, b.id, b.user, spec)
		if k.inputText != "" {
			d.s.require(n, b, spec)
		}
		d.needs[k] = n
	}
	d.lastNeed = n
	return n
}

func newNeed(v fsm.View, k needKey, spec *fsm.Spec) *need {
	n := &need{needKey: k, where: spec.Where}
	if k.gpus > 0 {
		n.indexes = indexesOf(spec.Device)
	}
	if k.node == "" {
		return n
	}
	if named := v.FindNode(k.node); named != nil {
		n.nodeID = named.ID
	}
	return n
}

func (d *demand) batchOf(stored *fsm.Batch) *batch {
	if d.lastBatch != nil && d.lastBatch.id == stored.ID {
		return d.lastBatch
	}
	b := d.batches[stored.ID]
	if b == nil {
		b = d.newBatch(stored)
	}
	d.lastBatch = b
	return b
}

func (d *demand) newBatch(stored *fsm.Batch) *batch {
	id := stored.ID
	spec := &stored.Spec
	if shared := d.s.view.Batch(id); stored.Count > 1 && shared != nil { // stored may be an edited copy
		spec = &shared.Spec
	}
	b := &batch{id: id, user: stored.User, spec: spec, allowances: d.allowancesOf(stored.User, spec.ProjectName()), running: d.siblings[id], faults: d.s.failures.faultsWith(id, spec)}
	b.parents, b.lost = d.s.view.Waits(spec)
	if len(b.parents) == 0 {
		b.preparing, b.prepared = d.s.awaitedInputs(stored)
	}
	b.parents = slices.DeleteFunc(b.parents, func(id uint64) bool { return d.s.ended[id] && !slices.Contains(spec.AfterFailure, id) })
	if stored.Count > 1 { // a single run is not looked up again
		d.batches[id] = b
	}
	return b
}

// lostParent returns the reason why a batch can never start.
func (s *survey) lostParent(b *batch) message.Message {
	switch e := s.view.Experiment(b.lost); {
	case e == nil:
		return message.New("plan.dependency_not_found", "experiment", b.lost)
	case e.Status == fsm.Failed:
		return message.New("plan.dependency_failed", "experiment", b.lost)
	case e.Outcome() == fsm.Completed:
		return message.New("plan.dependency_completed", "experiment", b.lost)
	}
	return message.New("plan.dependency_cancelled", "experiment", b.lost)
}
