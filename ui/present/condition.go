package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Live holds the facts about a run that are not in the replicated state. Unlike the state, no view
// redacts them, so the caller must leave out what the reader may not see.
type Live struct {
	// Progress has the stall, the slowdown and the wait for data.
	Progress api.Progress
	// Alert is what the machines' reports, or their absence, say about the open attempt.
	Alert api.Condition
	// Diagnosis names the cause of a failure or a hang. It is too costly for lists.
	Diagnosis message.Message
}

// facts holds everything from which a run's conditions derive.
type facts struct {
	Live
	id                uint64
	paused, pausing   *api.Pause
	requeued, warning message.Message
	outage, putBack   api.Condition
	restart           *api.Restart
}

func (s *Presenter) facts(e *fsm.Experiment, live Live) facts {
	f := facts{Live: live, id: e.ID, requeued: s.requeued(e), warning: TrainingWarning(e), outage: s.outage(e), restart: s.Restart(e)}
	f.paused, f.pausing = s.pauses(e)
	f.putBack = s.putBack(e)
	if e.Warned() {
		f.warning = e.Message
	}
	return f
}

// conditions builds the list of a run's conditions. It runs for every row of a list, so it
// allocates nothing for a run without conditions.
func (f *facts) conditions() api.Conditions {
	var list api.Conditions
	add := func(t api.ConditionType, severity api.Severity, text message.Message) {
		if !text.IsZero() {
			list = append(list, api.NewCondition(t, severity, text, message.Message{}))
		}
	}
	add(api.ConditionDiagnosis, api.SeverityError, f.Diagnosis)
	if f.Alert.Type != "" {
		list = append(list, f.Alert)
	}
	if ongoing := f.outage.Severity == api.SeverityWarning; !ongoing { // the outage says more
		add(api.ConditionRequeued, api.SeverityWarning, f.requeued)
	}
	if p := f.pausing; p != nil {
		add(api.ConditionPausing, api.SeverityInfo, p.Codes.Of("reason", p.Reason))
	}
	add(api.ConditionWarning, api.SeverityWarning, f.warning)
	if f.outage.Type != "" {
		list = append(list, f.outage)
	}
	if f.putBack.Type != "" {
		list = append(list, f.putBack)
	}
	if r := f.restart; r != nil && r.Doubtful {
		add(api.ConditionRestart, api.SeverityWarning, r.Codes.Of("sentence", r.Sentence))
	}
	if stall := f.Progress.Stall; stall != nil {
		list = append(list, stall.Condition(f.id))
	}
	if slow := f.Progress.Slow; slow != nil {
		add(api.ConditionSlow, api.SeverityWarning, slow.Codes.Of("sentence", slow.Sentence))
	}
	if wait := f.Progress.LoaderWait; wait != nil {
		add(api.ConditionLoaderWait, api.SeverityWarning, wait.Codes.Of("sentence", wait.Sentence))
	}
	return list
}

// Conditions returns the conditions of an experiment that follow from the state alone.
func (s *Presenter) Conditions(e *fsm.Experiment) api.Conditions {
	f := s.facts(e, Live{})
	return f.conditions()
}

// SetConditions sets the conditions of x, which presents e, and the fields with their details.
func (s *Presenter) SetConditions(x *api.Experiment, e *fsm.Experiment, live Live) {
	f := s.facts(e, live)
	x.Conditions = f.conditions()
	x.Paused = f.paused
	x.Pausing = f.pausing
	x.Restart = f.restart
	x.LoaderWait = f.Progress.LoaderWait
}

// ExplainConditions is like SetConditions, for an explanation. It omits what the explanation's
// sentence about the newest attempt covers.
func (s *Presenter) ExplainConditions(x *api.Explanation, e *fsm.Experiment, live Live) {
	f := s.facts(e, live)
	f.warning = TrainingWarning(e)
	f.restart = nil
	x.Conditions = f.conditions()
	x.Paused = f.paused
}
