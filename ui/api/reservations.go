package api

import "time"

// Reservation reserves machines for a period, for one user or for maintenance.
type Reservation struct {
	ID    uint64    `json:"id"`
	Nodes []string  `json:"nodes"` // node names
	From  time.Time `json:"from"`
	To    time.Time `json:"to"`
	// For is empty for maintenance.
	For  string `json:"for"`
	By   string `json:"by"`
	Note string `json:"note"`
	// Active reports whether the reservation has started.
	Active bool `json:"active"`
	// Preempts lists the running experiments that the reservation stops if they are still running
	// when it is due. Overlaps lists other users' experiments that continue to run.
	Preempts []uint64 `json:"preempts"`
	Overlaps []uint64 `json:"overlaps"`
}

// ReservationsAnswer lists the current and upcoming reservations, earliest first.
type ReservationsAnswer struct {
	Reservations []Reservation `json:"reservations"`
}

// ReserveRequest creates a reservation. Without For or Maintenance it is for the caller, and
// without From it starts now.
type ReserveRequest struct {
	Nodes       []string   `json:"nodes"` // names or IDs
	From        *time.Time `json:"from,omitempty"`
	To          time.Time  `json:"to"`
	For         string     `json:"for,omitempty"`
	Maintenance bool       `json:"maintenance,omitempty"`
	Note        string     `json:"note,omitempty"`
}

// Reserved is the response to a ReserveRequest.
type Reserved struct {
	Reservation
	Warnings []Problem `json:"warnings"`
}

// Kept describes for whom a GPU is reserved.
type Kept struct {
	// Either Experiment or Reservation is set. User is empty for maintenance.
	Experiment  uint64 `json:"experiment,omitempty"`
	Reservation uint64 `json:"reservation,omitempty"`
	User        string `json:"user"`
	// From is the start of a reservation. Until is its end, or the experiment's expected start
	// time; it is null if unknown.
	From  *time.Time `json:"from"`
	Until *time.Time `json:"until"`
}
