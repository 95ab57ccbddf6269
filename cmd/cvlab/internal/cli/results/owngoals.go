package results

import (
	"fmt"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// noteWhoseRuns says whose runs a change of a project's goal or rules affects, unless it is all.
func noteWhoseRuns(ios *term.IO, x api.Project, patch api.ProjectPatch) {
	switch {
	case x.Personal:
		fmt.Fprintf(ios.Stderr, "Everybody shares the project %s, so this applies only to your own runs.\n", term.Plain(x.Name))
	case patch.Metric != nil && len(x.OwnGoals) > 0:
		fmt.Fprintf(ios.Stderr, "These users keep their own goal for their runs: %s\n", term.Plain(strings.Join(x.OwnGoals, ", ")))
	}
}
