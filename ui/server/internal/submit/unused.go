package submit

import (
	"net/http"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// warnUnused completes what a submission says about the keys that its program receives, and returns
// warnings with one added for each key that it does not. These are no errors, because a program may
// find its config in ways that cannot be seen here.
func (s *Handlers) warnUnused(r *http.Request, made *fsm.Spec, warnings []api.Problem) []api.Problem {
	made.ReadsConfig = made.Code != "" && spec.MayReadConfig(made) && s.Code.ReadsConfig(r, made.Code)
	if made.ReadsConfig {
		made.Unused = nil
		warnings = slices.DeleteFunc(warnings, func(p api.Problem) bool { return spec.CauseOf(p.Codes["message"]) == spec.CauseSweptUnused })
	}
	warnings = append(warnings, api.ProblemsOf(spec.WarnUnused(spec.Hidden(made, 0)))...)
	// Whoever writes a config has probably made the program read it, and there is no code to check.
	if made.Code == "" && spec.HasCommand(made.Config) {
		made.Unused = nil
	}
	return warnings
}
