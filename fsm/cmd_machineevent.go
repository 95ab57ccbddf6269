package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// ReportLost notifies users that a machine has become unreachable, or is reachable again. The
// leader proposes it, and it has no other effect.
type ReportLost struct {
	Node string `json:"node"`
	Back bool   `json:"back,omitempty"`
}

// Kind implements Command.
func (*ReportLost) Kind() string { return "lost" }

func (c *ReportLost) apply(t *tx) Result {
	old := t.view().Node(c.Node)
	if old == nil || old.Removed {
		return refuse(NotFound, message.New("state.node_not_member"))
	}
	if old.ReportedLost != c.Back {
		return ok() // already reported by an earlier leader
	}
	n := *old
	n.ReportedLost = !c.Back
	t.put(&n)
	about := Happening{Event: EventLost, Node: c.Node, Back: c.Back, At: t.now}
	var told []string
	for s := range t.view().Subscriptions() {
		if s.Machines && EventLost.wanted(s.On) {
			t.notifyEvent(channel{subscription: s.ID, user: s.User}, about)
			told = append(told, s.ID)
		}
	}
	if c.Back {
		return ok()
	}
	for _, a := range slices.Collect(t.view().Open(c.Node)) {
		about.Experiment = a.Experiment
		about.Attempt = a.Token
		for _, c := range t.owners(a, EventLost) {
			if !slices.Contains(told, c.subscription) {
				t.notifyEvent(c, about)
			}
		}
	}
	return ok()
}

// ReportIdle notifies the owner of an attempt, once, that it holds a GPU without using it.
type ReportIdle struct {
	Token Token `json:"token"`
}

// Kind implements Command.
func (*ReportIdle) Kind() string { return "idle" }

func (c *ReportIdle) apply(t *tx) Result {
	old := t.view().Attempt(c.Token)
	if old == nil || !old.Open() {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	}
	if old.ReportedIdle {
		return ok()
	}
	a := old.clone()
	a.ReportedIdle = true
	t.putAttempt(a)
	for _, c := range t.owners(a, EventIdle) {
		t.notifyEvent(c, Happening{Event: EventIdle, Experiment: a.Experiment, Attempt: a.Token, Node: a.Node, At: t.now})
	}
	return ok()
}

// owners returns the channels on which an attempt's owner is notified of an event.
func (t *tx) owners(a *Attempt, event Event) []channel {
	e := t.view().Experiment(a.Experiment)
	return slices.DeleteFunc(t.channels(e, event.wanted), func(c channel) bool { return c.user != e.User })
}
