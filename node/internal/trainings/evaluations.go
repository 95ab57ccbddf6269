package trainings

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// attachTests moves the evaluations to the trainings that they follow, if a program evaluates each
// training once. Otherwise they may be of anything, and stay by themselves.
func (s *Set) attachTests() {
	trainings := filter(s.List, (*Training).trains)
	if len(trainings) == 0 {
		return
	}
	owners, tests := map[string][]*Training{}, map[string][]*Training{}
	owner := trainings[0]
	for _, t := range s.List {
		hasFailedToTrain := t.Name() == owner.Name() && t.state.Unfinished()
		if t.trains() || hasFailedToTrain {
			owner = t
			continue
		}
		owners[t.Name()] = append(owners[t.Name()], owner)
		tests[t.Name()] = append(tests[t.Name()], t)
	}
	order := slices.Clone(s.List)
	s.List = filter(order, func(t *Training) bool {
		list := owners[t.Name()]
		i := slices.Index(tests[t.Name()], t)
		if i < 0 || len(slices.Compact(slices.Clone(list))) < len(list) {
			return true
		}
		summarizesAll := len(list) == 1 && list[i] != trainings[0]
		comesFirst := slices.Index(order, tests[t.Name()][0]) < slices.Index(order, trainings[0])
		if len(trainings) > 1 && (summarizesAll || comesFirst || list[i].last().isParallel) {
			return true
		}
		if t.state == fsm.TrainingFailed || (t.state == fsm.TrainingKilled && !t.last().isParallel) {
			s.failures = append(s.failures, t.last())
		} else if t.last().hasValues {
			list[i].Tests = append(list[i].Tests, t)
		}
		return false
	})
}
