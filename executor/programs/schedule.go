package programs

import "time"

const (
	minPause = 2 * time.Millisecond
	maxPause = 5 * time.Second
	// A program earns one extra scan for each timePerScan that it has run, up to maxExtra.
	timePerScan = 100 * time.Millisecond
	maxExtra    = 200
)

// schedule decides when an Observer scans. It scans often after a program has ended, because a
// script then starts the next. That rate falls with the job's age, so that a script with many short
// commands does not pay for each. Extra scans ignore the age, so that a training which fails at its
// start is also seen after one that took hours.
type schedule struct {
	began   time.Time
	scanned time.Time
	changed time.Time // when a program last began or ended
	extra   int       // scans
}

func newSchedule(now time.Time) schedule { return schedule{began: now, scanned: now, changed: now} }

// next returns the time of the next scan.
func (s *schedule) next() time.Time {
	pause := max(minPause, s.scanned.Sub(s.changed)/4)
	if s.extra == 0 {
		pause = max(pause, s.scanned.Sub(s.began)/200)
	}
	return s.scanned.Add(min(pause, maxPause))
}

func (s *schedule) noteScan(now time.Time) {
	s.scanned = now
	s.extra = max(0, s.extra-1)
}

// noteProgram grants the extra scans for a program that has ended.
func (s *schedule) noteProgram(took time.Duration) {
	s.extra = max(s.extra, min(maxExtra, int(took/timePerScan)))
}
