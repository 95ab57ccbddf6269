package fsm

import (
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// VersionOfStaging is the state version from which a machine copies the files of the previous
	// attempt before the next one is assigned.
	VersionOfStaging = 18
	// MinStaged is the size in bytes from which an attempt's files are staged.
	MinStaged = 256 << 20
)

// Staging is the copy of a pending experiment's files to the machine where it is expected to start.
type Staging struct {
	Node  string    `json:"node"`
	Since time.Time `json:"since"`
	// Done is set when the copy has ended, even if it failed: an attempt copies whatever it lacks.
	Done bool `json:"done,omitempty"`
	// Moves counts how often the machine has changed.
	Moves int `json:"moves,omitempty"`
}

// Stage asks a machine to stage the files of a pending experiment, or reports that it has.
type Stage struct {
	// Token is the experiment's newest attempt.
	Token Token  `json:"token"`
	Node  string `json:"node"`
	Done  bool   `json:"done,omitempty"`
}

// Kind implements Command.
func (*Stage) Kind() string { return "stage" }

func (*Stage) since() int { return VersionOfStaging }

func (c *Stage) apply(t *tx) Result {
	outdated := refuse(Conflict, message.New("state.not_staged", "attempt", c.Token, "node", c.Node))
	a := t.view().Attempt(c.Token)
	if a == nil || t.view().Node(c.Node) == nil {
		return outdated
	}
	e := t.experiment(a.Experiment)
	next := Staging{Node: c.Node, Since: t.now}
	switch {
	case e.Status != Pending || e.Token != c.Token || c.Done != e.StagesOn(c.Node):
		return outdated
	case c.Done:
		next = *e.Staging
		next.Done = true
	case e.Staging != nil:
		next.Moves = e.Staging.Moves + 1
	}
	e.Staging = &next
	t.putExperiment(e)
	return ok()
}

// StagesOn reports whether a machine has been asked to stage the experiment's files.
func (e *Experiment) StagesOn(node string) bool { return e.Staging != nil && e.Staging.Node == node }

// StagingSource returns the attempt whose files are staged for an experiment's next start. It
// returns nil for small files, a clean start, a CPU slot or a gang.
func (v View) StagingSource(e *Experiment) *Attempt {
	if e.DiskBytes < MinStaged || v.Version() < VersionOfStaging || e.ResumeMode(v.Spec(e)) == ResumeClean {
		return nil
	}
	next := &Attempt{Experiment: e.ID, Number: e.Attempts + 1}
	ancestors := v.Ancestors(next)
	if len(ancestors) == 0 || v.Refusal(next) != nil {
		return nil
	}
	if a := ancestors[0]; a.DiskBytes >= MinStaged && len(a.GPUs) > 0 && len(a.Gang) == 0 {
		return a
	}
	return nil
}
