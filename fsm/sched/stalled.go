package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// withdraw takes back what silent machines have kept from starting. What is started may be running, and is theirs until
// there is proof of its end.
func (p *pass) withdraw() {
	for _, r := range p.runs {
		a := r.attempt
		if !r.assigned {
			continue
		}
		var m *machine
		for _, part := range slices.Backward(a.Parts()) {
			if on := p.byID[part.Node]; on != nil && !on.silent.IsZero() {
				m = on
			}
		}
		if m == nil {
			p.withdrawStalled(a)
			continue
		}
		w := Withdrawal{Token: a.Token, Reason: message.New("plan.silent_before_start", "node", m.Name, "silence", m.silent)}
		if len(a.Gang) > 0 {
			w.Node = m.ID
			if a.On(m.ID).State() == fsm.AttemptStarted {
				w.Reason = message.New("plan.silent_before_gang_ready", "node", m.Name, "silence", m.silent)
			}
		}
		p.plan.Withdrawals = append(p.plan.Withdrawals, w)
	}
}

// withdrawStalled takes back what a machine has had for a minute without starting it, or getting on with the code, the files or the checkpoint
// that it needs, when another machine could take it. Nothing of it runs, and a start that comes later is refused.
func (p *pass) withdrawStalled(a *fsm.Attempt) {
	m := p.stalledBy(a)
	if m == nil || !p.demand.substitute(a) {
		return
	}
	w := Withdrawal{Token: a.Token, Reason: message.New("plan.not_started", "node", m.Name), Stalled: true}
	if len(a.Gang) > 0 {
		w.Node = m.ID
	}
	p.plan.Withdrawals = append(p.plan.Withdrawals, w)
}

// stalledBy gives the machine that keeps an attempt from starting, nil if there is none or it is too early to tell.
func (s *survey) stalledBy(a *fsm.Attempt) *machine {
	if s.view.Version() < fsm.VersionOfStalls {
		return nil // a machine with an older program does not say how it gets on
	}
	if s.now.Sub(a.AssignedAt) < s.limits.Stalled {
		return nil
	}
	for _, part := range a.Parts() {
		if m := s.byID[part.Node]; m != nil && part.State() == fsm.AttemptAssigned && m.begins != nil && s.idle(a, m) >= s.limits.Stalled {
			return m
		}
	}
	return nil
}

// idle says for how long a machine has not got on with an attempt.
func (s *survey) idle(a *fsm.Attempt, m *machine) time.Duration {
	idle, inHand := m.begins[a.Token]
	switch first := a.Parts()[0]; {
	case !inHand:
		return s.now.Sub(a.AssignedAt)
	case idle >= 0:
		return idle
	case first.State() == fsm.AttemptAssigned:
		return 0 // all wait for rank 0
	default:
		return s.now.Sub(first.StartedAt)
	}
}

// substitute says whether other machines than those that have an attempt could take it, busy or not.
func (d *demand) substitute(a *fsm.Attempt) bool {
	e := d.s.view.Experiment(a.Experiment)
	if e == nil {
		return false
	}
	q := d.s.view.Queued(e)
	n := d.needOf(d.batchOf(q.Submission), q)
	stalled, others := d.s.stalledBy(a), 0
	for _, m := range d.s.machines {
		if m != stalled && d.s.judge(n, m).fits() {
			others++
		}
	}
	return others >= n.nodes
}
