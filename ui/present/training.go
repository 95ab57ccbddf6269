package present

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// TrainingWarning returns the warning about an experiment's trainings, unless its final message
// already is one.
func TrainingWarning(e *fsm.Experiment) message.Message {
	if e.Warned() || e.Results == nil || e.Results.Warning.IsZero() {
		return message.Message{}
	}
	return message.New("layer.warning", "problem", e.Results.Warning)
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
