package sbatch

import (
	"slices"
	"strings"
)

// Export is a comma-separated list of ALL, NONE, NIL, NAME and NAME=VALUE. Empty means ALL.
type Export string

// Passes reports whether a job gets the caller's variable with this name.
func (e Export) Passes(name string) bool {
	return e == "" || slices.ContainsFunc(strings.Split(string(e), ","), func(item string) bool {
		return item == name || strings.EqualFold(item, "ALL")
	})
}

// Values returns the variables that the list itself sets.
func (e Export) Values() map[string]string {
	values := map[string]string{}
	for item := range strings.SplitSeq(string(e), ",") {
		if name, value, ok := strings.Cut(item, "="); ok {
			values[name] = value
		}
	}
	return values
}
