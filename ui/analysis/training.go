package analysis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Trainings replaces each experiment by its trainings.
func Trainings(experiments []*fsm.Experiment) (all []*fsm.Experiment) {
	for _, e := range experiments {
		all = append(all, e.AsRuns()...)
	}
	return all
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

// TrainingNotes returns the first problems of trainings, and their runs' warnings that say more.
func TrainingNotes(v fsm.View, trainings []*fsm.Experiment) []message.Message {
	var problems, warnings []message.Message
	note := func(e *fsm.Experiment, problem message.Message) message.Message {
		return message.New("table.problem", "experiment", ListRuns(e), "problem", problem)
	}
	seen := map[uint64]bool{}
	for _, e := range trainings {
		if e.Training != nil && !e.Training.Problem.IsZero() {
			problems = append(problems, note(e, e.Training.Problem))
		}
		if run := cmp.Or(v.Experiment(e.ID), e); !seen[e.ID] && warnsOfMore(run.Results) {
			warnings = append(warnings, note(run, run.Results.Warning))
		}
		seen[e.ID] = true
	}
	return append(problems[:min(len(problems), maxListed)], warnings[:min(len(warnings), maxListed)]...)
}

// warnsOfMore reports whether a clause of the warning quotes no training's problem. r may be nil.
func warnsOfMore(r *fsm.Results) bool {
	if r == nil || r.Warning.IsZero() {
		return false
	}
	const quoted = "\x00" // replaces the problems, which may have several clauses themselves
	text := r.Warning.String()
	for _, t := range r.Trainings {
		if !t.Problem.IsZero() {
			text = strings.Replace(text, t.Problem.String(), quoted, 1)
		}
	}
	clauses := strings.Count(text, ";") + 1
	return clauses > strings.Count(text, quoted)
}
