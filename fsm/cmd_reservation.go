package fsm

import (
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Reservation gives machines to one person for some time, or to nobody for maintenance.
type Reservation struct {
	ID uint64 `json:"id"`
	Reserve
	By string `json:"by"`
	// Made is its place in the log: attempts with a greater token were assigned when it was known.
	Made Token `json:"made"`
}

// IsFor says whether a person may use the machines meanwhile.
func (r *Reservation) IsFor(user string) bool { return r.For != "" && r.For == user }

// Name says which one it is and for whom.
func (r *Reservation) Name() message.Message {
	if r.For == "" {
		return message.New("state.reservation_maintenance", "reservation", r.ID)
	}
	return message.New("state.reservation_for", "reservation", r.ID, "user", r.For)
}

// Reserve makes a reservation; Result.Reservation is its number.
type Reserve struct {
	Nodes []string `json:"nodes"` // IDs
	// From is now if it is zero or has passed.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to"`
	// For is the person, "" for maintenance.
	For  string `json:"for,omitempty"`
	Note string `json:"note,omitempty"`
}

const (
	// maxReservations is how many may be current or still to come.
	maxReservations = 500
	// reservationMemory is how long one is kept after its end, to explain why experiments have waited.
	reservationMemory = 30 * 24 * time.Hour
	// reservationYears is how far ahead one may end.
	reservationYears = 5
)

// Kind implements Command.
func (*Reserve) Kind() string { return "reserve" }

func (*Reserve) since() int { return VersionOfScheduling }

func (c *Reserve) apply(t *tx) Result {
	r := &Reservation{ID: t.meta.Reservations + 1, Reserve: *c, By: t.by, Made: Token{RecoveryEpoch: t.meta.Epoch, Index: t.index}}
	r.Nodes, r.From, r.To = slices.Compact(slices.Sorted(slices.Values(c.Nodes))), c.From.UTC(), c.To.UTC()
	if r.From.Before(t.now) {
		r.From = t.now
	}
	switch {
	case len(r.Nodes) == 0:
		return refuse(Invalid, message.New("state.reservation_without_nodes"))
	case t.view().Removed(r.For):
		return refuse(Forbidden, ownerRemoved(r.For))
	case !r.To.After(r.From):
		return refuse(Invalid, message.New("state.reservation_ends_early"))
	case r.To.After(t.now.AddDate(reservationYears, 0, 0)):
		return refuse(Invalid, message.New("state.reservation_ends_late", "years", reservationYears))
	}
	for _, id := range r.Nodes {
		if n := t.view().Node(id); n == nil || n.Removed {
			return refuse(NotFound, message.New("state.named_node_not_member", "node", id))
		}
	}
	standing := 0
	for _, old := range slices.Collect(t.view().Reservations()) {
		both := slices.IndexFunc(r.Nodes, func(id string) bool { return slices.Contains(old.Nodes, id) })
		switch {
		case both >= 0 && old.From.Before(r.To) && r.From.Before(old.To) && (r.For != "" || old.For == ""): // maintenance may interrupt a person's time
			return refuse(Conflict, message.New("state.reservation_overlaps", "node", t.nameOf(r.Nodes[both]), "reservation", old.Name()))
		case old.To.After(t.now):
			standing++
		case t.now.Sub(old.To) > reservationMemory:
			t.drop(old)
		}
	}
	if standing >= maxReservations {
		return refuse(Conflict, message.New("state.too_many_reservations", "most", maxReservations))
	}
	t.meta.Reservations = r.ID
	t.put(r)
	result := ok()
	result.Reservation = r.ID
	return result
}

// Unreserve ends a reservation now, or takes back one that has not begun.
type Unreserve struct {
	ID uint64 `json:"id"`
}

// Kind implements Command.
func (*Unreserve) Kind() string { return "unreserve" }

func (*Unreserve) since() int { return VersionOfScheduling }

func (c *Unreserve) apply(t *tx) Result {
	switch old := t.view().Reservation(c.ID); {
	case old == nil || !old.To.After(t.now):
		return refuse(NotFound, message.New("state.reservation_not_found", "reservation", c.ID))
	case old.From.Before(t.now):
		r := *old
		r.To = t.now
		t.put(&r)
	default:
		t.drop(old)
	}
	return ok()
}

// Reservation gives one by its number, nil if there is none.
func (v View) Reservation(id uint64) *Reservation { return v.reservations.get(id) }

// Reservations walks all in the order of their numbers, also those that ended lately.
func (v View) Reservations() iter.Seq[*Reservation] { return values(v.reservations.all()) }
