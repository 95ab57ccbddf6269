package capture

import "time"

// settle is how long a job must not write for a save to count as finished.
const settle = time.Second

// maxSaveFiles is the number of different files above which a burst is more than one save.
const maxSaveFiles = 100

// write is the newest write that a look has found.
type write struct {
	at   time.Time
	part string // equal for the files that are the same part of different saves
	open bool
}

// pauseHistory learns the pauses of a job that saves more often than settle. The longest of them
// separate the saves, and the shorter ones the files of a save. The zero value is ready to use.
type pauseHistory struct {
	last     write
	pauses   [6]time.Duration // the longest quiet time that was observed after each recent write
	writes   int
	finished bool // the pause after the last write was long enough

	// burst has the parts that were written since the last pause of settle.
	burst map[string]bool
	// repeats is set if the last write repeats an earlier one of its burst. Otherwise all the short
	// pauses may lie within a single save.
	repeats bool
}

// observe records the newest write, and returns how much longer the job must be quiet.
func (r *pauseHistory) observe(w write, now time.Time) time.Duration {
	gap := w.at.Sub(r.last.at)
	if gap >= settle {
		r.burst = map[string]bool{}
	}
	// Observations end when a save is stored, so they do not show how long that pause was.
	if pause := &r.pauses[r.writes%len(r.pauses)]; r.finished {
		*pause = max(*pause, gap)
	}
	// A file counts once, when it is closed, however long it takes to write.
	isNew := gap > 0 || r.last.open
	if isNew && !w.open {
		r.add(w)
	}
	r.last = w
	quiet := now.Sub(w.at)
	if !w.open {
		r.pauses[r.writes%len(r.pauses)] = quiet
	}
	wait := r.quiet() - quiet
	r.finished = wait <= 0 && !w.open
	return wait
}

// add counts a complete write.
func (r *pauseHistory) add(w write) {
	r.writes++
	r.repeats = r.burst[w.part] || len(r.burst) == maxSaveFiles
	if !r.repeats {
		r.burst[w.part] = true
	}
}

// quiet returns the pause after which a save counts as finished.
func (r *pauseHistory) quiet() time.Duration {
	if r.writes < len(r.pauses) || !r.repeats {
		return settle
	}
	// The floor exceeds the granularity of timestamps, so that any later write changes them.
	longest := 30 * time.Millisecond
	for _, pause := range r.pauses {
		longest = max(longest, pause)
	}
	return min(settle, longest/3*2)
}
