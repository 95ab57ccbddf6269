package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Outage describes the loss of a machine that interrupted an experiment, and what followed.
type Outage struct {
	// Node is the name of the machine. OfflineAt is the last contact with it, or null if unknown.
	Node      string     `json:"node"`
	OfflineAt *time.Time `json:"offline_at"`
	// State is as in Restart. It is empty until the next attempt starts, on Nodes at RestartedAt.
	State       string     `json:"state"`
	Nodes       []string   `json:"nodes"`
	RestartedAt *time.Time `json:"restarted_at"`
}

// Text formats the outage in the time zone of now, as "gpu2 went offline at 02:44; restarted on
// gpu3 at 02:50". It returns "" for nil.
func (o *Outage) Text(now time.Time) string {
	if o == nil {
		return ""
	}
	return o.Condition().Text(now)
}

// Ongoing reports whether no attempt has started since the outage. It returns false for nil.
func (o *Outage) Ongoing() bool { return o != nil && o.RestartedAt == nil }

// Condition returns the outage as a condition of its run.
func (o *Outage) Condition() Condition {
	lost := message.New("condition.outage", "node", o.Node)
	if o.OfflineAt != nil {
		lost = message.New("condition.outage_at", "node", o.Node, "time", message.Time(*o.OfflineAt))
	}
	if o.Ongoing() {
		return NewCondition(ConditionOutage, SeverityWarning, lost, message.Message{})
	}
	code := "condition.outage_restarted"
	switch o.State {
	case Resumed:
		code = "condition.outage_resumed"
	case StartedOver:
		code = "condition.outage_started_over"
	}
	text := message.New(code, "outage", lost, "nodes", o.Nodes, "time", message.Time(*o.RestartedAt))
	return NewCondition(ConditionOutage, SeverityInfo, text, message.Message{})
}
