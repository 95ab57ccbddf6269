package display

import (
	"cmp"
	"slices"
	"strings"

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
