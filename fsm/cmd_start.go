package fsm

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Start is a node's promise that it is about to launch its part of an attempt. An attempt on one machine is started by it;
// a gang by the last of its nodes, those before are ready. A node launches only when the attempt is started: from then on it
// may be running and can be closed only by proof.
type Start struct {
	Token  Token  `json:"token"`
	Node   string `json:"node"`
	BootID string `json:"boot_id"`
	// Port is the TCP port at which a gang meets, 1 to 65535; its rank 0 says it, nobody else.
	Port int `json:"port,omitempty"`
	// Resumed is the checkpoint that the attempt goes on from; nil for a fresh start.
	Resumed *Resumed `json:"resumed,omitempty"`
	// KitCode is the code of cvlab-kit that it runs, as Node.KitCode; of a gang rank 0's counts.
	KitCode string `json:"kit_code,omitempty"`
	// Anew says why it begins from the start although earlier attempts have run.
	Anew message.Message `json:"anew,omitzero" since:"3"`
	// WorkDir is the path of the run directory on the node; see Experiment.WorkDir.
	WorkDir string `json:"work_dir,omitempty" since:"17"`
	// Displaced explains why the node cannot provide Experiment.WorkDir.
	Displaced message.Message `json:"displaced,omitzero" since:"17"`
	// Restored and Clean are as in Attempt.
	Restored *Restored       `json:"restored,omitempty" since:"17"`
	Clean    message.Message `json:"clean,omitzero" since:"17"`
	// Addition is as in Attempt.
	Addition *Addition `json:"addition,omitempty" since:"18"`
}

// Resumed names a published checkpoint of an earlier attempt in the same lineage.
type Resumed struct {
	Token Token  `json:"token"`
	Seq   uint64 `json:"seq"`
}

// Kind implements Command.
func (*Start) Kind() string { return "start" }

func (c *Start) apply(t *tx) Result {
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	p := a.On(c.Node)
	switch {
	case p.State() == AttemptStarted && p.BootID == c.BootID:
		return ok() // repeated
	case p.State() != AttemptAssigned:
		return refuse(Conflict, message.New("state.attempt_already", "attempt", a.Token, "state", message.Word(p.State())))
	case (c.Port != 0) != (len(a.Gang) > 0 && a.Rank(c.Node) == 0) || c.Port < 0 || c.Port > 65535:
		return refuse(Invalid, message.New("state.port_invalid", "port", c.Port))
	}
	if r := t.noteFiles(a, c); r.Refused() {
		return r
	}
	if c.Resumed != nil {
		// What it goes on from is told to people. It may be older than what the state remembers.
		from := t.view().Attempt(c.Resumed.Token)
		if c.Resumed.Seq == 0 || !t.view().precedes(from, a) {
			return refuse(Invalid, message.New("state.resume_not_earlier", "attempt", c.Resumed.Token))
		}
		if a.Rank(c.Node) == 0 { // which decides for its gang
			a.Resumed = c.Resumed
			if t.meta.version() >= Version4 {
				a.ResumedAt = t.view().written(from.Experiment, c.Resumed)
			}
		}
	}
	if a.Rank(c.Node) == 0 {
		a.KitCode = c.KitCode
		if t.meta.version() >= Version3 {
			a.Anew = c.Anew
		}
		t.setInvalid(a, cmp.Or(t.view().Predecessor(a), &Attempt{}).Invalid)
	}
	e := t.experiment(a.Experiment)
	if t.meta.version() >= Version17 {
		c.noteWorkDir(e, a)
	}
	if a.start(c, t.now); a.State == AttemptStarted {
		a.Waited, e.Paused = t.endWait(e, t.now), nil
		if e.StartedAt.IsZero() {
			e.StartedAt = t.now
		}
		if e.Copies != nil {
			e.Copies = &Copies{Inputs: e.Copies.Inputs, Read: true}
		}
	}
	t.putAttempt(a)
	t.putExperiment(e)
	return ok()
}

// start notes that a part is ready, and starts the attempt with the last one.
func (a *Attempt) start(c *Start, now time.Time) {
	if len(a.Gang) == 0 {
		a.State, a.BootID, a.StartedAt = AttemptStarted, c.BootID, now
		return
	}
	p := a.On(c.Node)
	p.BootID, p.StartedAt = c.BootID, now
	if c.Port != 0 {
		a.Port = c.Port
	}
	if !slices.ContainsFunc(a.Gang, func(p Part) bool { return p.State() == AttemptAssigned }) {
		a.State, a.StartedAt = AttemptStarted, now
	}
}

// attemptOf gives a copy of the attempt to change, or the refusal for a node that has no business with it.
func (t *tx) attemptOf(token Token, node string) (*Attempt, Result) {
	a := t.view().Attempt(token)
	if a == nil {
		return nil, refuse(NotFound, message.New("state.attempt_not_found", "attempt", token))
	}
	if a.On(node) == nil {
		return nil, refuse(Forbidden, message.New("state.attempt_of_other_node", "attempt", token))
	}
	return a.clone(), Result{}
}
