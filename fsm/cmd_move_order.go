package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Moved specifies how far an experiment's Place overrides a computed order. Experiments that were
// moved past each other keep the positions that the order assigns to them as a group, and fill them
// in order of Place. Later submissions therefore still get their fair position.
type Moved int8

// The scope of a move.
const (
	NotMoved      Moved = iota
	MovedAmongOwn       // among its user's experiments
	MovedAmongAll       // within its priority
	MovedToFront        // ahead of its whole priority, including later submissions
)

// Move returns the command that moves pending experiments within their priority.
func (v View) Move(ids []uint64, to Where, before uint64) *Move {
	c := &Move{Experiments: ids, To: to, Before: before}
	if len(ids) == 0 || v.Scheduling().Order == OrderSubmitted {
		return c
	}
	first := v.Experiment(ids[0])
	for _, q := range v.Queue() {
		if first != nil && q.Priority == first.Priority {
			c.Queue = append(c.Queue, q.ID)
		}
	}
	return c
}

// byPlace sorts by Place the experiments whose Moved equals how, within the positions that they
// occupy.
func byPlace(queue []*Queued, how Moved) {
	var moved []*Queued
	for _, q := range queue {
		if q.Moved == how {
			moved = append(moved, q)
		}
	}
	slices.SortFunc(moved, comparePlaces)
	for i := 0; len(moved) > 0; i++ {
		if queue[i].Moved == how {
			queue[i], moved = moved[0], moved[1:]
		}
	}
}

func comparePlaces(a, b *Queued) int {
	return cmp.Or(cmp.Compare(a.Order(), b.Order()), cmp.Compare(a.ID, b.ID))
}

// applyMoves adjusts the computed order of one priority for the moves that passed other users.
func applyMoves(queue []*Queued) {
	if !slices.ContainsFunc(queue, func(q *Queued) bool { return q.Moved > MovedAmongOwn }) {
		return
	}
	byPlace(queue, MovedAmongAll)
	slices.SortStableFunc(queue, func(a, b *Queued) int { return cmp.Compare(max(b.Moved, MovedAmongAll), max(a.Moved, MovedAmongAll)) })
	byPlace(queue, MovedToFront)
}

// seen returns the pending experiments of a priority in the order that the proposer saw, followed
// by those added since.
func (c *Move) seen(t *tx, p Priority) []*Experiment {
	position := make(map[uint64]int, len(c.Queue))
	for i, id := range c.Queue {
		position[id] = i - len(c.Queue)
	}
	queue := slices.DeleteFunc(slices.Collect(t.view().ByStatus(Pending)), func(e *Experiment) bool { return e.Priority != p })
	slices.SortStableFunc(queue, func(a, b *Experiment) int { return cmp.Compare(position[a.ID], position[b.ID]) })
	return queue
}

// overrule is line.move for a computed order. queue holds all experiments of the priority.
func (l *line) overrule(t *tx, queue []*Experiment, at int) Result {
	order := slices.Concat(l.rest[:at], l.moved, l.rest[at:])
	if l.others > 0 && slices.Equal(order, l.all) {
		return refuse(Forbidden, message.New("state.move_past_others"))
	}
	if at == 0 && !l.own {
		l.toFront(t)
		return l.result(order)
	}
	how := MovedAmongAll
	replaces := map[uint64]*Experiment{}
	if l.own {
		how = MovedAmongOwn
	}
	for i, e := range l.all {
		if order[i] != e {
			replaces[e.ID] = order[i]
			how = max(how, e.Moved)
		}
	}
	// An experiment that leaves the front would fall back to its computed position, so in that case
	// the current order of the entire priority is fixed.
	whole := how == MovedToFront
	how = min(how, MovedAmongAll)
	var group []*Experiment
	for _, e := range queue {
		isMovedAlike := !whole && e.Moved == how && (how == MovedAmongAll || e.User == l.moved[0].User)
		if whole || replaces[e.ID] != nil || isMovedAlike {
			group = append(group, cmp.Or(replaces[e.ID], e))
		}
	}
	t.fixOrder(group, how)
	return l.result(order)
}

func (l *line) toFront(t *tx) {
	// An experiment that leaves a group takes one of the group's positions with it. Experiments
	// between the group's members join the group, so that no other experiment changes position.
	grouped := func(e *Experiment) bool { return e.Moved == MovedAmongAll }
	if slices.ContainsFunc(l.moved, grouped) {
		span := l.all[slices.IndexFunc(l.all, grouped):]
		for !grouped(span[len(span)-1]) {
			span = span[:len(span)-1]
		}
		t.fixOrder(span, MovedAmongAll)
	}
	first := min(0, slices.MinFunc(l.all, func(a, b *Experiment) int { return cmp.Compare(a.Order(), b.Order()) }).Order())
	for i, e := range l.moved {
		t.setPlace(e, first-int64(len(l.moved)-i), MovedToFront)
	}
}

// fixOrder reassigns the places of a group in the group's order.
func (t *tx) fixOrder(group []*Experiment, how Moved) {
	places := make([]int64, len(group))
	for i, e := range group {
		places[i] = e.Order()
	}
	slices.Sort(places)
	for i, e := range group {
		if i > 0 {
			places[i] = cmp.Or(max(places[i], places[i-1]+1), 1) // 0 would mean no place
		}
		t.setPlace(e, places[i], how)
	}
}

func (t *tx) setPlace(e *Experiment, place int64, how Moved) {
	if e.Order() != place || e.Moved != how {
		changed := t.experiment(e.ID)
		changed.Place = place
		changed.Moved = how
		t.putExperiment(changed)
	}
}

// movedBack returns the Moved value of an experiment that got a new priority, and possibly its
// earlier place in that priority.
func (t *tx) movedBack(e *Experiment) Moved {
	switch {
	case t.meta.version() < Version7 || e.Place == 0:
		return NotMoved
	case e.Place < 0:
		return MovedToFront
	}
	return MovedAmongAll
}

// keepMoves carries manual moves over into a computed order.
func (t *tx) keepMoves() {
	waiting := slices.Collect(t.view().ByStatus(Pending))
	moved := map[Priority]bool{}
	for _, e := range waiting {
		moved[e.Priority] = moved[e.Priority] || e.Place != 0
	}
	for _, e := range waiting {
		if moved[e.Priority] {
			t.setPlace(e, e.Order(), MovedAmongAll)
		}
	}
}
