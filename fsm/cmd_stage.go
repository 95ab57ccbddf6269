package fsm

import (
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// MinStaged is the size in bytes from which an attempt's files are staged.
const MinStaged = 32 << 20

// Staging is the copy of a pending experiment's files to the machines where it is expected to
// start.
type Staging struct {
	Nodes []string  `json:"nodes"` // by rank
	Since time.Time `json:"since"`
	// Done lists the machines whose copy has ended, even if it failed: an attempt copies whatever
	// it lacks.
	Done []string `json:"done,omitempty"`
	// Moves counts how often the machines have changed.
	Moves int `json:"moves,omitempty"`
}

// Stage asks machines to stage the files of a pending experiment, or reports that one has.
type Stage struct {
	// Token is the experiment's newest attempt.
	Token Token `json:"token"`
	// Nodes lists the machines by rank, or in a report only the one that is done.
	Nodes []string `json:"nodes"`
	Done  bool     `json:"done,omitempty"`
}

// Kind implements Command.
func (*Stage) Kind() string { return "stage" }

func (c *Stage) apply(t *tx) Result {
	outdated := refuse(Conflict, message.New("state.not_staged", "attempt", c.Token, "node", strings.Join(c.Nodes, ", ")))
	a := t.view().Attempt(c.Token)
	if a == nil || len(c.Nodes) == 0 || slices.ContainsFunc(c.Nodes, func(id string) bool { return t.view().Node(id) == nil }) {
		return outdated
	}
	e := t.experiment(a.Experiment)
	next := Staging{Nodes: slices.Clone(c.Nodes), Since: t.now}
	switch {
	case e.Status != Pending || e.Token != c.Token, c.Done && !e.StagesOn(c.Nodes[0]):
		return outdated
	case c.Done:
		next = *e.Staging
		next.Done = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(next.Done), c.Nodes[0]))))
	case e.Staging != nil && slices.Equal(e.Staging.Nodes, c.Nodes):
		return outdated
	case e.Staging != nil:
		next.Moves = e.Staging.Moves + 1
	}
	e.Staging = &next
	t.putExperiment(e)
	return ok()
}

// StagesOn reports whether a machine has been asked to stage the experiment's files.
func (e *Experiment) StagesOn(node string) bool {
	return e.Staging != nil && slices.Contains(e.Staging.Nodes, node)
}

// StagingSource returns the attempt whose files are staged for an experiment's next start. It
// returns nil for small files, a clean start or CPU slots.
func (v View) StagingSource(e *Experiment) *Attempt {
	if e.DiskBytes < MinStaged || v.Version() < Version18 || e.ResumeMode(v.Spec(e)) == ResumeClean {
		return nil
	}
	next := &Attempt{Experiment: e.ID, Number: e.Attempts + 1}
	ancestors := v.Sources(next)
	if len(ancestors) == 0 || v.Refusal(next) != nil {
		return nil
	}
	if a := ancestors[0]; a.DiskBytes >= MinStaged && len(a.GPUs) > 0 {
		return a
	}
	return nil
}
