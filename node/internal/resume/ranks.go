package resume

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// ranks returns the first step of each rank other than 0, either in this attempt or in the newest
// earlier one that had ranks. Those of a wrapper's later trainings are left out.
func (f *Facts) ranks(earlier bool) (list []Fact) {
	seen := map[int]bool{}
	for _, fact := range f.of(kindRank, earlier) {
		if !seen[fact.Rank] {
			seen[fact.Rank] = true
			list = append(list, fact)
		}
	}
	return list
}

// newestRanks returns the ranks of the newest attempt that had any.
func (f *Facts) newestRanks() []Fact { return f.ranks(!f.HasRanks()) }

// HasRanks reports whether a rank other than 0 has taken a step in this attempt.
func (f *Facts) HasRanks() bool { return len(f.of(kindRank, false)) > 0 }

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

// JudgeRanks finds a rank on this machine that has not resumed together with rank 0. The ranks
// would then average the gradients of different models.
func (f *Facts) JudgeRanks(a *fsm.Attempt) Finding {
	ranks := f.ranks(false)
	i := slices.IndexFunc(ranks, func(rank Fact) bool { return f.isLeftBehind(rank, a) })
	switch {
	case i < 0:
		return Finding{}
	case a.Addition.IsAutomatic():
		return Finding{Rejected: message.New("resume.rejected_rank", "rank", ranks[i].Rank)}
	}
	return Finding{Caveat: message.New("resume.ranks_differ", "rank", ranks[i].Rank)}
}

func (f *Facts) isLeftBehind(rank Fact, a *fsm.Attempt) bool {
	loadedNothing := rank.Origin == "" && !rank.Weights
	missedPlan := a.Addition.IsAutomatic() && !rank.Planned && loadedNothing
	// Where an optimizer keeps no state, a rank may get all that it needs from rank 0.
	lostState := rank.Origin == "" && !f.wasStateless()

	if steps := f.steps(); len(steps) > 0 {
		first := steps[0]
		if rank.World != first.World { // it belongs to a later training
			return false
		}
		return rank.Done != first.Done || (first.Origin != "" && (lostState || missedPlan))
	}
	// Rank 0 is on another machine, or has yet to report.
	wasDistributed := len(f.ranks(true)) > 0
	startedOver := loadedNothing && rank.Done == 0 && (lostState || missedPlan)
	return a.Addition.IsAutomatic() && wasDistributed && startedOver
}

// wasStateless reports whether the earlier attempts saved an optimizer without running averages.
func (f *Facts) wasStateless() bool {
	return slices.ContainsFunc(f.saves, func(save Fact) bool { return save.Earlier && save.Stateless })
}
