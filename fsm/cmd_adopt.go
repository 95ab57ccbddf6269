package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// NewEpoch follows a state that may have gone back in time: a cluster that was recovered from one machine or restored from a
// backup. Log indexes may come again in it, tokens do not, since they begin with the epoch.
type NewRecoveryEpoch struct {
	Node string `json:"node"` // that goes on alone
}

// Kind implements Command.
func (*NewRecoveryEpoch) Kind() string { return "epoch" }

func (c *NewRecoveryEpoch) apply(t *tx) Result {
	if n := t.view().Node(c.Node); n == nil || n.Removed {
		return refuse(Forbidden, message.New("state.node_not_member"))
	}
	t.meta.Epoch++
	t.meta.EpochExperiments = t.meta.Experiments
	if t.meta.NextID != 0 {
		t.meta.NextID += forgottenIDs
	}
	t.holdLostInBackup()
	return ok()
}

// Adopt brings an attempt back into a state that has forgotten it (rule L11): a node runs it with a token of an earlier epoch.
// It is taken when its experiment waits and has no attempt as new as this one. Otherwise another may run or have run, and
// the node keeps the old one from executing until a person decides.
type Adopt struct {
	Token      Token    `json:"token"`
	Experiment uint64   `json:"experiment"`
	Number     int      `json:"number"` // of the attempt
	Node       string   `json:"node"`
	GPUs       []string `json:"gpus,omitempty"`
	Lease      Duration `json:"lease,omitempty"`
	BootID     string   `json:"boot_id"`
	// StartedAt is when its process began, by the node's clock; it is told to people.
	StartedAt time.Time `json:"started_at,omitzero"`
}

// Kind implements Command.
func (*Adopt) Kind() string { return "adopt" }

func (c *Adopt) apply(t *tx) Result {
	if a := t.view().Attempt(c.Token); a != nil {
		if a.Node == c.Node && a.State == AttemptStarted && a.BootID == c.BootID {
			return ok() // repeated
		}
		return refuse(Conflict, message.New("state.attempt_known", "attempt", a.Token, "state", message.Word(a.State)))
	}
	e := t.experiment(c.Experiment)
	switch {
	case c.Token.RecoveryEpoch >= t.meta.Epoch:
		return refuse(Conflict, message.New("state.attempt_not_older_than_epoch", "attempt", c.Token, "epoch", t.meta.Epoch))
	case e == nil || e.ID > t.meta.EpochExperiments:
		return refuse(Conflict, message.New("state.experiment_of_old_epoch_unknown", "experiment", c.Experiment))
	case e.Status != Pending || e.Attempts >= c.Number:
		return refuse(Conflict, message.New("state.experiment_has_attempts", "experiment", e.ID, "status", message.Word(e.Status), "attempts", e.Attempts))
	case t.view().Spec(e).Device.Nodes > 1:
		// Its token would be valid for parts of which nobody knows whether they run.
		return refuse(Conflict, message.New("state.gang_not_adoptable", "experiment", e.ID))
	case c.Lease < 0 || c.BootID == "":
		return refuse(Invalid, message.New("state.adopt_incomplete"))
	}
	// A draining node keeps what runs on it.
	if why := t.slotTaken(Slot{Node: c.Node, GPUs: c.GPUs}, 0, true); !why.IsZero() {
		return refuse(Conflict, why)
	}
	a := &Attempt{
		Token: c.Token, Experiment: e.ID, Number: c.Number, Node: c.Node, GPUs: c.GPUs, State: AttemptStarted, Lease: c.Lease,
		BootID: c.BootID, AssignedAt: t.now, StartedAt: t.now, Adopted: true,
	}
	if !c.StartedAt.IsZero() && c.StartedAt.Before(t.now) {
		a.StartedAt = c.StartedAt.UTC()
	}
	a.Waited, e.Paused = t.endWait(e, a.StartedAt), nil
	t.openAttempt(e, a)
	if e.StartedAt.IsZero() {
		e.StartedAt = a.StartedAt
	}
	t.putExperiment(e)
	return ok()
}
