package sched

import (
	"cmp"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// tally sorts cards, or CPU slots, by why they cannot be given to a need.
type tally struct {
	machines, total, free int
	heldBy                []uint64
	held, short           int
	keptFor               []uint64
	kept, reserved        int
	reservations          []message.Message
	states                []string // of cards that are not ok
	users                 []string // of foreign processes
	foreign               int
	// vacated has the times until those of foreign whose processes have exited are free.
	vacated []time.Duration
	guessed bool     // whether the use of one of foreign is a guess
	astray  []uint64 // experiments on cards that they were not given
	// unsuitable lists the GPUs that do not suit the environment of need. They are not in total.
	unsuitable []*card
	need       *need
	// last are the experiments after whose ends the held slots are free for the need: their holders, or those for whom they are kept.
	last []uint64
}

func (n *need) tally(matches ...match) *tally {
	t := &tally{need: n}
	for _, v := range matches {
		t.machines++
		if n.gpus == 0 {
			t.total += v.CPUSlots
			t.free += v.slots(n)
			for range v.freeSlots() - v.slots(n) {
				t.withheld(cmp.Or(n.barredBy(v.reservations), n.barredBy(v.slotClaims)))
			}
			t.held += min(len(v.onCPU), v.CPUSlots)
			t.heldBy = append(t.heldBy, experimentsOf(v.onCPU)...)
			t.last = append(t.last, experimentsOf(v.onCPU)...)
		}
		for _, c := range v.asked {
			t.total++
			t.add(n, c)
		}
		if n.gpus > 0 && n.excluded.any() {
			t.unsuitable = append(t.unsuitable, slices.DeleteFunc(slices.Clone(v.cards), n.suits)...)
		}
	}
	return t
}

func (t *tally) withheld(by *claim) {
	if by.reservation == nil {
		t.kept++
		t.keptFor = append(t.keptFor, by.experiment.ID)
		return
	}
	if t.reserved++; !slices.Contains(t.reservations, by.reservation.Name()) {
		t.reservations = append(t.reservations, by.reservation.Name())
	}
}

// withholds gives the claim that keeps the need off a card, nil for none.
func (n *need) withholds(c *card) *claim {
	return cmp.Or(n.barredBy(c.on.reservations), n.barredBy(c.claims))
}

func (t *tally) add(n *need, c *card) {
	switch n.standing(c) {
	case usable:
		t.free++
	case held:
		t.held++
		t.heldBy = append(t.heldBy, experimentsOf(c.runs)...)
		if next := n.barredBy(c.claims); next != nil {
			t.last = append(t.last, next.experiment.ID)
		} else {
			t.last = append(t.last, experimentsOf(c.runs)...)
		}
	case kept, reserved:
		t.withheld(n.withholds(c))
	case foreign:
		if c.astray != 0 {
			t.astray = append(t.astray, c.astray)
			return
		}
		t.foreign++
		t.users, t.guessed = append(t.users, c.outsiders()...), t.guessed || c.guessed()
		if c.vacated() {
			t.vacated = append(t.vacated, c.outside.Left)
		}
	case short:
		t.short++
	case unwell:
		t.states = append(t.states, c.state)
	}
}

// because adds to a message on slots what those do that are not free.
func (t *tally) because(status message.Message) message.Message {
	if uses := t.uses(); len(uses) > 0 {
		return message.New("plan.with_uses", "status", status, "uses", uses)
	}
	return status
}

func (t *tally) uses() []message.Message {
	var uses []message.Message
	if t.held > 0 {
		uses = append(uses, message.New("plan.slots_held", "count", t.held, "experiments", numbered(t.heldBy)))
	}
	if t.kept > 0 {
		uses = append(uses, message.New("plan.slots_reserved", "count", t.kept, "experiments", numbered(t.keptFor)))
	}
	if t.reserved > 0 {
		uses = append(uses, message.New("plan.slots_in_reservation", "count", t.reserved, "reservations", few(t.reservations)))
	}
	if len(t.astray) > 0 {
		uses = append(uses, message.New("plan.gpus_used_astray", "count", len(t.astray), "experiments", numbered(t.astray)))
	}
	if t.foreign > 0 {
		use := message.New("plan.gpus_used_outside", "count", t.foreign, "users", someUsers(t.users))
		if len(t.vacated) > 0 {
			use = message.New("plan.gpus_kept_outside", "use", use, "left", coarse(slices.Min(t.vacated)))
		}
		if t.guessed {
			use = message.New("plan.gpu_outside_guessed", "use", use)
		}
		uses = append(uses, use)
	}
	if t.short > 0 {
		uses = append(uses, message.New("plan.gpus_low_on_memory", "count", t.short))
	}
	if why, count := t.need.whyUnsuitable(t.unsuitable...); count > 0 {
		uses = append(uses, message.New("plan.gpus_unsuitable", "count", count, "reason", why))
	}
	states := slices.Sorted(slices.Values(t.states))
	for len(states) > 0 {
		same := 1
		for same < len(states) && states[same] == states[0] {
			same++
		}
		uses = append(uses, message.New("plan.gpus_in_state", "count", same, "state", health(states[0])))
		states = states[same:]
	}
	return uses
}

// health is the state of a card that is not ok.
func health(state string) message.Message {
	switch state {
	case StateBad:
		return message.New("plan.gpu_bad")
	case StateDivided:
		return message.New("plan.gpu_divided")
	case StateExcluded:
		return message.New("gpu.state_excluded")
	case StateLost:
		return message.New("plan.gpu_lost")
	case StateSuspect:
		return message.New("plan.gpu_suspect")
	case notReported:
		return message.New("plan.gpu_not_reported")
	}
	return message.New("plan.gpu_state_unknown", "state", state)
}
