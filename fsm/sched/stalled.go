package sched

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// withdraw takes back the attempts that unreachable machines have kept from starting. A started
// attempt may be running, and stays on its machine until there is proof that it ended.
func (p *pass) withdraw() {
	for _, r := range p.runs {
		a := r.attempt
		if !r.assigned || p.withdrawBlocked(a) {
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

// withdrawStalled takes back an attempt that a machine has held for a minute without starting it or
// making progress on fetching its code, files or checkpoint, provided that another machine could
// take it. None of it is running, and a late start is rejected.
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

// stalledBy returns the machine that keeps an attempt from starting, or nil if there is none or it
// is too early to tell.
func (s *survey) stalledBy(a *fsm.Attempt) *machine {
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

// idle returns how long a machine has made no progress on an attempt.
func (s *survey) idle(a *fsm.Attempt, m *machine) time.Duration {
	idle, reported := m.begins[a.Token]
	switch first := a.Parts()[0]; {
	case !reported:
		return s.now.Sub(a.AssignedAt)
	case idle >= 0:
		return idle
	case first.State() == fsm.AttemptAssigned:
		return 0 // all ranks wait for rank 0
	default:
		return s.now.Sub(first.StartedAt)
	}
}

// substitute reports whether enough machines other than the stalled one, busy or not, could take an
// attempt.
func (d *demand) substitute(a *fsm.Attempt) bool {
	e := d.s.view.Experiment(a.Experiment)
	if e == nil {
		return false
	}
	q := d.s.view.Queued(e)
	n := d.needOf(d.batchOf(q.Submission), q)
	stalled := d.s.stalledBy(a)
	others := 0
	for _, m := range d.s.machines {
		if m != stalled && d.s.judge(n, m).eligible() {
			others++
		}
	}
	return others >= n.nodes
}
