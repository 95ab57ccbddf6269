package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Admit makes a machine a member. It spends one use of a join token; a machine that is a member already spends none.
type Admit struct {
	Node   Node   `json:"node"`
	Access string `json:"access"` // ID of the join token it proved
}

// Kind implements Command.
func (*Admit) Kind() string { return "admit" }

func (c *Admit) apply(t *tx) Result {
	if c.Node.ID == "" {
		return refuse(Invalid, message.New("state.node_without_id"))
	}
	if old := t.view().Node(c.Node.ID); old != nil {
		if old.Removed {
			return refuse(Forbidden, message.New("state.node_was_removed", "node", old.Name))
		}
		r := ok()
		r.Node = old.Name
		return r
	}
	access := t.view().AccessByID(c.Access)
	switch {
	case access == nil || access.Kind != AccessJoin:
		return refuse(Forbidden, message.New("state.join_token_unknown"))
	case t.expired(access):
		return refuse(Forbidden, message.New("state.join_token_expired"))
	case access.Uses < 1:
		return refuse(Forbidden, message.New("state.join_token_used"))
	}
	spent := *access
	spent.Uses--
	t.put(&spent)
	n := c.Node
	n.Removed, n.Draining, n.JoinedAt, n.Strikes = false, false, t.now, nil
	n.Name = t.freeName(n.Name, n.ID)
	t.put(&n)
	r := ok()
	r.Node = n.Name
	return r
}

// Update is a node's own description of itself, sent at its start and when its inventory or addresses change.
type Update struct {
	Node Node `json:"node"`
	// Finishing lists the attempts of an earlier boot whose end the node is about to report. They
	// stay open until then, so that their last checkpoint and their exit record count.
	Finishing []Token `json:"finishing,omitempty" since:"17"`
}

// Kind implements Command.
func (*Update) Kind() string { return "update" }

func (c *Update) apply(t *tx) Result {
	old := t.view().Node(c.Node.ID)
	if old == nil || old.Removed {
		return refuse(Forbidden, message.New("state.node_not_member"))
	}
	n := c.Node.With(old)
	if mayBeFixed(old, &n) {
		n.Strikes = nil
	}
	t.rename(&n, old)
	t.put(&n)
	if n.BootID != "" {
		t.closeBefore(n, c.Finishing)
	}
	r := ok()
	r.Node = n.Name
	return r
}

// closeBefore ends what another boot of the machine had started: a machine that has booted again runs nothing of what it
// ran before. A gang that was not started yet is taken back: what its other parts were told of this one is no longer true.
func (t *tx) closeBefore(n Node, finishing []Token) {
	var lost []*Attempt
	for a := range t.view().Open(n.ID) {
		if a.State == AttemptStarted && slices.Contains(finishing, a.Token) {
			continue
		}
		if p := a.On(n.ID); p.State() == AttemptStarted && p.BootID != n.BootID {
			lost = append(lost, a)
		}
	}
	for _, a := range lost {
		if a.State == AttemptAssigned {
			t.takeBack(a.clone(), n.ID, message.New("state.node_restarted_before_start", "node", n.Name))
			continue
		}
		t.closePart(a.clone(), n.ID, ending{class: ClassNodeLost, message: message.New("state.node_restarted", "node", n.Name)})
	}
}

// Drain keeps new work from a node, or lets it have some again.
type Drain struct {
	Node string `json:"node"`
	On   bool   `json:"on"`
	// Now also has what runs there stopped, after a checkpoint, so that it goes on elsewhere.
	Now bool `json:"now,omitempty"`
}

// Kind implements Command.
func (*Drain) Kind() string { return "drain" }

func (c *Drain) apply(t *tx) Result {
	old := t.view().Node(c.Node)
	if old == nil || old.Removed {
		return refuse(NotFound, message.New("state.node_not_member"))
	}
	if c.Now && !c.On {
		return refuse(Invalid, message.New("state.undrain_now"))
	}
	n := *old
	n.Draining = c.On
	if !c.On {
		n.Strikes = nil // a person's word that the machine is well
	}
	t.put(&n)
	if c.Now {
		t.preempt(&n, message.New("state.node_drained_by", "node", n.Name, "user", t.by))
	}
	return ok()
}

// preempt takes back what a node has not started, and has the rest stopped.
func (t *tx) preempt(n *Node, why message.Message) {
	for _, old := range slices.Collect(t.view().Open(n.ID)) {
		if old.StoppedBy != "" {
			continue // a gang that is being stopped already, and what came first counts
		}
		t.preemptAttempt(old, n.ID, why)
	}
}

// Remove makes a node a tombstone: its key is never admitted again.
type Remove struct {
	Node string `json:"node"`
	// Off is a person's word that the machine is switched off and runs nothing any more.
	Off bool `json:"off,omitempty"`
	// Silent is the time since the last contact with a machine that is off, or 0 if it is unknown.
	Silent Duration `json:"silent,omitempty" since:"18"`
}

// Kind implements Command.
func (*Remove) Kind() string { return "remove" }

func (c *Remove) apply(t *tx) Result {
	old := t.view().Node(c.Node)
	if old == nil {
		return refuse(NotFound, message.New("state.node_not_member"))
	}
	if old.Removed {
		return ok()
	}
	var open []*Attempt
	started := 0
	for a := range t.view().Open(c.Node) {
		open = append(open, a)
		if a.State == AttemptStarted {
			started++
		}
	}
	if started > 0 && !c.Off {
		return refuse(Conflict, message.New("state.node_may_run", "node", old.Name, "experiments", started))
	}
	for _, a := range open {
		t.closePart(a.clone(), c.Node, ending{
			at: t.lastContact(a, c.Silent), class: ClassNodeLost,
			message: message.New("state.node_removed_by", "node", old.Name, "user", t.by),
		})
	}
	n := *old
	n.Removed = true
	t.put(&n)
	t.revokeOf(c.Node)
	t.dropHoldersOn(c.Node)
	t.dropCopiesFor(c.Node) // there are none before the version of secrets
	return ok()
}

// revokeOf takes back the tokens that a node has granted itself, for the programs of its own machine.
func (t *tx) revokeOf(node string) {
	var own []*Access
	for a := range t.view().AllAccess() {
		if a.By == node {
			own = append(own, a)
		}
	}
	for _, a := range own {
		t.revoke(a)
	}
}
