package fsm

import (
	"cmp"
	"iter"
	"slices"
)

// change is which experiments one entry of the log has changed, so that whoever follows them need not look at all.
type change struct {
	Index       uint64
	Experiments []uint64
}

// maxChanges is how many changes are remembered; who was away for longer looks through all experiments once.
const maxChanges = 4096

// noteChanges remembers what the entry has changed and forgets the oldest.
func (t *tx) noteChanges() {
	if len(t.changed) == 0 {
		return
	}
	slices.Sort(t.changed)
	t.put(&change{Index: t.index, Experiments: slices.Clip(slices.Compact(t.changed))})
	if t.meta.Changes++; t.meta.Changes <= maxChanges {
		return
	}
	oldest := t.changes.first()
	t.drop(oldest)
	t.meta.Changes--
	t.meta.Forgotten = oldest.Index
}

// Modified walks the experiments changed by an entry after the given log index, oldest change first.
func (v View) Modified(after uint64) iter.Seq[*Experiment] {
	if after < v.meta.Forgotten {
		return v.modifiedLongAgo(after)
	}
	return func(yield func(*Experiment) bool) {
		for _, c := range v.changes.from(after + 1) {
			for _, id := range c.Experiments {
				// One that was changed again comes with its newest change.
				if e := v.Experiment(id); e.ModifyIndex == c.Index && !yield(e) {
					return
				}
			}
		}
	}
}

func (v View) modifiedLongAgo(after uint64) iter.Seq[*Experiment] {
	var list []*Experiment
	for e := range v.Experiments() {
		if e.ModifyIndex > after {
			list = append(list, e)
		}
	}
	slices.SortStableFunc(list, func(a, b *Experiment) int { return cmp.Compare(a.ModifyIndex, b.ModifyIndex) })
	return slices.Values(list)
}
