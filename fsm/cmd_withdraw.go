package fsm

import (
	"cmp"

	"github.com/deveronica/cvlab/fsm/message"
)

// Withdraw takes an attempt back that is not started, a gang from all its nodes. It needs no proof: nothing of it was
// launched, and a Start that comes later is refused.
type Withdraw struct {
	Token  Token           `json:"token"`
	Reason message.Message `json:"reason"` // one sentence
	// Node is on whose account, which the next attempt avoids; an attempt on one machine may leave it out.
	Node string `json:"node,omitempty"`
	// Stalled says that the node was heard and did not get on with it, so that it is not the next one to get it.
	Stalled bool `json:"stalled,omitempty" since:"4"`
}

// Kind implements Command.
func (*Withdraw) Kind() string { return "withdraw" }

func (c *Withdraw) apply(t *tx) Result {
	old := t.view().Attempt(c.Token)
	if old == nil {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	}
	if old.State != AttemptAssigned {
		return refuse(Conflict, message.New("state.attempt_already", "attempt", old.Token, "state", message.Word(old.State)))
	}
	node := cmp.Or(c.Node, old.Node)
	if old.On(node) == nil {
		return refuse(Invalid, message.New("state.attempt_not_on_node", "attempt", old.Token, "node", node))
	}
	t.takeBack(old.clone(), node, c.Reason)
	if e := t.experiment(old.Experiment); c.Stalled && e.Token == old.Token {
		t.lacks(e, node, c.Reason)
		t.putExperiment(e)
		t.strike(e, node)
	}
	return ok()
}

// takeBack ends an attempt that is not started, on account of one of its nodes.
func (t *tx) takeBack(a *Attempt, node string, why message.Message) {
	if len(a.Gang) > 0 {
		a.StoppedBy = node
	}
	t.endAttempt(a, ClassNodeLost, why)
	e := t.experiment(a.Experiment)
	if e.Token == a.Token {
		// Nothing was lost by it, so it spends no budget and waits for nothing.
		e.Status, e.AvoidNode = Pending, node
		t.putExperiment(e)
	}
}
