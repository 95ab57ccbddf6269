package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// ChosenFiles returns the files of a spec that cvlab has selected, with the reasons, and those that
// it has yet to select.
func ChosenFiles(s *fsm.Spec) []api.ChosenFile {
	var all []api.ChosenFile
	for _, f := range s.Files {
		x := api.ChosenFile{Name: f.Name, Experiment: f.Experiment, Path: f.Path}
		reason := f.Reason
		if f.Deferred && !f.IsExact() {
			x.Path = ""
			x.Source = spec.SourceOf(f)
			reason = whenChosen(f)
		}
		if !reason.IsZero() {
			x.Reason = x.Codes.Say("reason", reason)
			all = append(all, x)
		}
	}
	return all
}

func whenChosen(f fsm.EarlierFile) message.Message {
	if f.BestRun {
		return message.New("files.chosen_after_sweep")
	}
	return message.New("files.chosen_after_run", "experiment", f.Experiment)
}
