package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// parents calls visit for each dependency of a spec, with a predicate for its required outcome:
// success for After, any end for AfterAny, and failure for AfterFailure.
func (s *Spec) parents(visit func(id uint64, ended func(Status) bool)) {
	for _, id := range s.After {
		visit(id, func(is Status) bool { return is == Completed })
	}
	for _, id := range s.AfterAny {
		visit(id, Status.Ended)
	}
	for _, id := range s.AfterFailure {
		visit(id, func(is Status) bool { return is == Failed })
	}
}

// Waits returns the state of a spec's dependencies. open lists those that have not ended. lost is
// one that is missing or ended with the wrong outcome, so that the spec's experiments can never
// start, or 0 if there is none. The sources of deferred files count, with any outcome.
func (v View) Waits(s *Spec) (open []uint64, lost uint64) {
	s.parents(func(id uint64, satisfied func(Status) bool) {
		switch e := v.Experiment(id); {
		case e == nil:
			lost = id
		case satisfied(e.Outcome()):
		case e.Status.Ended():
			lost = id
		case !slices.Contains(open, id):
			open = append(open, id)
		}
	})
	explicit := open
	for _, id := range v.DeferredSources(s) {
		if e := v.Experiment(id); e != nil && !e.Status.Ended() && !slices.Contains(explicit, id) {
			open = append(open, id)
		}
	}
	return open, lost
}

// requeueDependents requeues, transitively, the experiments that were cancelled only because of
// parents, which are now back in the queue.
func (t *tx) requeueDependents(parents []uint64) []uint64 {
	if len(parents) == 0 {
		return nil
	}
	back := map[uint64]bool{}
	for _, id := range parents {
		back[id] = true
	}
	var waiting []*Batch
	// A dependent has a higher ID than its parent.
	for _, b := range t.batches.from(slices.Min(parents) + 1) {
		if len(b.Spec.After)+len(b.Spec.AfterAny)+len(b.Spec.AfterFailure) > 0 {
			waiting = append(waiting, b)
		}
	}
	var found []uint64
	for _, b := range waiting {
		because := false
		b.Spec.parents(func(id uint64, _ func(Status) bool) { because = because || back[id] })
		if _, lost := t.view().Waits(&b.Spec); !because || lost != 0 {
			continue
		}
		for id := range b.Members() {
			e := t.experiment(id)
			if e.Status == Cancelled && e.CancelCause() == CancelDependency {
				e.sendBack()
				t.putExperiment(e)
				back[id] = true
				found = append(found, id)
			}
		}
	}
	return found
}

// maxNamedRequeued is the maximum number of requeued dependents that a retry's message lists.
const maxNamedRequeued = 10

func requeuedMessage(ids []uint64) message.Message {
	if n := len(ids) - maxNamedRequeued; n > 0 {
		return message.New("state.and_more_back", "experiments", ids[:maxNamedRequeued], "more", n)
	}
	return message.New("state.back_with_it", "experiments", ids)
}
