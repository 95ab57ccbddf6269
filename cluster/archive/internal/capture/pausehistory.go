package capture

import "time"

// settle is how long a job must not write for a save to count as finished.
const settle = time.Second

// pauseHistory learns the pauses of a job that saves more often than settle. The longest of them
// separate the saves, and the shorter ones the files of a save. The zero value is ready to use.
type pauseHistory struct {
	last     time.Time
	pauses   [6]time.Duration // the longest quiet time that was observed after each recent write
	writes   int
	finished bool // the pause after the last write was long enough
}

// observe records the time of the newest write, and returns how much longer the job must be quiet.
func (r *pauseHistory) observe(written, now time.Time) time.Duration {
	if !written.Equal(r.last) {
		// Observations end when a save is stored, so they do not show how long that pause was.
		if pause := &r.pauses[r.writes%len(r.pauses)]; r.finished {
			*pause = max(*pause, written.Sub(r.last))
		}
		r.last = written
		r.writes++
	}
	quiet := now.Sub(written)
	r.pauses[r.writes%len(r.pauses)] = quiet
	wait := r.quiet() - quiet
	r.finished = wait <= 0
	return wait
}

// quiet returns the pause after which a save counts as finished.
func (r *pauseHistory) quiet() time.Duration {
	if r.writes < len(r.pauses) {
		return settle
	}
	// The floor exceeds the granularity of timestamps, so that any later write changes them.
	longest := 30 * time.Millisecond
	for _, pause := range r.pauses {
		longest = max(longest, pause)
	}
	return min(settle, longest/3*2)
}
