package fsm

import (
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Activity lists everything that continues in a user's name without a token. All lists are sorted.
type Activity struct {
	// Shells are the interactive experiments that have not ended.
	Shells []uint64
	// Pending and Running are the other experiments in those states.
	Pending, Running []uint64
	Subscriptions    []string
	// Reservations are current or future.
	Reservations []uint64
}

// ActivityOf returns a user's activity at time now. It omits experiments that are already being
// cancelled.
func (v View) ActivityOf(user string, now time.Time) Activity {
	var a Activity
	for _, status := range []Status{Pending, Held, Running} {
		for e := range v.ByStatus(status) {
			switch {
			case e.User != user || e.Cancelling:
			case v.Spec(e).Interactive:
				a.Shells = append(a.Shells, e.ID)
			case status == Pending:
				a.Pending = append(a.Pending, e.ID)
			case status == Running:
				a.Running = append(a.Running, e.ID)
			}
		}
	}
	slices.Sort(a.Shells)
	slices.Sort(a.Pending)
	slices.Sort(a.Running)
	for s := range v.Subscriptions() {
		if s.User == user {
			a.Subscriptions = append(a.Subscriptions, s.ID)
		}
	}
	for r := range v.Reservations() {
		if r.IsFor(user) && r.To.After(now) {
			a.Reservations = append(a.Reservations, r.ID)
		}
	}
	return a
}

// Stop returns the commands that end or hold the activity of a removed user. Running experiments
// continue. From Version17 on, SetRole applies these commands itself, so changing them
// requires a new state version.
func (a Activity) Stop(user string) []Command {
	var commands []Command
	for _, id := range a.Subscriptions { // first, so that the rest sends no notifications
		commands = append(commands, &Unsubscribe{ID: id})
	}
	for ids := range slices.Chunk(a.Pending, MaxBatch) {
		commands = append(commands, &Hold{Experiments: ids, Reason: ownerRemoved(user)})
	}
	for ids := range slices.Chunk(a.Shells, MaxBatch) {
		commands = append(commands, &Cancel{Experiments: ids, Reason: ownerRemoved(user)})
	}
	for _, id := range a.Reservations {
		commands = append(commands, &Unreserve{ID: id})
	}
	return commands
}

func ownerRemoved(user string) message.Message {
	return message.New("state.owner_removed", "user", user)
}

// Removed reports whether an administrator has removed the user and not readmitted them. It is
// false before Version17.
func (v View) Removed(user string) bool {
	p := v.Person(user)
	return p != nil && p.Removed
}

// removeUser is SetRole without a role, from Version17 on.
func (t *tx) removeUser(user string, tokens []*Access) Result {
	if !t.view().Mentions(user) {
		return refuse(NotFound, message.New("state.user_not_found", "user", user))
	}
	p := t.person(user)
	p.Removed = true
	p.Blocked = p.Blocked || p.Subject != "" || p.SignsInAs != ""
	t.put(p)
	for _, a := range tokens {
		t.drop(a)
	}
	t.dropSecretsOf(user)
	t.dropResumeRecordsOf(user)
	t.dropReader(user)
	for _, c := range t.view().ActivityOf(user, t.now).Stop(user) {
		c.apply(t) // derived from this state, so never rejected
	}
	for _, n := range slices.Collect(t.view().Notifications()) {
		if n.User == user { // to an address in a run's config
			t.drop(n)
		}
	}
	return ok()
}

// readmit clears the removal of a user who is granted new access. It returns a rejection message if
// the grant is the user's own request, authenticated just before the removal.
func (t *tx) readmit(a *Access) message.Message {
	if !t.view().Removed(a.User) {
		return message.Message{}
	}
	p := t.person(a.User)
	if (a.Kind != AccessSession && t.by == a.User) || (a.From == FromProvider && p.Blocked) {
		return ownerRemoved(a.User)
	}
	p.Removed = false
	t.put(p)
	return message.Message{}
}

// holdIfOwnerRemoved holds an experiment of a removed user as it enters the queue, whether by a
// retry, a preemption, a lost machine or a late submission.
func (t *tx) holdIfOwnerRemoved(e *Experiment) {
	if e.Status != Pending || !t.view().Removed(e.User) {
		return
	}
	if old := t.view().Experiment(e.ID); old == nil || old.Status != Pending {
		e.Status = Held
		e.Message = ownerRemoved(e.User)
	}
}
