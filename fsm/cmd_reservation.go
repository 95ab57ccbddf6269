package fsm

import (
	"iter"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// Reservation reserves machines for a period, for one user or for maintenance.
type Reservation struct {
	ID uint64 `json:"id"`
	Reserve
	By string `json:"by"`
	// Made is the reservation's position in the log. Attempts with a greater token were assigned
	// after it was created.
	Made Token `json:"made"`
}

// IsFor reports whether user may use the machines during the reservation.
func (r *Reservation) IsFor(user string) bool { return r.For != "" && r.For == user }

// Name describes the reservation by its ID and its user.
func (r *Reservation) Name() message.Message {
	if r.For == "" {
		return message.New("state.reservation_maintenance", "reservation", r.ID)
	}
	return message.New("state.reservation_for", "reservation", r.ID, "user", r.For)
}

// Reserve creates a reservation. Result.Reservation is its ID.
type Reserve struct {
	Nodes []string `json:"nodes"` // IDs
	// From defaults to now if it is zero or in the past.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to"`
	// For is the user, or "" for maintenance.
	For  string `json:"for,omitempty"`
	Note string `json:"note,omitempty"`
}

const (
	// maxReservations is the maximum number of current and future reservations.
	maxReservations = 500
	// reservationMemory is how long a reservation is retained after it ends, to explain why
	// experiments waited.
	reservationMemory = 30 * 24 * time.Hour
	// reservationYears is how far in the future a reservation may end.
	reservationYears = 5
)

// Kind implements Command.
func (*Reserve) Kind() string { return "reserve" }

func (c *Reserve) apply(t *tx) Result {
	r := &Reservation{ID: t.meta.Reservations + 1, Reserve: *c, By: t.by, Made: Token{RecoveryEpoch: t.meta.Epoch, Index: t.index}}
	r.Nodes = slices.Compact(slices.Sorted(slices.Values(c.Nodes)))
	r.From = c.From.UTC()
	r.To = c.To.UTC()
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
		overlaps := both >= 0 && old.From.Before(r.To) && r.From.Before(old.To)
		switch {
		case overlaps && (r.For != "" || old.For == ""):
			// Maintenance may overlap a user's reservation.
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

// Unreserve ends a reservation now, or deletes one that has not started.
type Unreserve struct {
	ID uint64 `json:"id"`
}

// Kind implements Command.
func (*Unreserve) Kind() string { return "unreserve" }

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

// Reservation returns a reservation by ID, or nil if there is none.
func (v View) Reservation(id uint64) *Reservation { return v.reservations.get(id) }

// Reservations iterates over all reservations in ID order, including recently ended ones.
func (v View) Reservations() iter.Seq[*Reservation] { return values(v.reservations.all()) }
