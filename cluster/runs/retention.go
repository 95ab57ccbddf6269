package runs

import (
	"slices"

	"github.com/deveronica/cvlab/fsm"
)

// successors returns the attempts that have started after a and still count, oldest first.
func successors(v fsm.View, a *fsm.Attempt) (later []*fsm.Attempt) {
	for other := range v.Attempts(a.Experiment) {
		if other.Number > a.Number && !other.StartedAt.IsZero() && !other.Abandoned && !other.Discarded() {
			later = append(later, other)
		}
	}
	return later
}

// passed reports whether the files of a were handed down to an attempt that continued past it.
func passed(a *fsm.Attempt, later []*fsm.Attempt) bool {
	for _, next := range later {
		if next.Restored == nil || next.Restored.Token != a.Token || !GapOf(next.Restored).HasAllUsable() {
			return false
		}
		if next.Verdict != "" || next.IgnoredSave() {
			return !next.IgnoredSave()
		}
		a = next
	}
	return false
}

// holdsPublished reports whether an attempt has a published checkpoint that a pause keeps.
func holdsPublished(v fsm.View, a *fsm.Attempt) bool {
	return slices.ContainsFunc(v.Checkpoints(a.Experiment), func(k *fsm.Checkpoint) bool { return k.Kept && k.Token == a.Token })
}

// isFurthest reports whether the attempts after a have started over, and not got as far.
func isFurthest(v fsm.View, a *fsm.Attempt) bool {
	e := v.Experiment(a.Experiment)
	ancestors := v.Ancestors(&fsm.Attempt{Experiment: e.ID, Number: e.Attempts + 1})
	if len(ancestors) == 0 {
		return false
	}
	furthest := v.Furthest(ancestors[0])
	return furthest != nil && furthest.Token == a.Token
}

// Needed reports whether an unfinished experiment may resume from an attempt: one of the last two
// that started, the furthest, or a paused one that it has not passed. Of several such pauses it
// needs the newest, and any after which it started over.
func Needed(v fsm.View, token fsm.Token) bool {
	a := v.Attempt(token)
	if a == nil {
		return false
	}
	if e := v.Experiment(a.Experiment); e == nil || e.Status.Ended() {
		return false
	}
	later := successors(v, a)
	switch {
	case len(later) < 2 || holdsPublished(v, a) || isFurthest(v, a):
		return true
	case a.Class != fsm.ClassPaused || passed(a, later):
		return false
	}
	pausedAgain := slices.ContainsFunc(later, func(next *fsm.Attempt) bool { return next.Class == fsm.ClassPaused })
	return !pausedAgain || later[0].IgnoredSave()
}

// Retired reports whether a later attempt has started and none will resume from this one, so that
// its directory need not stay complete.
func Retired(v fsm.View, token fsm.Token) bool {
	a := v.Attempt(token)
	if a == nil || len(successors(v, a)) == 0 || Needed(v, token) {
		return false
	}
	// A retry gets the newest published checkpoint, and may get the files of the furthest attempt.
	published := v.Checkpoints(a.Experiment)
	servesRetry := (len(published) > 0 && published[0].Token == token) || isFurthest(v, a)
	return !servesRetry || v.Experiment(a.Experiment).Status == fsm.Completed
}

// Superseded reports whether later attempts have passed a paused run, so that none can fall back on
// it. It returns the same rank of the next attempt, which may not have received all of its files.
func Superseded(v fsm.View, run Ref) (next Ref, ok bool) {
	a := v.Attempt(run.Token)
	if a == nil || a.Class != fsm.ClassPaused || holdsPublished(v, a) {
		return Ref{}, false
	}
	later := successors(v, a)
	e := v.Experiment(a.Experiment)
	if e == nil || !passed(a, later) {
		return Ref{}, false
	}
	lacksFiles := func(next *fsm.Attempt) bool { return next.Restored == nil || !GapOf(next.Restored).HasAllUsable() }
	if slices.ContainsFunc(later, lacksFiles) {
		return Ref{}, false // the newest attempt may lack files that only this one has
	}
	rank := a.Rank(run.Node)
	if rank < 0 || rank >= len(later[0].Parts()) {
		return Ref{}, false
	}
	return OfRank(later[0], rank), e.Status == fsm.Completed || len(later) >= 2
}
