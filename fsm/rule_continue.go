package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// A continuation is an experiment whose attempts follow those of an ended one, its original. Their
// numbers go on from the original's, so a number names one attempt of the whole training, and the
// rules for a later attempt apply to the first one of a continuation.

// Continued returns the last attempt of the original that e inherits, or nil if e is no
// continuation. e may be nil.
func (v View) Continued(e *Experiment) *Attempt {
	if e == nil {
		return nil
	}
	b := v.Batch(e.Batch)
	if b == nil || b.Spec.Continues.IsZero() {
		return nil
	}
	return v.Attempt(b.Spec.Continues)
}

// Lineage is like Attempts, but begins with the attempts that the experiment has inherited. It
// leaves out those of a hidden original.
func (v View) Lineage(experiment uint64) iter.Seq[*Attempt] {
	list := slices.Collect(v.Attempts(experiment))
	slices.Reverse(list)
	last := v.Continued(v.Experiment(experiment))
	for last != nil && !v.Hides(last.Experiment) {
		for a := last; a != nil; a = v.Attempt(a.Previous) {
			list = append(list, a)
		}
		last = v.Continued(v.Experiment(last.Experiment))
	}
	slices.Reverse(list)
	return slices.Values(list)
}

// Numbered returns the attempt with a number in an experiment's lineage, or nil.
func (v View) Numbered(experiment uint64, number int) (found *Attempt) {
	for a := range v.Lineage(experiment) {
		if a.Number == number {
			found = a
		}
	}
	return found
}

// LineageCheckpoints is like Checkpoints, followed by those of the inherited attempts.
func (v View) LineageCheckpoints(experiment uint64) []*Checkpoint {
	list := v.Checkpoints(experiment)
	last := v.Continued(v.Experiment(experiment))
	for last != nil {
		for _, k := range v.Checkpoints(last.Experiment) {
			if !last.Token.Less(k.Token) { // the original may have been retried since
				list = append(list, k)
			}
		}
		last = v.Continued(v.Experiment(last.Experiment))
	}
	return list
}

// precedes reports whether old, which may be nil, is before a in its lineage.
func (v View) precedes(old, a *Attempt) bool {
	if old == nil || !old.Token.Less(a.Token) {
		return false
	}
	isOld := func(x *Attempt) bool { return x.Token == old.Token }
	return old.Experiment == a.Experiment || slices.ContainsFunc(slices.Collect(v.Lineage(a.Experiment)), isOld)
}

// nextNumber returns the number of an experiment's next attempt.
func (v View) nextNumber(e *Experiment) int {
	return max(e.Attempts, cmp.Or(v.Continued(e), &Attempt{}).Number) + 1
}

// CannotContinue returns why a user cannot continue an experiment in its present state, or zero.
// Only the owner can, because the files arrive unmasked.
func (v View) CannotContinue(user string, e *Experiment) message.Message {
	switch {
	case e.User != user:
		return message.New("continue.not_owner", "experiment", e.ID, "user", e.User)
	case v.Spec(e).Interactive:
		return message.New("continue.interactive", "experiment", e.ID)
	case !e.Status.Ended():
		return message.New("continue.not_ended", "experiment", e.ID, "status", message.Word(e.Status))
	case e.FilesDeleted != nil:
		return message.New("continue.files_deleted", "experiment", e.ID)
	case e.StartedAt.IsZero():
		return message.New("continue.never_ran", "experiment", e.ID)
	}
	return message.Message{}
}

// checkOriginal rejects a continuation whose original has changed since the API has checked it.
func (t *tx) checkOriginal(s *Spec) Result {
	if s.Continues.IsZero() {
		return ok()
	}
	last := t.view().Attempt(s.Continues)
	if last == nil {
		return refuse(NotFound, message.New("state.attempt_not_found", "attempt", s.Continues))
	}
	if why := t.view().CannotContinue(t.by, t.view().Experiment(last.Experiment)); !why.IsZero() {
		return refuse(Conflict, why)
	}
	return ok()
}

// inheritFromOriginal copies the state that attempts share from the original to a continuation.
// Checkpoints contain absolute paths, so that includes the path of the run directory.
func (t *tx) inheritFromOriginal(e *Experiment) {
	last := t.view().Continued(e)
	if last == nil {
		return
	}
	original := t.experiment(last.Experiment)
	original.begins(t.meta.version()) // on a copy
	e.WorkDir = original.WorkDir
	e.Earlier = original.Earlier
}

// continuations iterates over all continuations and the IDs of their originals. An experiment comes
// after those that continue it.
func (v View) continuations() iter.Seq2[*Experiment, uint64] {
	return func(yield func(*Experiment, uint64) bool) {
		for e := range v.Newest() {
			if last := v.Continued(e); last != nil && !yield(e, last.Experiment) {
				return
			}
		}
	}
}

// continues reports whether an experiment is a continuation of original.
func (v View) continues(experiment, original uint64) bool {
	v = v.whole()
	last := v.Continued(v.Experiment(experiment))
	return last != nil && last.Experiment == original
}

// needsOriginal reports whether a continuation depends on the files of its original. Its curves are
// derived from them, and its best checkpoint may be among them.
func (e *Experiment) needsOriginal() bool { return !e.Status.Ended() || e.HasFiles() }
