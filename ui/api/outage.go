package api

import (
	"strings"
	"time"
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

// Text formats the outage in the time zone of now, as "gpu2 went offline at 02:44; restarted on gpu3
// at 02:50". It returns "" for nil.
func (o *Outage) Text(now time.Time) string {
	if o == nil {
		return ""
	}
	text := o.Node + " went offline"
	if o.OfflineAt != nil {
		text += " at " + ClockText(*o.OfflineAt, now)
	}
	if o.RestartedAt != nil {
		text += "; " + strings.ReplaceAll(o.State, "_", " ") + " on " + strings.Join(o.Nodes, ", ") + " at " + ClockText(*o.RestartedAt, now)
	}
	return text
}
