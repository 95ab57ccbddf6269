package display

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// Label returns what people see of an experiment: its script and parameters if it is unnamed, and
// otherwise its Name.
func Label(e api.Experiment) string { return cmp.Or(e.Label, Name(e)) }

// withoutParams returns an experiment's name, or the script of its label, for a table that shows
// the parameters elsewhere.
func withoutParams(e api.Experiment) string {
	words := strings.Fields(e.Label)
	if i := slices.IndexFunc(words, func(word string) bool { return strings.Contains(word, "=") }); i > 0 {
		words = words[:i]
	}
	return cmp.Or(strings.Join(words, " "), e.Name)
}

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
