package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Left names the files that an attempt has left on a machine, apart from its results. Each path is
// a file, or a directory with such files.
type Left struct {
	Node  string   `json:"node"`
	Paths []string `json:"paths,omitempty"`
	// Guessed holds paths that have changed during the attempt, or were too large to search.
	Guessed []string `json:"guessed,omitempty"`
}

// MaxLeft limits each list of a Left.
const MaxLeft = 12

// ReportLeft replaces what an attempt has left on one of its machines. It is also accepted after
// the attempt's end, because the machine may have been offline then.
type ReportLeft struct {
	Token Token `json:"token"`
	Left
}

// Kind implements Command.
func (*ReportLeft) Kind() string { return "left" }

func (c *ReportLeft) apply(t *tx) Result {
	a, refused := t.attemptOf(c.Token, c.Node)
	if a == nil {
		return refused
	}
	if max(len(c.Paths), len(c.Guessed)) > MaxLeft {
		return refuse(Invalid, message.New("layer.too_many_paths", "most", MaxLeft))
	}
	var all []Left
	for _, other := range a.Left {
		if other.Node != c.Node {
			all = append(all, other)
		}
	}
	if len(c.Paths)+len(c.Guessed) > 0 {
		all = append(all, c.Left)
	}
	a.Left = all
	t.noteWrittenInPlace(t.view().Experiment(a.Experiment), a)
	t.putOpenAttempt(a)
	return ok()
}

// LeftOn returns what an attempt has left on a machine. It is empty unless the viewer is the run's
// owner or an administrator, because the paths are private and a guess may be unrelated to the run.
func (v View) LeftOn(a *Attempt, node string) Left {
	i := slices.IndexFunc(a.Left, func(l Left) bool { return l.Node == node })
	if i < 0 || (v.viewer != "" && v.viewer != v.Experiment(a.Experiment).User) {
		return Left{}
	}
	return a.Left[i]
}
