package fsm

import (
	"iter"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Extension is a range of consecutive IDs that was added to a batch after its submission. It ends
// where the next extension starts, or with the batch.
type Extension struct {
	// Ordinal and ID are those of its first experiment.
	Ordinal int    `json:"ordinal"`
	ID      uint64 `json:"id"`
}

// Member returns the ID of the batch's experiment with the given ordinal.
func (b *Batch) Member(ordinal int) uint64 {
	from := Extension{ID: b.ID}
	if n, _ := slices.BinarySearchFunc(b.Extensions, ordinal+1, func(x Extension, o int) int { return x.Ordinal - o }); n > 0 {
		from = b.Extensions[n-1]
	}
	return from.ID + uint64(ordinal-from.Ordinal)
}

// Members yields the IDs of the batch's experiments in ascending order.
func (b *Batch) Members() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for ordinal := range b.Count {
			if !yield(b.Member(ordinal)) {
				return
			}
		}
	}
}

// ExtendSearch adds trials to a search, whether or not it has finished. They get the next free IDs
// but join the search's batch, so they share its owner, spec and earlier results.
type ExtendSearch struct {
	Sweep  uint64 `json:"sweep"`
	Trials int    `json:"trials"`
	// Priority is that of the new trials.
	Priority Priority `json:"priority"`
}

// Kind implements Command.
func (*ExtendSearch) Kind() string { return "extend-search" }

func (c *ExtendSearch) apply(t *tx) Result {
	old := t.view().Batch(c.Sweep)
	switch {
	case old == nil || old.Spec.Search == nil:
		return refuse(Conflict, message.New("search.no_search", "experiment", c.Sweep))
	case c.Trials < 1:
		return refuse(Invalid, message.New("search.extend_count"))
	case c.Trials > MaxBatch-old.Count:
		return refuse(Invalid, message.New("search.extend_too_many", "limit", MaxBatch, "trials", old.Count))
	}
	// A trial without values still claims a combination, because it may be retried.
	if size := old.Spec.Search.Size(); size <= float64(old.Count) {
		return refuse(Conflict, message.New("search.exhausted", "sweep", old.ID, "size", int(size)))
	} else if size < float64(old.Count+c.Trials) {
		return refuse(Conflict, message.New("search.nearly_exhausted", "sweep", old.ID, "size", int(size), "left", int(size)-old.Count))
	}
	if over := t.view().OverLimit(old.User, &old.Spec, c.Trials); !over.IsZero() {
		return refuse(Conflict, over)
	}
	if why := t.view().cannotRunAgain(old.User, old.ID, &old.Spec); !why.IsZero() {
		return refuse(Conflict, why)
	}

	b := *old
	s := *old.Spec.Search
	s.Trials += c.Trials
	s.Added += c.Trials
	b.Count = s.Trials
	b.Spec.Search = &s
	b.Extensions = slices.Concat(old.Extensions, []Extension{{Ordinal: old.Count, ID: t.meta.Experiments + 1}})
	t.put(&b)
	if old.Count == 1 { // the only trial is now part of a sweep, which lists and the queue must see
		t.storeExperiment(t.experiment(b.ID))
	}
	r := ok()
	for ordinal := old.Count; ordinal < b.Count; ordinal++ {
		e := newExperiment(&b, ordinal, t.now)
		e.Priority = c.Priority
		t.nextRule(e)
		t.putExperiment(e)
		r.Experiments = append(r.Experiments, e.ID)
	}
	t.meta.Experiments += uint64(c.Trials)
	return r
}
