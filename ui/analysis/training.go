package analysis

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Trainings replaces each experiment by its trainings, unless it is ranked by its own summary.
func Trainings(experiments []*fsm.Experiment) (all []*fsm.Experiment) {
	for _, e := range experiments {
		if e.Results.IsSummary() {
			all = append(all, e)
		} else {
			all = append(all, e.AsRuns()...)
		}
	}
	return all
}

// HasNumbered reports whether some trainings differ in something unknown.
func HasNumbered(trainings []*fsm.Experiment) bool {
	isNumber := func(p fsm.Param) bool { return p.Key == fsm.TrainingKey }
	return slices.ContainsFunc(trainings, func(e *fsm.Experiment) bool {
		return e.Training != nil && slices.ContainsFunc(e.Training.Params, isNumber)
	})
}

// ListRuns is like ListIDs, but names one of several trainings as in "#17.2 (seed=2)".
func ListRuns(runs ...*fsm.Experiment) string {
	byID := func(a, b *fsm.Experiment) int { return cmp.Compare(a.ID, b.ID) }
	var words []string
	for _, e := range slices.SortedStableFunc(slices.Values(runs), byID) {
		word := fmt.Sprint("#", e.ID)
		if e.TrainingNumber > 0 {
			word += fmt.Sprintf(".%d (%s)", e.TrainingNumber, e.Training.Label())
		}
		words = append(words, word)
	}
	return listFirst(words)
}

// TrainingNotes returns the first problems of trainings, and the caveats of their runs.
func TrainingNotes(v fsm.View, trainings []*fsm.Experiment) []message.Message {
	var notes []message.Message
	affected := map[message.Message][]*fsm.Experiment{}
	add := func(e *fsm.Experiment, problem message.Message) {
		if affected[problem] == nil && !problem.IsZero() && len(notes) < 2*maxListed {
			notes = append(notes, problem)
		}
		affected[problem] = append(affected[problem], e)
	}
	seen := map[uint64]bool{}
	for _, e := range trainings {
		run := cmp.Or(v.Experiment(e.ID), e)
		if run.ReadWith() == fsm.Unread {
			add(e, message.New("training.unread"))
			continue
		}
		if e.Training != nil {
			add(e, e.Training.Problem)
		}
		if e.Results.IsSummary() {
			add(e, e.Results.Warning)
		} else if !seen[e.ID] && run.Results != nil {
			add(run, run.Results.Caveat)
		}
		seen[e.ID] = true
	}
	for i, problem := range notes {
		notes[i] = message.New("table.problem", "experiment", ListRuns(affected[problem]...), "problem", problem)
	}
	return notes
}
