package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// LeaderEpoch opens the rule of one leader over leases. Every leader commits one before it renews or expires anything, and
// View.LeaderEpoch says whose is the newest. A leader whose leader epoch is not the newest renews nothing; an Expire of an older leader epoch
// is refused, also one that was proposed long ago and is offered again by somebody else.
type LeaderEpoch struct {
	Node string `json:"node"`
}

// Kind implements Command.
func (*LeaderEpoch) Kind() string { return "reign" }

func (c *LeaderEpoch) apply(t *tx) Result {
	if n := t.view().Node(c.Node); n == nil || n.Removed {
		return refuse(Forbidden, message.New("state.node_not_member"))
	}
	t.meta.LeaderEpoch = t.index
	return ok()
}

// Expire closes a started attempt whose node was not heard for so long that its lease has run out there and nothing of it
// executes any more. Of a gang it closes that node's part only. Attempts that hold (Lease 0) are never closed by time; one that is not started is taken back by Withdraw.
type Expire struct {
	Token Token `json:"token"`
	// Node is whose part it is; an attempt on one machine may leave it out.
	Node string `json:"node,omitempty"`
	// LeaderEpoch is the log index of the proposer's LeaderEpoch.
	LeaderEpoch uint64 `json:"reign"`
	// Silent is how long the node was not heard by the proposer; it is told to people.
	Silent Duration `json:"silent"`
}

// Kind implements Command.
func (*Expire) Kind() string { return "expire" }

func (c *Expire) apply(t *tx) Result {
	old := t.view().Attempt(c.Token)
	if old == nil {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	}
	e := t.view().Experiment(old.Experiment)
	node := c.Node
	if node == "" && len(old.Gang) == 0 {
		node = old.Node
	}
	p := old.On(node)
	switch {
	case p == nil:
		return refuse(Invalid, message.New("state.attempt_not_on_node", "attempt", c.Token, "node", node))
	case c.LeaderEpoch != t.meta.LeaderEpoch:
		return refuse(Conflict, message.New("state.leader_changed"))
	case !p.Open() || e.Token != c.Token:
		return refuse(Conflict, message.New("state.attempt_ended", "attempt", c.Token))
	case old.Lease <= 0:
		return refuse(Conflict, message.New("state.attempt_without_lease", "attempt", c.Token))
	case old.State != AttemptStarted:
		return refuse(Conflict, message.New("state.lease_not_started", "attempt", c.Token))
	}
	name := node
	if n := t.view().Node(node); n != nil {
		name = n.Name
	}
	t.closePart(old.clone(), node, ending{
		at: t.lastContact(old, c.Silent), class: ClassNodeLost,
		message: message.New("state.node_silent", "node", name, "silent", time.Duration(c.Silent).Round(time.Second)),
	})
	return ok()
}

// LeaseHold is how a spec says that its attempts are never taken from a silent node by time alone.
const LeaseHold = "hold"

// LeaseOr gives the lease of the experiment's attempts, 0 for none: what the spec says, else the cluster's own.
func (s *Spec) LeaseOr(normal time.Duration) Duration {
	switch {
	case s.OnContactLoss == "keep" || s.Lease == LeaseHold:
		return 0
	case s.Lease == "":
		return Duration(normal)
	}
	d, err := time.ParseDuration(s.Lease)
	if err != nil || d < 0 {
		return 0 // checked when it was submitted; what cannot be read is never cut short
	}
	return Duration(d)
}
