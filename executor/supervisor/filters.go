package supervisor

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// lineFilters pass on each line at once in a terminal, but may keep it in a buffer elsewhere. Other
// readers of a pipe could take its early end for the end of their data.
var lineFilters = []string{"awk", "cat", "cut", "gawk", "grep", "mawk", "sed", "tee", "tr", "ts", "uniq"}

// toTerminate returns the processes that need SIGTERM, in order. Filters exit at the end of their
// input, and the signal would cost the output that they have not yet passed on.
func toTerminate(all []proc.Stat) []proc.Stat {
	written := map[string]bool{}
	survives := map[int]bool{}
	for _, s := range all {
		written[s.Dir().Link("fd/1")], written[s.Dir().Link("fd/2")] = true, true
		_, immune := handlers(s.PID)
		survives[s.PID] = immune.Has(unix.SIGTERM)
	}
	var filters, others []proc.Stat
	for _, s := range all {
		input := s.Dir().Link("fd/0")
		isPiped := strings.HasPrefix(input, "pipe:") && written[input]
		switch {
		case !isPiped || !slices.Contains(lineFilters, s.Name):
			others = append(others, s)
		case survives[s.Parent]: // it would take the filter's success for that of the pipeline
			filters = append(filters, s)
		}
	}
	// A shell must have its signal before its filter ends, and that before its source does.
	for _, s := range filters {
		parent := slices.IndexFunc(others, func(o proc.Stat) bool { return o.PID == s.Parent })
		others = slices.Insert(others, parent+1, s)
	}
	return others
}
