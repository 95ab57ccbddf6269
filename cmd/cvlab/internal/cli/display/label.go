package display

import (
	"cmp"
	"io"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// Label returns what people see of an experiment: its script and parameters if it is unnamed, and
// otherwise its Name.
func Label(e api.Experiment) string { return cmp.Or(e.Label, Name(e)) }

// NameOn returns an experiment's Label on a terminal, and its Name in piped output.
func NameOn(w io.Writer, e api.Experiment) string { return Shown(w, e.Label, Name(e)) }

// Shown returns the label of a run or sweep if it has one and w is a terminal, and otherwise name,
// on which scripts rely.
func Shown(w io.Writer, label, name string) string {
	if label != "" && term.IsTerminal(w) {
		return label
	}
	return name
}
