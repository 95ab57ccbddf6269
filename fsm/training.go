package fsm

import (
	"reflect"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// Limits of the trainings of one run.
const (
	MaxTrainings = 100
	MaxLogs      = 100 // files in Attempt.Logs
)

// TrainingKey is the parameter that numbers trainings whose difference is unknown.
const TrainingKey = "training"

// TrainingState tells a finished training from an unfinished one.
type TrainingState string

// The values of TrainingState.
const (
	TrainingRunning  TrainingState = "running"
	TrainingFinished TrainingState = "finished"
	TrainingFailed   TrainingState = "failed"
	TrainingKilled   TrainingState = "killed"
	TrainingCutOff   TrainingState = "cut_off" // its attempt was stopped, and none has continued it
)

// Unfinished reports whether a training has ended before it was done.
func (s TrainingState) Unfinished() bool { return s != TrainingRunning && s != TrainingFinished }

// Training is one of the trainings in a run, such as one seed of a loop.
type Training struct {
	// Program is the name of its script, and Params are the values that tell it from the others.
	Program string        `json:"program,omitempty"`
	Params  []Param       `json:"params,omitempty"`
	State   TrainingState `json:"state"`
	// Problem explains why it is unfinished, or why its values are unknown.
	Problem message.Message `json:"problem,omitzero"`
	// Evaluates is set if it only measures a model.
	Evaluates bool `json:"evaluates,omitempty"`
	// Averaged is set if the metrics of the run are the mean of such trainings.
	Averaged bool `json:"averaged,omitempty"`
	// Interrupted is set if its values come from several attempts.
	Interrupted bool `json:"interrupted,omitempty"`
	// Log is the file of the run that has its output, or "" for the run's own output.
	Log string `json:"log,omitempty"`
	// Results is nil if it has no values. It has no trainings itself.
	Results *Results `json:"results,omitempty"`
}

// Label returns the parameters of a training as text, such as seed=2, or else its program.
func (t *Training) Label() string {
	if len(t.Params) == 0 {
		return t.Program
	}
	words := make([]string, len(t.Params))
	for i, p := range t.Params {
		words[i] = p.Key + "=" + strings.Trim(string(p.Value), `"`)
	}
	return message.Clip(strings.Join(words, " "), 100)
}

func (t Training) equal(o Training) bool {
	sameResults := t.Results.Equal(o.Results)
	t.Results, o.Results = nil, nil
	return sameResults && reflect.DeepEqual(t, o)
}

func (t Training) isMalformed() bool {
	return t.Results != nil && (len(t.Results.Trainings) > 0 || !t.Results.malformed().IsZero())
}

// HasSeveral reports whether a run has more than one training. r may be nil.
func (r *Results) HasSeveral() bool { return r != nil && len(r.Trainings) > 1 }

// IsSummary reports whether the metrics are the program's own summary of its trainings, rather than
// their mean. r may be nil.
func (r *Results) IsSummary() bool {
	return r.HasSeveral() && len(r.Metrics) > 0 && !slices.ContainsFunc(r.Trainings, func(t Training) bool { return t.Averaged })
}

// AsRuns returns a copy of the experiment for each of its trainings, as if they had been submitted
// separately. A run without Results.Trainings stands for itself.
func (e *Experiment) AsRuns() []*Experiment {
	if e.Results == nil || len(e.Results.Trainings) == 0 {
		return []*Experiment{e}
	}
	list := make([]*Experiment, len(e.Results.Trainings))
	for i := range list {
		t := &e.Results.Trainings[i]
		run := *e
		list[i] = &run
		run.Training = t
		run.Results = t.Results
		if e.Results.HasSeveral() {
			run.TrainingNumber = i + 1
			run.Received = e.Results.receivedBy(t)
		}
		switch {
		case t.State == TrainingFinished:
			run.Status = Completed
			run.Class = ClassCompleted
		case t.State == TrainingFailed, t.State == TrainingKilled, e.Status == Completed:
			run.Status = Failed
			run.Class = ClassUserError
		}
	}
	return list
}

// receivedBy returns all parameters of a training, in the form of Experiment.Received.
func (r *Results) receivedBy(t *Training) string {
	lines := []string{t.Program}
	isOfProgram := func(text string) bool { return strings.HasPrefix(text, t.Program+"\n") }
	if i := slices.IndexFunc(r.Shared, isOfProgram); i >= 0 {
		lines[0] = r.Shared[i]
	}
	for _, p := range t.Params {
		lines = append(lines, p.Key+"\t"+string(p.Value)+"\t")
	}
	return strings.Join(lines, "\n")
}
