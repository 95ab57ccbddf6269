package leader

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// take is the worker with a new attempt: record, Start, launch.
func (s *sim) take(p *share) {
	p.held, p.start = true, s.since(p.node)
	s.askStart(p)
}

func (s *sim) askStart(p *share) {
	if p.launched || p.revoked {
		return
	}
	// Start goes to whoever leads, and is repeated until it was answered: both ways may fail.
	if s.majority(p.node) && s.chance(0.9) {
		s.after(s.delay(), -1, func() {
			if !s.majority(s.leader) {
				return
			}
			s.index++
			if p.of.closed > 0 || p.closed > 0 {
				return // refused: it is dropped
			}
			if p.started == 0 {
				p.started = s.index
			}
			if s.majority(p.node) && s.chance(0.9) {
				s.after(s.delay(), p.node, func() { s.gather(p) })
			}
		})
	}
	s.after(s.upTo(10*time.Second), p.node, func() { s.askStart(p) })
}

// gather waits until this machine's replica shows that all parts are ready.
func (s *sim) gather(p *share) {
	switch {
	case len(p.of.parts) == 1 || s.noGather:
		s.launch(p)
	case p.of.started() > 0 && s.majority(p.node):
		s.after(s.delay(), p.node, func() { s.launch(p) })
	case p.of.closed == 0:
		s.after(s.upTo(5*time.Second), p.node, func() { s.gather(p) })
	}
}

// launch is Worker.mayLaunch, rule L3, and the supervisor's own look at its lease.
func (s *sim) launch(p *share) {
	if p.launched || p.revoked {
		return
	}
	l := supervisor.NewLease(simF, p.start, "")
	busy := false
	for o := range s.shares(p.node) {
		busy = busy || o != p && o.launched && !o.revoked
	}
	if busy || l.Over(s.since(p.node)) {
		s.after(s.upTo(5*time.Second), p.node, func() { s.launch(p) })
		return
	}
	p.launched, p.lease = true, l
	s.execute(p)
	s.watch(p)
}

// shares walks what one machine does of all attempts, or for -1 every machine.
func (s *sim) shares(node int) iter.Seq[*share] {
	return func(yield func(*share) bool) {
		for _, t := range s.tries {
			for _, p := range t.parts {
				if (node < 0 || p.node == node) && !yield(p) {
					return
				}
			}
		}
	}
}

func (s *sim) execute(p *share) {
	p.executes = true
	for o := range s.shares(-1) {
		if o.of != p.of && o.executes {
			s.overlap = fmt.Sprintf("at %s attempts %s on n%d and %s on n%d, of %d parts each, both execute", s.now, o.of.token, o.node, p.of.token, p.node, s.size)
		}
	}
}

// watch is the supervisor, which needs no daemon: at the end of the lease the job stops within K.
func (s *sim) watch(p *share) {
	left := time.Duration(float64(p.lease.End()-s.since(p.node))/s.nodes[p.node].rate) + time.Millisecond
	s.after(max(left, 0), -1, func() {
		if p.revoked || p.lease.Frozen() {
			return
		}
		if p.lease.Step(s.since(p.node)) == supervisor.LeaseFreeze {
			p.stopping++
			mine := p.stopping
			s.after(s.upTo(simK), -1, func() {
				if p.stopping == mine {
					p.executes = false
				}
			})
		}
	})
}

// renew is the worker's loop on one machine. It also stops what has lost a part elsewhere.
func (s *sim) renew(i int) {
	s.after(simRenew, i, func() { s.renew(i) })
	var tokens []fsm.Token
	for p := range s.shares(i) {
		switch {
		case !p.held || p.revoked:
		case p.of.broken() && s.majority(i):
			p.revoked, p.executes = true, false
			s.report(p)
		default:
			tokens = append(tokens, p.of.token)
		}
	}
	if len(tokens) == 0 {
		return
	}
	sent, to := s.since(i), s.nodes[i].leader
	if s.chance(0.2) {
		to = s.IntN(simNodes) // a relay knows another leader
	}
	s.send(i, to, func() { s.question(i, to, tokens, sent) })
}

// report tells the end of a part until that is committed.
func (s *sim) report(p *share) {
	s.after(s.delay(), p.node, func() {
		if !s.majority(p.node) || !s.majority(s.leader) {
			s.report(p)
			return
		}
		s.index++
		s.finish(p)
	})
}

// question is Leader.Renew.
func (s *sim) question(from, at int, tokens []fsm.Token, sent time.Duration) {
	r, term := s.nodes[at].epoch, s.nodes[at].term
	if r == nil {
		return
	}
	r.heard(s.name(from), s.mono(at))
	answer := func(view uint64) {
		current := s.epochAt(view)
		if s.noEpoch {
			current = r.index
		}
		verdict := r.answer(s.name(from), tokens, current, func(token fsm.Token) *fsm.Attempt {
			for _, t := range s.tries {
				if t.token == token {
					return s.attempt(t, view)
				}
			}
			return nil
		})
		s.send(at, from, func() { s.answered(from, verdict, sent) })
	}
	if s.noCommit {
		answer(s.sees(at))
		return
	}
	// A barrier is offered to whoever leads, too.
	s.commit(at, term, s.chance(0.3), func(ok bool) {
		if view := s.index; ok {
			s.after(s.delay()/10, at, func() { answer(view) })
		}
	})
}

func (s *sim) answered(node int, v Verdict, sent time.Duration) {
	now := s.since(node)
	if s.noSent {
		sent = now
	}
	for p := range s.shares(node) {
		if slices.Contains(v.Revoked, p.of.token) {
			p.revoked, p.executes = true, false
		}
		if p.revoked || !slices.Contains(v.Valid, p.of.token) {
			continue
		}
		p.start = max(p.start, sent)
		if !p.launched {
			continue
		}
		if p.lease.Step(now) == supervisor.LeaseFreeze {
			p.executes = false
		}
		if p.lease.Renew(sent, now) {
			p.stopping++
			s.execute(p)
		}
		if !p.lease.Frozen() {
			s.watch(p)
		}
	}
}
