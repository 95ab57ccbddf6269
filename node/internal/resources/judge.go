package resources

import "time"

// pool is a resource that attempts compete for, in bytes.
type pool struct {
	free int64
	// margin is the free amount below which the pool is short. It leaves time to stop a run before
	// an allocation of another one fails.
	margin int64
}

// headroom returns how much can be taken before the pool is short.
func (p pool) headroom() int64 { return p.free - p.margin }

// poolOf returns a pool that only has to hold the attempts.
func poolOf(size, used int64) pool { return pool{free: size - used, margin: min(size/8, 2<<30)} }

// demand is an attempt's part of a pool.
type demand struct {
	used, share int64
	leaving     bool // it has been stopped, so its part will soon be free
}

// judge returns the index of the demand that is furthest over its share, or -1 if all are within
// theirs. stop reports whether that attempt must be stopped, because the headroom remains negative
// after the attempts that are leaving have left.
func judge(headroom int64, demands []demand) (culprit int, stop bool) {
	for _, d := range demands {
		if d.leaving {
			headroom += d.used
		}
	}
	stop = headroom < 0
	culprit = -1
	var worst int64
	for i, d := range demands {
		if over := d.used - d.share; over > worst && (!stop || !d.leaving) {
			culprit = i
			worst = over
		}
	}
	return culprit, stop && culprit >= 0
}

const (
	// fillRate is how many bytes per second a run is assumed to take at most. Faster runs meet the
	// kernel's limits instead.
	fillRate = 4 << 30
	minPause = 20 * time.Millisecond
	maxPause = 2 * time.Second
)

// pause returns how long a pool can be left unwatched.
func pause(headroom int64) time.Duration {
	seconds := min(float64(headroom)/fillRate, maxPause.Seconds())
	return max(time.Duration(seconds*float64(time.Second)), minPause)
}
