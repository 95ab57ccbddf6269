package pick

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/lib/subpath"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/curves"
)

// Training returns the training of e that a source selects, as a run for Best and Last, with the
// reasons. It never chooses by score, because the luckiest seed is not the run's result.
func Training(e *fsm.Experiment, source fsm.EarlierFile) (_ *fsm.Experiment, why []message.Message, _ error) {
	all := e.AsRuns()
	number := source.Training
	if len(all) == 1 && number <= 1 {
		return all[0], nil, nil
	}
	var forms []string
	var selected []*fsm.Experiment
	source.Experiment = e.ID
	source.BestRun = false
	for _, run := range all {
		source.Training = run.TrainingNumber
		form := spec.SourceOf(source)
		if run.Training != nil {
			form += " (" + run.Training.Label() + ")"
		}
		forms = append(forms, form)
		isDefault := number == 0 && run.Training.Averaged
		if isDefault || number == run.TrainingNumber {
			selected = append(selected, run)
		}
	}
	if len(selected) != 1 {
		what := message.New("pick.several", "experiment", e.ID, "count", len(all))
		if number > 0 {
			what = message.New("pick.no_training", "experiment", e.ID, "training", number)
		}
		return nil, nil, Unusable(what, message.New("pick.hint_trainings", "candidates", Candidates(forms)))
	}
	run := selected[0]
	why = append(why, message.New("pick.of_training", "training", run.TrainingNumber, "count", len(all), "label", run.Training.Label()))
	if number == 0 {
		why = append(why, message.New("pick.supplies_result"))
	}
	return run, why, nil
}

// ownFiles tells the files of one of a run's several trainings from those of the others.
type ownFiles struct {
	training int // 0 if all files are its own
	scope    runs.Scope
	// attempts holds the newest attempt with the training's version of each file that it has
	// written, or 0 if none has it any more.
	attempts map[string]int
	// later is set if another training has saved a model since this one started.
	later bool
}

// begin prepares a choice among the files of e.
func (c *Picker) begin(ctx context.Context, e *fsm.Experiment) error {
	c.lacksFiles = false
	c.own = ownFiles{training: e.TrainingNumber, attempts: map[string]int{}}
	if e.TrainingNumber == 0 {
		return nil
	}
	got, err := c.Charts.Metrics(ctx, c.peaksRequest(e))
	if err != nil {
		return fmt.Errorf("find the files of a training: %w", err)
	}
	c.own.scope = got.Scope
	return nil
}

func (c *Picker) peaksRequest(e *fsm.Experiment) curves.MetricsRequest {
	q := curves.Everything(c.View.Attempt(e.Token))
	q.Peaks = true
	q.Training = e.TrainingNumber
	return q
}

func (o *ownFiles) has(f runs.File) bool { return o.training == 0 || o.scope.Has(f) }

// note records a file of an attempt, and reports whether its name is a candidate. An overwritten
// model remains one, or a worse one would be picked in its place.
func (o *ownFiles) note(f runs.File, attempt int) bool {
	if o.training == 0 {
		return true
	}
	if !o.scope.Has(f) {
		_, isModel := saves.Model(f.Path)
		isLater := isModel && slices.ContainsFunc(o.scope, func(p runs.Period) bool { return f.Modified.After(p.From) })
		wasOwn := isLater && slices.ContainsFunc(o.scope, func(p runs.Period) bool { return slices.Contains(p.Files, f.Path) })
		o.later = o.later || isLater
		if !wasOwn {
			return false
		}
		attempt = 0
	}
	o.attempts[f.Path] = max(o.attempts[f.Path], attempt)
	return true
}

// ownVersion returns the attempt that has the training's version of a checkpoint, or 0 for the
// last.
func (c *Picker) ownVersion(ctx context.Context, e *fsm.Experiment, name string) (attempt int, _ error) {
	for file, n := range c.own.attempts {
		switch {
		case !subpath.Within(file, name):
		case n == 0:
			return 0, Unusable(message.New("pick.overwritten", "file", name, "training", e.TrainingNumber), message.New("pick.hint_own_directory"))
		case n < cmp.Or(attempt, e.Attempts):
			attempt = n
		}
	}
	return attempt, c.checkCopied(ctx, e, name, attempt)
}

// qualify adds to a message that the checkpoint which was looked for may have been overwritten.
func (o *ownFiles) qualify(m message.Message) message.Message {
	if !o.later {
		return m
	}
	return message.All([]message.Message{m, message.New("pick.maybe_overwritten", "training", o.training)})
}
