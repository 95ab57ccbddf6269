package fsm

import (
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Parents walks what experiments of a spec start after, with whether each has ended as it was to: After wants success, AfterAny any end,
// AfterFailure a failure.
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

// Waits says how a spec stands to what its experiments start after: open ones are still to end. A lost one has ended in another way than it
// was to, or is not there, so that they can never start; 0 is none.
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
	return open, lost
}

// The reasons for which an experiment is cancelled because another did not end as it was to. A retry of that one finds by them what to bring
// back, so they never change.
const (
	parentFailed    = "plan.dependency_failed"
	parentCancelled = "plan.dependency_cancelled"
)

// bringBack sends back to the queue what was cancelled only because of experiments that are back there now, and what was cancelled because of
// that, and so on.
func (t *tx) bringBack(parents []uint64) []uint64 {
	if len(parents) == 0 {
		return nil
	}
	back := map[uint64]bool{}
	for _, id := range parents {
		back[id] = true
	}
	var waiting []*Batch
	for _, b := range t.batches.from(slices.Min(parents) + 1) { // what waits for another comes after it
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
		for id := b.ID; id < b.ID+uint64(b.Count); id++ {
			e := t.experiment(id)
			if code := e.Message.Code(); e.Status == Cancelled && (code == parentFailed || code == parentCancelled) {
				e.sendBack()
				t.putExperiment(e)
				back[id] = true
				found = append(found, id)
			}
		}
	}
	return found
}

// namedBack is how many of those that a retry brought back with it are named.
const namedBack = 10

func broughtBack(ids []uint64) message.Message {
	if n := len(ids) - namedBack; n > 0 {
		return message.New("state.and_more_back", "experiments", ids[:namedBack], "more", n)
	}
	return message.New("state.back_with_it", "experiments", ids)
}
