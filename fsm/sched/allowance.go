package sched

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// allowance is how many GPUs a person or a project may use at once, and uses. There is one only for whoever has a limit.
type allowance struct {
	fsm.Subject
	fsm.Bound
	used    int64 // by attempts that are open, and by those of this plan
	waiting int   // experiments that have found it used up so far
	// reserved is for the first waiting experiment that needs several GPUs, or else smaller ones of the same person would use up the limit
	// for ever.
	reserved    int64
	reservedFor uint64
}

// room says whether an experiment may use so many GPUs more.
func (a *allowance) room(gpus int64, experiment uint64) bool {
	return a.Allows(a.used+a.reserved+gpus) || a.reservedFor == experiment && a.Allows(a.used+gpus)
}

// allowances remembers what each person and project of a pass may use. Nobody's GPUs are counted while there are no limits.
type allowances struct {
	used map[fsm.Subject]int64
	of   map[fsm.Subject]*allowance
	// stopped has the allowances of each workload that was found at a limit.
	stopped map[fsm.Workload][]*allowance
	// last is what was found last, for a person in a project: neighbours in the queue mostly share both.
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
		for _, r := range s.runs {
			add(r.batch, r.gpus)
		}
		for _, h := range s.notLoaded { // sums are the same in any order
			add(h.batch, h.gpus)
		}
		return allowances{used: used, of: map[fsm.Subject]*allowance{}, stopped: map[fsm.Workload][]*allowance{}}
	}
	return allowances{}
}

// allowancesOf gives those that count for the experiments which a person has in a project.
func (d *demand) allowancesOf(user, project string) []*allowance {
	s := &d.allowances
	if s.used == nil || s.user == user && s.project == project {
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
	s.last, s.user, s.project = found, user, project
	return found
}

// gpusAtOnce is how many GPUs a need takes on all its machines.
func (n *need) gpusAtOnce() int64 { return int64(n.gpus) * int64(n.nodes) }

// overLimit gives the allowance that keeps an experiment from starting, nil for none.
func (b *batch) overLimit(n *need, experiment uint64) *allowance {
	for _, a := range b.allowances {
		if gpus := n.gpusAtOnce(); gpus > 0 && !a.room(gpus, experiment) {
			return a
		}
	}
	return nil
}

// usedUp says whether an experiment that needs GPUs is certain to find a limit used up, and has nothing to reserve there.
func (s *allowances) usedUp(q *fsm.Queued) (full bool) {
	for _, a := range s.stopped[q.Workload] {
		if q.Slots > 1 && a.reservedFor == 0 {
			return false
		}
		full = full || !a.room(1, q.ID)
	}
	return full
}

// use counts an experiment that gets its slots.
func (b *batch) use(n *need, experiment uint64) {
	b.running = append(b.running, experiment)
	for _, a := range b.allowances {
		if a.used += n.gpusAtOnce(); a.reservedFor == experiment {
			a.reserved, a.reservedFor = 0, 0
		}
	}
}

// reserve keeps for an experiment that waits what its person and its project may use, unless it never starts.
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
			a.reserved, a.reservedFor = n.gpusAtOnce(), experiment
		}
	}
}

// possible says whether enough machines that are not reserved could serve a need, busy or not.
func (s *survey) possible(n *need) bool {
	if !n.judged {
		fit := 0
		for i := 0; i < len(s.machines) && fit < n.nodes; i++ {
			if m := s.machines[i]; n.barredBy(m.reservations) == nil && s.judge(n, m).fits() {
				fit++
			}
		}
		n.judged, n.couldStart = true, fit >= n.nodes
	}
	return n.couldStart
}

// atLimit says why an experiment waits for its person or its project to use fewer GPUs.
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

// missingAllowance says which experiments' ends would give an experiment room within a limit, and how many GPUs they must free.
func (ex *explainer) missingAllowance(a *allowance, n *need) (blocking []uint64, start message.Message, lack int) {
	gpus := n.gpusAtOnce()
	if !a.Allows(gpus) {
		return nil, message.New("plan.raise_limit"), 0
	}
	blocking, lack = ex.holders(a), int(max(1, a.used+gpus-a.Most))
	if a.Allows(a.used + gpus) {
		blocking, lack = distinct(append(blocking, a.reservedFor)), int(a.used+a.reserved+gpus-a.Most)
	}
	return blocking, whenEnded(message.New("plan.fewer_gpus_used", "count", lack, "who", a.Name()), blocking, lack), lack
}

// holders are the experiments whose ends give an allowance room, those that start now included.
func (ex *explainer) holders(of *allowance) []uint64 {
	var ids []uint64
	for _, r := range ex.s.runs {
		if r.gpus > 0 && (of.User != "" && r.batch.User == of.User || of.Project != "" && r.batch.Spec.ProjectName() == of.Project) {
			ids = append(ids, r.experiment)
		}
	}
	return distinct(ids)
}
