package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// allowance holds the GPU limit and current GPU use of a user or project. It exists only for
// subjects that have a limit.
type allowance struct {
	fsm.Subject
	fsm.Bound
	used    int64 // by open attempts and this plan's assignments
	waiting int   // experiments blocked by the limit so far
	// reserved is set aside for the first pending multi-GPU experiment. Otherwise smaller
	// experiments of the same user could use up the limit forever.
	reserved    int64
	reservedFor uint64
}

// room reports whether an experiment may use gpus additional GPUs.
func (a *allowance) room(gpus int64, experiment uint64) bool {
	return a.Allows(a.used+a.reserved+gpus) || (a.reservedFor == experiment && a.Allows(a.used+gpus))
}

// counts reports whether a run uses the allowance.
func (a *allowance) counts(r *run) bool {
	isOfUser := r.gpus > 0 && a.User != "" && r.batch.User == a.User && !r.beyondLimit()
	isOfProject := r.gpus > 0 && a.Project != "" && r.batch.Spec.ProjectName() == a.Project
	return isOfUser || isOfProject
}

// allowances caches the allowance of each user and project during a pass. GPU use is not counted if
// there are no limits.
type allowances struct {
	used map[fsm.Subject]int64
	// borrowed holds the GPUs that each user's runs have borrowed beyond the limit. They count only
	// against the limits of projects.
	borrowed map[string]int64
	of       map[fsm.Subject]*allowance
	// stopped holds the allowances of each workload that has hit a limit.
	stopped map[fsm.Workload][]*allowance
	// last caches the latest lookup, for user and project, since adjacent queue entries usually
	// share both.
	last          []*allowance
	user, project string
}

func (s *survey) newAllowances() allowances {
	if s.notLoaded != nil {
		used := map[fsm.Subject]int64{}
		add := func(b *fsm.Batch, gpus int64) {
			used[fsm.Subject{User: b.User}] += gpus
			used[fsm.Subject{Project: b.Spec.ProjectName()}] += gpus
		}
		borrowed := map[string]int64{}
		for _, r := range s.runs {
			add(r.batch, r.gpus)
			if s.pauses.slice > 0 && r.beyondLimit() {
				used[fsm.Subject{User: r.batch.User}] -= r.gpus
				borrowed[r.batch.User] += r.gpus
			}
		}
		for _, h := range s.notLoaded { // sums are the same in any order
			add(h.batch, h.gpus)
		}
		return allowances{used: used, borrowed: borrowed, of: map[fsm.Subject]*allowance{}, stopped: map[fsm.Workload][]*allowance{}}
	}
	return allowances{}
}

// allowancesOf returns the allowances that apply to a user's experiments in a project.
func (d *demand) allowancesOf(user, project string) []*allowance {
	s := &d.allowances
	if s.used == nil || (s.user == user && s.project == project) {
		return s.last
	}
	var found []*allowance
	for _, subject := range []fsm.Subject{{User: user}, {Project: project}} {
		a, known := s.of[subject]
		if !known {
			if bound := d.s.view.LimitsOf(subject).GPUs; bound.Most != fsm.Unlimited {
				a = &allowance{Subject: subject, Bound: bound, used: s.used[subject]}
			}
			s.of[subject] = a
		}
		if a != nil {
			found = append(found, a)
		}
	}
	s.last = found
	s.user = user
	s.project = project
	return found
}

// gpusAtOnce returns the number of GPUs that a need takes across all its machines.
func (n *need) gpusAtOnce() int64 { return int64(n.gpus) * int64(n.nodes) }

// overLimit returns the allowance that prevents an experiment from starting, or nil if there is
// none.
func (b *batch) overLimit(n *need, experiment uint64) *allowance {
	for _, a := range b.allowances {
		if gpus := n.gpusAtOnce(); gpus > 0 && !a.room(gpus, experiment) {
			return a
		}
	}
	return nil
}

// usedUp reports whether an experiment that needs GPUs is certain to hit a limit and has nothing to
// reserve within it.
func (s *allowances) usedUp(q *fsm.Queued) (full bool) {
	for _, a := range s.stopped[q.Workload] {
		if q.Slots > 1 && a.reservedFor == 0 {
			return false
		}
		full = full || !a.room(1, q.ID)
	}
	return full
}

// use accounts for an experiment that is assigned its slots.
func (b *batch) use(n *need, experiment uint64) {
	b.running = append(b.running, experiment)
	for _, a := range b.allowances {
		a.used += n.gpusAtOnce()
		if a.reservedFor == experiment {
			a.reserved, a.reservedFor = 0, 0
		}
	}
}

// mayReserve reports whether a visit could reserve part of a limit for an experiment. That affects
// pauses and copies even while no GPU is free.
func (p *pass) mayReserve(q *fsm.Queued) bool {
	if p.demand.allowances.used == nil || (q.Slots == 1 && !p.packed) {
		return false
	}
	return slices.ContainsFunc(p.demand.allowancesOf(q.User, q.Project), func(a *allowance) bool { return a.reservedFor == 0 })
}

// reserve sets aside part of the user's and the project's allowance for a pending experiment,
// unless it can never start.
func (p *pass) reserve(b *batch, n *need, experiment uint64) {
	if len(b.allowances) == 0 || n.gpus == 0 || !p.possible(n) {
		return
	}
	for _, a := range b.allowances {
		if !a.Allows(n.gpusAtOnce()) {
			return
		}
	}
	for _, a := range b.allowances {
		if a.reservedFor == 0 {
			a.reserved = n.gpusAtOnce()
			a.reservedFor = experiment
		}
	}
}

// beyondLimit reports whether a run was started beyond its user's limit.
func (r *run) beyondLimit() bool { return r.borrowed && r.backfill != fsm.BackfillPausable }

// stillOverLimit reports whether a run was started beyond its user's limit, which is still
// exceeded.
func (d *demand) stillOverLimit(r *run) bool {
	return r.beyondLimit() && slices.ContainsFunc(d.allowancesOf(r.batch.User, r.batch.Spec.ProjectName()), func(a *allowance) bool {
		return a.User != "" && !a.Allows(a.used+d.allowances.borrowed[a.User])
	})
}

// mayBorrow reports whether an experiment may use GPUs that it has to give back by a pause. It may
// not if that has just failed, because it would lose its work again.
func (s *survey) mayBorrow(q *fsm.Queued) bool {
	if s.pauses.slice == 0 || !s.hasGPU || q.Submission.Spec.Device.Kind == fsm.DeviceCPU || !s.view.ResumableIn(q.Experiment, q.Submission).OK() {
		return false
	}
	last := s.view.Attempt(q.Token)
	return last == nil || !last.Borrowed || last.Class != fsm.ClassPreempted
}

// borrows reports whether an experiment that is at its user's limit, and at no other, may exceed
// it.
func (p *pass) borrows(q *fsm.Queued, n *need, b *batch) bool {
	over := b.exceeded(n, q.ID)
	return len(over) == 1 && over[0].User != "" && over[0].Allows(n.gpusAtOnce()) && p.mayBorrow(q)
}

// exceeded returns all allowances that have no room for an experiment.
func (b *batch) exceeded(n *need, experiment uint64) []*allowance {
	return slices.DeleteFunc(slices.Clone(b.allowances), func(a *allowance) bool { return a.room(n.gpusAtOnce(), experiment) })
}

// lendIdle gives the GPUs that no other experiment can use to resumable ones beyond their users'
// limits.
func (p *pass) lendIdle(queue []*fsm.Queued) {
	if p.pauses.slice == 0 || len(p.demand.allowances.stopped) == 0 {
		return
	}
	started := p.plan.started()
	for _, q := range queue {
		if p.placer.freeCards == 0 || (p.most > 0 && len(p.plan.Assignments) >= p.most) {
			return
		}
		if p.demand.allowances.stopped[q.Workload] == nil || started[q.ID] || p.slicer.awaited[q.ID] != nil || p.stager.waits[q.ID] != nil || !p.mayBorrow(q) {
			continue
		}
		b := p.demand.batchOf(q.Submission)
		n := p.demand.needOf(b, q)
		if p.hindrance(q, b) != noSlot || !p.borrows(q, n, b) {
			continue
		}
		on := p.placer.find(q, n)
		if on == nil {
			continue
		}
		if p.awaitFiles(q, n, on) {
			continue
		}
		r := p.start(q, n, on)
		r.borrowed = true
		if r.backfill == fsm.BackfillPausable {
			r.backfill = "" // it gives way to every experiment
		}
		a := &p.plan.Assignments[len(p.plan.Assignments)-1]
		a.Borrowed = true
		a.Backfill = r.backfill
		b.running = append(b.running, q.ID)
		for _, a := range b.allowances {
			if a.counts(r) {
				a.used += r.gpus
			}
		}
		if p.watch[q.ID] {
			p.outcomes[q.ID] = outcome{cause: starts, batch: b, queued: q, need: n, on: on}
		}
	}
}

// swapWithin pauses runs that count against the limits at which an experiment waits, so that a user
// whose trainings fill the limit can still run a test.
func (p *pass) swapWithin(q *fsm.Queued, n *need, b *batch) {
	if !p.slicer.mayPause(q) || (p.borrows(q, n, b) && p.placer.find(q, n) != nil) {
		return
	}
	// The paused runs free at least as many GPUs as the experiment takes.
	if over := b.exceeded(n, q.ID); !slices.ContainsFunc(over, func(a *allowance) bool { return !a.room(0, q.ID) }) {
		p.slicer.pauseFor(q, n, over)
	}
}

// possible reports whether enough unreserved machines, busy or not, could satisfy a need.
func (s *survey) possible(n *need) bool {
	if !n.judged {
		fit := 0
		for i := 0; i < len(s.machines) && fit < n.nodes; i++ {
			if m := s.machines[i]; n.barredBy(m.reservations) == nil && s.judge(n, m).fits() {
				fit++
			}
		}
		n.judged = true
		n.couldStart = fit >= n.nodes
	}
	return n.couldStart
}

// atLimit returns the wait reason of an experiment that is blocked by its user's or project's GPU
// limit.
func (a *allowance) atLimit(n *need) message.Message {
	gpus := n.gpusAtOnce()
	if !a.Allows(gpus) {
		return message.New("plan.above_limit", "gpus", gpus, "limit", a.Of.Whose(), "most", a.Most)
	}
	said := message.New("plan.at_limit", "who", a.Name(), "used", a.used, "most", a.Most, "limit", a.Of.Whose())
	switch {
	case a.Allows(a.used + gpus):
		return message.New("plan.limit_reserved", "reason", said, "experiment", a.reservedFor)
	case a.used < a.Most:
		return message.New("plan.near_limit", "reason", said, "gpus", gpus)
	}
	return said
}

// missingAllowance returns the experiments that must finish for an experiment to fit within a
// limit, and a description of what they must free.
func (ex *explainer) missingAllowance(a *allowance, n *need) (blocking []uint64, start message.Message) {
	gpus := n.gpusAtOnce()
	if !a.Allows(gpus) {
		return nil, message.New("plan.raise_limit")
	}
	blocking = ex.holders(a)
	lack := int(max(1, a.used+gpus-a.Most))
	if a.Allows(a.used + gpus) {
		blocking = distinct(append(blocking, a.reservedFor))
		lack = int(a.used + a.reserved + gpus - a.Most)
	}
	return blocking, whenEnded(message.New("plan.fewer_gpus_used", "count", lack, "who", a.Name()), blocking, lack)
}

// holders returns the experiments that use an allowance, including those that this plan starts.
func (ex *explainer) holders(of *allowance) []uint64 {
	var ids []uint64
	for _, r := range ex.s.runs {
		if of.counts(r) {
			ids = append(ids, r.experiment)
		}
	}
	return distinct(ids)
}
