package runs

import "time"

// Protection says how much of a running attempt's progress would survive the loss of its machine.
type Protection struct {
	// Saved is the modification time of the newest save that another machine has completely. It is
	// zero if there is none.
	Saved time.Time
	// Newest is the modification time of the newest save on the run's own machine. It is zero if
	// the run has saved nothing, and equals Saved if that machine does not respond.
	Newest time.Time
}
