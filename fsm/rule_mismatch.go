package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Mismatch is the way in which an attempt's environment does not suit its machine.
type Mismatch string

// Values of Mismatch.
const (
	// MismatchKernels is a GPU model for which the environment has no code, on any machine.
	MismatchKernels Mismatch = "kernels"
	// MismatchDriver is a GPU model for which this machine's driver cannot compile the code.
	MismatchDriver Mismatch = "driver"
	// MismatchLibrary is a machine that lacks a system library or a compiler.
	MismatchLibrary Mismatch = "library"
)

// Model returns a name that is equal for GPUs that run the same compiled code.
func (g *GPU) Model() string { return cmp.Or(g.Capability, g.Name) }

// Snapshot returns the ID of the environment's tree, or "" if there is none.
func (s *Spec) Snapshot() string {
	for _, in := range s.Inputs {
		if in.Kind == TreeEnvironment {
			return in.Tree
		}
	}
	return ""
}

// strikeMismatch records that one machine's part of an attempt has failed with a mismatch. It
// ignores a report that the machine cannot explain, which then counts as the program's error.
func (t *tx) strikeMismatch(a *Attempt, node string, kind Mismatch) {
	e := t.view().Experiment(a.Experiment)
	n := t.view().Node(node)
	if e.Token != a.Token || n == nil {
		return
	}
	spec := t.view().Spec(e).On(n)
	s := Strike{Mismatch: kind}
	switch {
	case spec.Interactive:
		return
	case kind == MismatchLibrary && spec.Image == "": // an image has the same libraries everywhere
	case kind == MismatchKernels || kind == MismatchDriver:
		s.Model, s.Guessed = n.rarestModel(a.On(node).GPUs)
		if s.Model == "" {
			return
		}
	default:
		return
	}
	if tree := t.trees.get(spec.Snapshot()); tree.CompleteOn(node) {
		s.Tree = tree.ID
	}
	a.Mismatch = true
	t.addStrike(e, node, s)
}

// setInvalid records why the results of an attempt are not valid, or with zero that they are.
func (t *tx) setInvalid(a *Attempt, why message.Message) {
	a.Invalid = why
	if e := t.experiment(a.Experiment); e.Token == a.Token && e.Invalid != why {
		e.Invalid = why
		t.putExperiment(e)
	}
}

// Discarded reports whether an attempt was rejected because its results are not valid.
func (a *Attempt) Discarded() bool {
	isInvalid := (a.Mismatch && !a.Invalid.IsZero()) || !a.Unlisted.IsZero()
	return isInvalid && !a.Rejected.IsZero()
}

// rarestModel returns the model among some of a machine's GPUs of which it has the fewest, or "",
// and whether there was a choice. An error does not name its GPU, and blaming that model leaves the
// most GPUs to try.
func (n *Node) rarestModel(uuids []string) (rarest string, several bool) {
	count := map[string]int{}
	for _, g := range n.GPUs {
		count[g.Model()]++
	}
	for _, g := range n.GPUs {
		if !slices.Contains(uuids, g.UUID) {
			continue
		}
		several = several || (rarest != "" && g.Model() != rarest)
		if rarest == "" || count[g.Model()] < count[rarest] {
			rarest = g.Model()
		}
	}
	return rarest, several
}

// GiveUp fails an experiment that was requeued after a mismatch and has nowhere else to go.
type GiveUp struct {
	// Token is the attempt that ended with the mismatch.
	Token  Token           `json:"token"`
	Reason message.Message `json:"reason"`
}

// Kind implements Command.
func (*GiveUp) Kind() string { return "give-up" }

func (c *GiveUp) apply(t *tx) Result {
	a := t.view().Attempt(c.Token)
	if a == nil {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", c.Token))
	}
	e := t.experiment(a.Experiment)
	if t.view().Mismatched(e) != a {
		return refuse(Conflict, message.New("state.experiment_already", "experiment", e.ID, "status", message.Word(e.Status)))
	}
	e.Message = c.Reason
	t.end(e, Failed)
	t.putExperiment(e)
	return ok()
}

// Mismatched returns the attempt whose mismatch has put an experiment back in the queue, or nil.
func (v View) Mismatched(e *Experiment) *Attempt {
	if a := v.Attempt(e.Token); a != nil && a.Mismatch && e.Status == Pending && e.Class == ClassUserError {
		return a
	}
	return nil
}
