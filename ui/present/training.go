package present

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/cmdline"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
)

// TrainingWarning returns the warning about an experiment's trainings, or zero. The message of a
// completed experiment includes it, but that of its attempt does not.
func TrainingWarning(e *fsm.Experiment) message.Message {
	if !e.Invalid.IsZero() && e.Status != fsm.Pending {
		return message.New("training.warning", "problem", e.Invalid)
	}
	if e.Results == nil || e.Results.Warning.IsZero() {
		return message.Message{}
	}
	return message.New("training.warning", "problem", e.Results.Warning)
}

func (s *Presenter) trainings(e *fsm.Experiment) (list []api.Training) {
	for i, run := range e.AsRuns() {
		t := run.Training
		if t == nil {
			break
		}
		x := api.Training{
			Number: i + 1, Params: t.Params, Label: t.Label(), State: string(t.State),
			Averaged: t.Averaged, Log: t.Log, Result: Result(run, s.Ranking(run), nil),
		}
		if t.State == fsm.TrainingRunning && e.Status != fsm.Running { // as when its machine is lost
			x.State = string(fsm.TrainingCutOff)
		}
		x.Problem = x.Codes.Say("problem", t.Problem)
		list = append(list, x)
	}
	return list
}

// Trainings returns the trainings of matching experiments that match a query themselves. If only
// the run matches, as by its status or its mean, it returns all of them.
func (s *Presenter) Trainings(q Query, experiments ...*fsm.Experiment) (all []*fsm.Experiment) {
	for _, e := range experiments {
		list := s.foundTrainings(e, q.terms)
		if len(list) == 0 || e.Results.IsSummary() {
			list = analysis.Trainings([]*fsm.Experiment{e})
		}
		all = append(all, list...)
	}
	return all
}

// foundTrainings returns those of an experiment's several trainings that a search finds.
func (s *Presenter) foundTrainings(e *fsm.Experiment, terms []term) []*fsm.Experiment {
	if !e.Results.HasSeveral() {
		return nil
	}
	return slices.DeleteFunc(e.AsRuns(), func(run *fsm.Experiment) bool {
		searched := *run
		searched.Status = e.Status
		searched.Class = e.Class // status:failed finds no run that has completed
		return !s.found(&searched, terms)
	})
}

// withTraining returns settings with the parameters of e's training, which take precedence.
func withTraining(e *fsm.Experiment, settings []fsm.Param) []fsm.Param {
	if e.TrainingNumber == 0 {
		return settings
	}
	return append(SharedSettings(e, settings), e.Training.Params...)
}

// SharedSettings returns a training's settings without those that distinguish it within its run.
func SharedSettings(e *fsm.Experiment, settings []fsm.Param) []fsm.Param {
	settings = slices.Clone(settings)
	for _, own := range e.Training.Params {
		key := cmdline.CanonicalKey(own.Key)
		settings = slices.DeleteFunc(settings, func(p fsm.Param) bool { return cmdline.CanonicalKey(p.Key) == key })
	}
	return settings
}
