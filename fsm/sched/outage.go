package sched

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// A machine reports the submissions that need a file server which does not respond there. Their
// runs wait in the queue, so that they hold no GPU.

// suffersOutage reports whether any machine reports an outage for a submission.
func (s *survey) suffersOutage(batch uint64) bool {
	return slices.ContainsFunc(s.machines, func(m *machine) bool { return m.inputs.Outages[batch] != "" })
}

// outageOf returns a machine of an attempt that reports an outage for it, and the mount. The
// machine is nil if there is none.
func (s *survey) outageOf(a *fsm.Attempt) (*machine, string) {
	e := s.view.Experiment(a.Experiment)
	for _, part := range a.Parts() {
		if m := s.byID[part.Node]; m != nil && e != nil && m.inputs.Outages[e.Batch] != "" {
			return m, m.inputs.Outages[e.Batch]
		}
	}
	return nil, ""
}

// withdrawBlocked takes back an attempt that an outage keeps from starting, and reports whether it
// did.
func (p *pass) withdrawBlocked(a *fsm.Attempt) bool {
	m, mount := p.outageOf(a)
	if m == nil {
		return false
	}
	why := message.New("plan.server_silent_before_start", "node", m.Name, "mount", mount)
	p.plan.Withdrawals = append(p.plan.Withdrawals, Withdrawal{Token: a.Token, Node: m.ID, Reason: why})
	return true
}

// awaitedServers returns what would start a need that only outages keep waiting, or the zero
// message.
func (n *need) awaitedServers(matches []match) message.Message {
	var mounts []string
	fit := 0
	for _, v := range matches {
		if v.lacking == unanswered {
			mounts = append(mounts, v.inputs.Outages[n.outage])
		} else if v.eligible() {
			fit++
		}
	}
	if fit >= n.nodes || fit+len(mounts) < n.nodes {
		return message.Message{}
	}
	return message.New("plan.server_returns", "mounts", few(slices.Compact(slices.Sorted(slices.Values(mounts)))))
}
