package display

import (
	"fmt"

	"github.com/deveronica/cvlab/ui/api"
)

// ChosenFile formats a file that was selected from an earlier run in the syntax of --file, followed
// by the reason.
func ChosenFile(f api.ChosenFile) string {
	if f.Source != "" {
		return fmt.Sprintf("%s=%s (%s)", f.Name, f.Source, f.Reason)
	}
	return fmt.Sprintf("%s=%d/%s (%s)", f.Name, f.Experiment, f.Path, f.Reason)
}
