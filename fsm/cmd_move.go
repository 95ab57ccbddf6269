package fsm

import (
	"cmp"
	"slices"

	"github.com/deveronica/cvlab/fsm/message"
)

// Move changes the order in which waiting experiments start, within their priority. Those that are moved together keep their
// order among each other and stand next to each other afterwards.
type Move struct {
	Experiments []uint64 `json:"experiments"`
	To          Where    `json:"to,omitempty"`
	// Before is the waiting experiment in front of which they go, instead of To.
	Before uint64 `json:"before,omitempty"`
	// Queue is the waiting experiments of their priority in the order that the proposer saw, so that apply does not depend on how that is
	// computed. It is empty where places alone decide.
	Queue []uint64 `json:"queue,omitempty" since:"7"`
	// Apart are waiting experiments that the move leaves out. Logs of state versions 5 and 6 may have it.
	Apart []uint64 `json:"apart,omitempty" since:"5"`
	// Own lets them change places only with others of the same person, so nobody else's experiment starts later or earlier.
	Own bool `json:"own,omitempty" since:"6"`
}

// Where is a word for a place in the queue.
type Where string

// The places that people name. Up and Down go past one other experiment.
const (
	Up     Where = "up"
	Down   Where = "down"
	Top    Where = "top"
	Bottom Where = "bottom"
)

// maxOvertaken is how many overtaken experiments an answer names: it is kept with its key.
const maxOvertaken = 100

// placeStep is the room between two experiments that nobody has moved, for those that go to the end before the next comes.
const placeStep = 1 << 24

// Order is its place among the waiting experiments of its line; the smaller one starts first.
func (e *Experiment) Order() int64 {
	if e.Place != 0 {
		return e.Place
	}
	return int64(e.ID) * placeStep
}

// Kind implements Command.
func (*Move) Kind() string { return "move" }

func (c *Move) apply(t *tx) Result {
	named := map[uint64]bool{}
	var priority Priority
	for i, id := range c.Experiments {
		e := t.view().Experiment(id)
		switch {
		case e == nil:
			return refuse(NotFound, message.New("state.experiment_not_found", "experiment", id))
		case e.Status != Pending:
			return refuse(Conflict, message.New("state.cannot_move", "experiment", id, "status", message.Word(e.Status)))
		case i > 0 && e.Priority != priority:
			return refuse(Conflict, message.New("state.priorities_differ", "experiment", id, "priority", message.Word(e.Priority.String()), "others", message.Word(priority.String())))
		}
		priority, named[id] = e.Priority, true
	}
	if len(named) == 0 {
		return refuse(Invalid, message.New("state.no_experiment_named"))
	}
	l, apart, owner := line{own: c.Own}, map[uint64]bool{}, t.view().Experiment(c.Experiments[0]).User
	for _, id := range c.Apart {
		apart[id] = true
	}
	queue := c.seen(t, priority)
	for _, e := range queue {
		switch {
		case !named[e.ID] && apart[e.ID]:
		case c.Own && !named[e.ID] && e.User != owner:
			l.others++
			if e.ID == c.Before {
				l.aheadOfTarget = len(l.rest)
			}
		default:
			l.add(e, named[e.ID])
		}
	}
	at, no := c.target(t, &l, priority)
	if no.Refused() {
		return no
	}
	t.dropPassedPromise(&l, at)
	if len(c.Queue) > 0 {
		return l.overrule(t, queue, at)
	}
	return l.move(t, at)
}

// line is the waiting experiments that can be moved past each other, in their order.
type line struct {
	all, moved, rest []*Experiment
	// ahead is how many of rest stand in front of the first and of the last that is moved.
	aheadFirst, aheadLast int
	// own says that they only change places with each other, and others counts the experiments of other people between them.
	own    bool
	others int
	// aheadOfTarget is how many of rest stand in front of Move.Before, when that is somebody else's.
	aheadOfTarget int
}

func (l *line) add(e *Experiment, isMoved bool) {
	l.all = append(l.all, e)
	if !isMoved {
		l.rest = append(l.rest, e)
		return
	}
	if len(l.moved) == 0 {
		l.aheadFirst = len(l.rest)
	}
	l.moved, l.aheadLast = append(l.moved, e), len(l.rest)
}

// target is how many of the others will stand in front of the moved ones.
func (c *Move) target(t *tx, l *line, p Priority) (int, Result) {
	if c.Before != 0 {
		i := slices.IndexFunc(l.rest, func(e *Experiment) bool { return e.ID == c.Before })
		if i >= 0 && c.To == "" {
			return i, ok()
		}
		e := t.view().Experiment(c.Before)
		if e != nil && e.Status == Pending && e.Priority != p {
			return 0, refuse(Conflict, message.New("state.priority_differs", "experiment", e.ID, "priority", message.Word(e.Priority.String()), "others", message.Word(p.String())))
		}
		if slices.Contains(c.Apart, c.Before) {
			return 0, refuse(Conflict, message.New("state.move_target_apart", "experiment", c.Before))
		}
		if l.own && c.To == "" && e != nil && e.Status == Pending && !slices.Contains(c.Experiments, e.ID) {
			return l.aheadOfTarget, ok() // as near to that of somebody else as it gets
		}
		return 0, refuse(Conflict, message.New("state.move_target_not_waiting", "experiment", c.Before))
	}
	switch c.To {
	case Up:
		return max(0, l.aheadFirst-1), ok()
	case Down:
		return min(len(l.rest), l.aheadLast+1), ok()
	case Top:
		return 0, ok()
	case Bottom:
		return len(l.rest), ok()
	}
	return 0, refuse(Invalid, message.New("state.move_target_unknown", "to", c.To))
}

// move puts the moved ones behind so many of the others. At the ends they get places of their own; between others, the places
// that are there are given out anew, so there is always one.
func (l *line) move(t *tx, at int) Result {
	order := slices.Concat(l.rest[:at], l.moved, l.rest[at:])
	if l.others > 0 && slices.Equal(order, l.all) {
		return refuse(Forbidden, message.New("state.move_past_others"))
	}
	places := make([]int64, len(order))
	for i, e := range l.all {
		places[i] = e.Order()
	}
	if n := int64(len(l.moved)); !l.own && len(l.rest) > 0 && (at == 0 || at == len(l.rest)) {
		from := l.rest[0].Order() - n
		if at > 0 {
			from = l.rest[at-1].Order() + 1
		}
		for i, e := range order {
			places[i] = e.Order()
		}
		for i := range l.moved {
			places[at+i] = from + int64(i)
		}
	}
	for i, e := range order {
		if i > 0 {
			places[i] = max(places[i], places[i-1]+1) // two may have come to the same place, from other priorities
		}
		t.setPlace(e, places[i], e.Moved)
	}
	return l.result(order)
}

// result is the answer to a move that has led to an order.
func (l *line) result(order []*Experiment) Result {
	r := ok()
	for _, e := range l.moved {
		r.Experiments = append(r.Experiments, e.ID)
	}
	l.overtaken(order, &r)
	if l.others > 0 {
		r.Message = message.New("state.moved_among_own")
	}
	return r
}

// overtaken notes who stands further back than before.
func (l *line) overtaken(order []*Experiment, r *Result) {
	before := make(map[uint64]int, len(l.all))
	for i, e := range l.all {
		before[e.ID] = i
	}
	for _, e := range l.moved {
		before[e.ID] = len(l.all)
	}
	for i, e := range order {
		if i > before[e.ID] {
			if r.Behind++; len(r.Overtaken) < maxOvertaken {
				r.Overtaken = append(r.Overtaken, e.ID)
			}
		}
	}
	slices.SortFunc(r.Overtaken, cmp.Compare[uint64])
}
