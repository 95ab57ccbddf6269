package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// ChosenFiles returns the files of a spec that cvlab selected, with the reasons.
func ChosenFiles(s *fsm.Spec) []api.ChosenFile {
	var all []api.ChosenFile
	for _, f := range s.Files {
		if !f.Reason.IsZero() {
			x := api.ChosenFile{Name: f.Name, Experiment: f.Experiment, Path: f.Path}
			x.Reason = x.Codes.Say("reason", f.Reason)
			all = append(all, x)
		}
	}
	return all
}
