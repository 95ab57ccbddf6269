package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// ChangedLimit is a time limit that replaces the submitted one for a single experiment.
type ChangedLimit struct {
	Limit Duration `json:"limit"` // 0 for none
	// Made is the change's position in the log. A supervisor ignores changes older than the one it
	// has, which a node may see again while it replays its log.
	Made Token `json:"made"`
}

// position returns the log position of the entry that is being applied.
func (t *tx) position() Token { return Token{RecoveryEpoch: t.meta.Epoch, Index: t.index} }

// setTimeLimit changes the time limit of e, or returns why it cannot be changed. With overrule, a
// running attempt may be extended into time that was promised to others.
func (t *tx) setTimeLimit(e *Experiment, limit Duration, overrule bool) message.Message {
	if limit < 0 || time.Duration(limit) > longestRun {
		return message.New("exit.limit_out_of_range", "max_days", int(longestRun/(24*time.Hour)))
	}
	if e.Status == Completed {
		return message.New("state.experiment_already", "experiment", e.ID, "status", message.Word(e.Status))
	}
	if a := t.view().Attempt(e.Token); a != nil && a.Open() {
		if a.Token.Less(t.meta.FixedLimits) {
			return message.New("exit.limit_fixed", "experiment", e.ID)
		}
		if why := t.promisedToOthers(e, a, limit); !why.IsZero() && !overrule {
			return why
		}
	}
	e.TimeLimit = &ChangedLimit{Limit: limit, Made: t.position()}
	return message.Message{}
}

// promisedToOthers returns why a new limit would let an open attempt take time that other users
// count on, or zero if it would not.
func (t *tx) promisedToOthers(e *Experiment, a *Attempt, limit Duration) message.Message {
	v := t.view()
	old := v.Spec(e).TimeLimit
	if old == 0 || (limit != 0 && limit <= old) {
		return message.Message{}
	}
	if a.Backfill == BackfillLimit || a.Backfill == BackfillForecast {
		return message.New("exit.limit_backfilled", "experiment", e.ID)
	}
	started := t.now.Add(-a.Age(t.now))
	endsBy := func(limit Duration, at time.Time) bool {
		return limit != 0 && !started.Add(time.Duration(a.LimitLeft(limit))).After(at)
	}
	for r := range v.Reservations() {
		concerns := !r.IsFor(e.User) && slices.ContainsFunc(r.Nodes, func(node string) bool { return a.On(node) != nil })
		if concerns && endsBy(old, r.From) && !endsBy(limit, r.From) && !v.Evicts(r, a) {
			return message.New("exit.limit_into_reservation", "experiment", e.ID, "reservation", r.Name())
		}
	}
	return message.Message{}
}

// reindexAttempt refreshes the index of an experiment's open attempt, which holds its time limit.
func (t *tx) reindexAttempt(e *Experiment) {
	if a := t.view().Attempt(e.Token); a != nil && a.Open() {
		t.putAttempt(a.clone())
	}
}

// describeLimit describes a change of time limits for the audit log.
func describeLimit(limit Duration, r Result) message.Message {
	if limit == 0 {
		return message.New("exit.audit_no_limit", "experiments", numbers(r.Experiments))
	}
	return message.New("exit.audit_limit", "experiments", numbers(r.Experiments), "limit", time.Duration(limit))
}
