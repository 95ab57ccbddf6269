package fsm

import (
	"cmp"
	"iter"
	"slices"
)

// checkpointTable has the checkpoints of each experiment as a list, newest first. Most experiments have one, and a key for each checkpoint would
// take as much memory as the checkpoint itself.
type checkpointTable struct {
	lists sorted[uint64, *checkpointList]
}

// checkpointList is never changed: older views share it.
type checkpointList struct {
	Checkpoint
	older *checkpointList
}

func (c *Checkpoint) compare(o *Checkpoint) int {
	return cmp.Or(c.Token.compare(o.Token), cmp.Compare(c.Seq, o.Seq))
}

// with gives the list with c, in the place of one with its token and number.
func (l *checkpointList) with(c *Checkpoint) *checkpointList {
	if l != nil && l.compare(c) > 0 {
		return &checkpointList{l.Checkpoint, l.older.with(c)}
	}
	return &checkpointList{*c, l.without(c)}
}

func (l *checkpointList) without(c *Checkpoint) *checkpointList {
	switch {
	case l == nil || l.compare(c) < 0:
		return l
	case l.compare(c) == 0:
		return l.older
	}
	return &checkpointList{l.Checkpoint, l.older.without(c)}
}

func (l *checkpointList) newestFirst() (list []*Checkpoint) {
	for ; l != nil; l = l.older {
		list = append(list, &l.Checkpoint)
	}
	return list
}

// of gives those of one experiment, newest first.
func (m checkpointTable) of(experiment uint64) []*Checkpoint {
	return m.lists.get(experiment).newestFirst()
}

func (m *checkpointTable) set(e *edit, c *Checkpoint) {
	m.lists.set(e, c.Experiment, m.lists.get(c.Experiment).with(c))
}

func (m *checkpointTable) remove(e *edit, c *Checkpoint) {
	m.lists.set(e, c.Experiment, m.lists.get(c.Experiment).without(c))
}

// all walks them by experiment, and the oldest of each first.
func (m checkpointTable) all() iter.Seq2[uint64, *Checkpoint] {
	return func(yield func(uint64, *Checkpoint) bool) {
		for experiment, l := range m.lists.all() {
			for _, c := range slices.Backward(l.newestFirst()) {
				if !yield(experiment, c) {
					return
				}
			}
		}
	}
}
