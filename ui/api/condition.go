package api

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Condition is something to know about a run beyond its status. Newer nodes may add types, so
// clients should show the message and the remedy of any type.
type Condition struct {
	Type     ConditionType `json:"type"`
	Severity Severity      `json:"severity"`
	// Message describes the condition, with any times in UTC. Text returns it in another time zone.
	Message string `json:"message"`
	// Remedy says what to do, unless Message already does or nothing is needed.
	Remedy string `json:"remedy,omitempty"`
	Codes  Codes  `json:"codes,omitzero"`
}

// ConditionType identifies a condition for programs. A run has at most one condition of each type.
type ConditionType string

// Values of ConditionType.
const (
	ConditionDiagnosis   ConditionType = "diagnosis"    // the cause of a failure or a hang is known
	ConditionUnreachable ConditionType = "unreachable"  // its machine has stopped reporting
	ConditionFrozen      ConditionType = "frozen"       // its machine reports that it has frozen it
	ConditionSharedGPU   ConditionType = "shared_gpu"   // a GPU is used by a process that does not hold it
	ConditionRequeued    ConditionType = "requeued"     // it is pending again, and not paused
	ConditionPausing     ConditionType = "pausing"      // see Experiment.Pausing
	ConditionWarning     ConditionType = "warning"      // a command failed, or a training did not finish
	ConditionOutage      ConditionType = "outage"       // its newest attempt, or the one before, was lost with its machine
	ConditionRestart     ConditionType = "restart"      // its Restart is doubtful
	ConditionOldFiles    ConditionType = "old_files"    // its files are a copy from before its end; not set in lists
	ConditionPuttingBack ConditionType = "putting_back" // what it wrote into unregistered data is on its way to the submitter's directory
	ConditionNotPutBack  ConditionType = "not_put_back" // the submitter's directory lacks some of that
	ConditionStalled     ConditionType = "stalled"      // see Stall
	ConditionSlow        ConditionType = "slow"         // see Slowdown
	ConditionLoaderWait  ConditionType = "loader_wait"  // see LoaderWait
)

// Severity says how urgently a condition needs attention.
type Severity string

// Values of Severity.
const (
	SeverityInfo    Severity = "info"    // nothing needs to be done
	SeverityWarning Severity = "warning" // the run loses time, or its result is in doubt
	SeverityError   Severity = "error"   // the run makes no progress, as far as is known
)

// NewCondition returns a condition with the given texts. remedy may be zero.
func NewCondition(t ConditionType, severity Severity, text, remedy message.Message) Condition {
	c := Condition{Type: t, Severity: severity}
	c.Message = c.Codes.Say("message", text)
	c.Remedy = c.Codes.Say("remedy", remedy)
	return c
}

// Text returns the message with its times in the time zone of now.
func (c Condition) Text(now time.Time) string {
	m := c.Codes.Of("message", c.Message)
	if m.String() != c.Message { // the node has another catalog
		return c.Message
	}
	return message.English.WithClock(func(at time.Time) string { return ClockText(at, now) }).Text(m)
}

// Conditions lists the conditions of a run in reading order.
type Conditions []Condition

// Has reports whether the list has a condition of the given type.
func (list Conditions) Has(t ConditionType) bool { return list.Find(t).Type != "" }

// Find returns the condition of the first given type that the list has, or the zero Condition.
func (list Conditions) Find(types ...ConditionType) Condition {
	for _, t := range types {
		if i := slices.IndexFunc(list, func(c Condition) bool { return c.Type == t }); i >= 0 {
			return list[i]
		}
	}
	return Condition{}
}

// Without returns a copy of the list without the conditions of the given types.
func (list Conditions) Without(types ...ConditionType) Conditions {
	return slices.DeleteFunc(slices.Clone(list), func(c Condition) bool { return slices.Contains(types, c.Type) })
}

// Worst returns the first condition of the highest severity, or the zero Condition.
func (list Conditions) Worst() Condition {
	if len(list) == 0 {
		return Condition{}
	}
	rank := func(c Condition) int { return slices.Index([]Severity{SeverityWarning, SeverityError}, c.Severity) }
	return slices.MaxFunc(list, func(a, b Condition) int { return rank(a) - rank(b) })
}

// Requeue returns the condition that says why a pending run is in the queue again, or the zero
// Condition. That is an outage until the next attempt starts.
func (list Conditions) Requeue() Condition {
	if c := list.Find(ConditionRequeued, ConditionOutage); c.Severity == SeverityWarning {
		return c
	}
	return Condition{}
}
