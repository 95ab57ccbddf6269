package present

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// outage describes the loss of the machine of an experiment's newest attempt, or of the one that
// ran before it. It returns the zero Condition if there was none.
func (s *Presenter) outage(e *fsm.Experiment) api.Condition {
	if e.Hidden || (e.Attempts < 2 && e.Class != fsm.ClassNodeLost) {
		return api.Condition{}
	}
	next := s.View.Attempt(e.Token)
	if next == nil || (next.StartedAt.IsZero() && !next.Open()) {
		return api.Condition{} // the failure to start is the newer news
	}
	lost := next
	if next.Class != fsm.ClassNodeLost {
		lost = s.View.Attempt(next.Previous)
	}
	for lost != nil && lost.StartedAt.IsZero() {
		lost = s.View.Attempt(lost.Previous)
	}
	if lost == nil || lost.Class != fsm.ClassNodeLost {
		return api.Condition{}
	}
	node := s.place(lost)[0]
	text := message.New("condition.outage", "node", node)
	if lost.Offline > 0 {
		text = message.New("condition.outage_at", "node", node, "time", message.Time(lost.Blamed().EndedAt))
	}
	if next == lost || next.StartedAt.IsZero() {
		return api.NewCondition(api.ConditionOutage, api.SeverityWarning, text, message.Message{})
	}
	code := "condition.outage_restarted"
	switch restartState(next) {
	case api.Resumed:
		code = "condition.outage_resumed"
	case api.StartedOver:
		code = "condition.outage_started_over"
	}
	text = message.New(code, "outage", text, "nodes", s.nodesOf(next), "time", message.Time(next.StartedAt))
	return api.NewCondition(api.ConditionOutage, api.SeverityInfo, text, message.Message{})
}

// givenUpAt returns api.Attempt.GivenUpAt.
func givenUpAt(a *fsm.Attempt) *time.Time {
	if a.Offline == 0 || a.Open() {
		return nil
	}
	return new(a.Blamed().EndedAt.Add(time.Duration(a.Offline)))
}
