package api

import "time"

// Reservation gives machines to one person for some time, or to nobody for maintenance.
type Reservation struct {
	ID    uint64    `json:"id"`
	Nodes []string  `json:"nodes"` // names
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	// For is empty for maintenance.
	For  string `json:"for"`
	By   string `json:"by"`
	Note string `json:"note"`
	// Active says that it has begun.
	Active bool `json:"active"`
	// Preempts are the running experiments that it stops if they still run when it is due. Overlaps are those of others that go on.
	Preempts []uint64 `json:"preempts"`
	Overlaps []uint64 `json:"overlaps"`
}

// ReservationsAnswer has the current and coming reservations, the earliest first.
type ReservationsAnswer struct {
	Reservations []Reservation `json:"reservations"`
}

// ReserveRequest makes a reservation. Without For and Maintenance it is for the caller, and without From it begins now.
type ReserveRequest struct {
	Nodes       []string   `json:"nodes"` // names or IDs
	From        *time.Time `json:"from,omitempty"`
	To          time.Time  `json:"to"`
	For         string     `json:"for,omitempty"`
	Maintenance bool       `json:"maintenance,omitempty"`
	Note        string     `json:"note,omitempty"`
}

// Reserved is the answer to a ReserveRequest.
type Reserved struct {
	Reservation
	Warnings []Problem `json:"warnings"`
}

// Kept says for whom a GPU is withheld from ordinary work.
type Kept struct {
	// One of Experiment and Reservation is there. User is empty for maintenance.
	Experiment  uint64 `json:"experiment,omitempty"`
	Reservation uint64 `json:"reservation,omitempty"`
	User        string `json:"user"`
	// From is when a reservation begins. Until is when it ends, or when the experiment is expected to start; null if that is not known.
	From  *time.Time `json:"from"`
	Until *time.Time `json:"until"`
}
