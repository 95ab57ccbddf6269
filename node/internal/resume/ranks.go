package resume

import (
	"math"
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// ranks returns the first step of each rank other than 0, either in this attempt or in the newest
// earlier one that had ranks. Those of a wrapper's later trainings are left out.
func (f *Facts) ranks(earlier bool) (list []Fact) {
	seen := map[int]bool{0: true}
	for _, fact := range f.of(kindRank, earlier) {
		if !seen[fact.Rank] {
			seen[fact.Rank] = true
			list = append(list, fact)
		}
	}
	return list
}

// newestRanks returns the ranks of the newest attempt that had any.
func (f *Facts) newestRanks() []Fact { return f.ranks(len(f.ranks(false)) == 0) }

// RankPrograms returns the commands of the ranks other than 0. They differ from that of rank 0 if a
// launcher passes each rank its number.
func (f *Facts) RankPrograms() (programs []string) {
	for _, rank := range f.newestRanks() {
		if !slices.Contains(programs, rank.Program) {
			programs = append(programs, rank.Program)
		}
	}
	return programs
}

// stepsOfRank0 is like steps, but also works on other machines, which know only the first one.
func (f *Facts) stepsOfRank0() []Fact {
	if steps := f.steps(); len(steps) > 0 {
		return steps
	}
	ranks := f.of(kindRank, false)
	if i := slices.IndexFunc(ranks, func(rank Fact) bool { return rank.Rank == 0 }); i >= 0 {
		return ranks[i : i+1]
	}
	return nil
}

// AllStepped reports whether every rank has taken its first step.
func (f *Facts) AllStepped() bool {
	steps := f.stepsOfRank0()
	return len(steps) > 0 && len(f.ranks(false)) >= steps[0].World-1
}

// JudgeStart returns why an attempt must not get past its first step. It is rejected if cvlab has
// chosen its arguments. Otherwise it fails, because a start from zero would discard its progress.
func (f *Facts) JudgeStart(a *fsm.Attempt) (rejected, failed message.Message) {
	steps := f.stepsOfRank0()
	rank := f.strayRank(a)
	switch {
	case rank > 0 && a.Addition.IsAutomatic():
		rejected = message.New("resume.rejected_rank", "rank", rank)
	case rank > 0:
		failed = message.New("ranks.different_saves", "rank", rank, "experiment", a.Experiment)
	case len(steps) > 0 && f.applied(a) && f.loadedNothing(a, steps):
		rejected = message.New("resume.rejected_optimizer")
	}
	return rejected, failed
}

// strayRank returns a rank that has not resumed together with rank 0, or 0. The ranks would
// average the gradients of different models.
func (f *Facts) strayRank(a *fsm.Attempt) int {
	steps := f.stepsOfRank0()
	for _, rank := range f.ranks(false) {
		sameTraining := len(steps) > 0 && rank.World == steps[0].World
		if sameTraining && f.disagree(steps[0], rank, a) {
			return rank.Rank
		}
	}
	return 0
}

// disagree compares the first steps of rank 0 and another rank.
func (f *Facts) disagree(first, rank Fact, a *fsm.Attempt) bool {
	lacksStateOf := func(x, y Fact) bool { return x.Origin == "" && f.mayBeRestored(y) }
	// Where an optimizer keeps no state, a rank may get all that it needs from rank 0.
	keepsState := !f.wasStateless() && !first.Stateless && !rank.Stateless
	lostState := keepsState && (lacksStateOf(rank, first) || lacksStateOf(first, rank))
	ignoredPlan := a.Addition.IsAutomatic() && !rank.Planned && !rank.Weights
	missedPlan := ignoredPlan && lacksStateOf(rank, first)
	return rank.Done != first.Done || lostState || missedPlan || f.shareNoSave(first, rank)
}

// shareNoSave reports whether two ranks have both loaded own files, and all from different saves.
// One common save is enough, since a rank may also read an older one, such as for its best score.
func (f *Facts) shareNoSave(first, rank Fact) bool {
	for _, ours := range first.Loaded {
		for _, theirs := range rank.Loaded {
			x, y := f.saveOf(ours), f.saveOf(theirs)
			if !f.belongsElsewhere(x, y) && !f.belongsElsewhere(y, x) {
				return false
			}
		}
	}
	return len(first.Loaded) > 0 && len(rank.Loaded) > 0
}

// belongsElsewhere reports whether file x is known to be from another save than y: the rank that
// wrote y had another save after the same steps as x, and closer to it in time. Neither suffices
// for shards, because ranks may take different numbers of steps, and their clocks may differ.
func (f *Facts) belongsElsewhere(x, y Fact) bool {
	if x.Span == "" || y.Span == "" || x.Span == y.Span {
		return false
	}
	return slices.ContainsFunc(f.saves, func(other Fact) bool {
		isCloser := math.Abs(other.At-x.At) < math.Abs(y.At-x.At)
		return other.Rank == y.Rank && other.Span == x.Span && isCloser
	})
}

// wasStateless reports whether the earlier attempts saved an optimizer without running averages.
func (f *Facts) wasStateless() bool {
	return slices.ContainsFunc(f.saves, func(save Fact) bool { return save.Earlier && save.Stateless })
}
