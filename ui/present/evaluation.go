package present

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/metricname"
)

// Evaluated returns the training that e evaluates, or nil. An evaluation takes files of one
// readable run, reports metrics but not that run's goal, and shows no sign of training.
func (s *Presenter) Evaluated(e *fsm.Experiment) *fsm.Experiment {
	files := s.View.Spec(e).Files
	if len(files) == 0 || len(e.Results.Names()) == 0 || trains(e.Results) {
		return nil
	}
	training := s.View.Experiment(files[0].Experiment)
	ensemble := slices.ContainsFunc(files, func(f fsm.EarlierFile) bool { return f.Experiment != files[0].Experiment })
	if training == nil || ensemble {
		return nil
	}
	all := training.AsRuns()
	for _, f := range files {
		if f.Training > 0 && f.Training <= len(all) {
			training = all[f.Training-1]
		}
	}
	goal := cmp.Or(s.Ranking(training), s.Ranking(all[len(all)-1])) // nil for a hidden run
	if goal == nil || e.Results.Find(goal.Metric) != nil {
		return nil
	}
	return training
}

// IsEvaluation reports whether the final values of e are its result, if it lacks the goal.
func (s *Presenter) IsEvaluation(e *fsm.Experiment) bool {
	return (e.Training != nil && e.Training.Evaluates) || s.Evaluated(e) != nil
}

// trains reports whether results have a learning curve, as those of a fine-tuning do.
func trains(r *fsm.Results) bool {
	return slices.ContainsFunc(r.Metrics, func(m fsm.Metric) bool {
		split := metricname.SplitOf(m.Name, nil)
		ofTraining := r.Epoch > 1 || split == metricname.SplitTrain || split == metricname.SplitValidation
		return ofTraining && m.Min < m.Max
	})
}

// evaluationInputs returns the checkpoints and datasets of an evaluation as parameters.
func (s *Presenter) evaluationInputs(e *fsm.Experiment) []fsm.Param {
	var names []string
	for _, f := range s.Spec(e).Files {
		switch source := s.View.Experiment(f.Experiment); {
		case saves.IsText(f.Path):
		case f.Training == 0 && source.Results.HasSeveral(): // only the path tells the trainings apart
			names = append(names, f.Path)
		default:
			names = append(names, checkpointName(f))
		}
	}
	for _, in := range s.Spec(e).Inputs {
		if in.Kind == fsm.TreeDataset && !in.IsCopy() {
			names = append(names, path.Join(in.Dataset.String(), in.Sub))
		}
	}
	value, _ := json.Marshal(strings.Join(names, " ")) // encoding a string cannot fail
	return []fsm.Param{{Key: "(inputs)", Value: value}}
}

// checkpointName names a file as it was requested, since the best epoch differs between seeds.
func checkpointName(f fsm.EarlierFile) string {
	return cmp.Or(string(f.Criterion()), path.Base(f.Path))
}
