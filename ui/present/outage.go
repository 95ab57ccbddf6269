package present

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// outage describes the loss of the machine of an experiment's newest attempt, or of the one that
// ran before it. It returns nil if there was none.
func (s *Presenter) outage(e *fsm.Experiment) *api.Outage {
	if e.Hidden || (e.Attempts < 2 && e.Class != fsm.ClassNodeLost) {
		return nil
	}
	next := s.View.Attempt(e.Token)
	if next == nil || (next.StartedAt.IsZero() && !next.Open()) {
		return nil // the failure to start is the newer news
	}
	lost := next
	if next.Class != fsm.ClassNodeLost {
		lost = s.View.Attempt(next.Previous)
	}
	for lost != nil && lost.StartedAt.IsZero() {
		lost = s.View.Attempt(lost.Previous)
	}
	if lost == nil || lost.Class != fsm.ClassNodeLost {
		return nil
	}
	x := &api.Outage{Node: s.place(lost)[0], Nodes: []string{}}
	if lost.Offline > 0 {
		x.OfflineAt = new(lost.Blamed().EndedAt)
	}
	if next != lost && !next.StartedAt.IsZero() {
		x.State = restartState(next)
		x.Nodes = s.nodesOf(next)
		x.RestartedAt = new(next.StartedAt)
	}
	return x
}

// givenUpAt returns api.Attempt.GivenUpAt.
func givenUpAt(a *fsm.Attempt) *time.Time {
	if a.Offline == 0 || a.Open() {
		return nil
	}
	return new(a.Blamed().EndedAt.Add(time.Duration(a.Offline)))
}
