package leader

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// clock gives the time that decisions are compared with: the state's own time, moved on by this
// machine's monotonic clock. The state's time may be ahead of all clocks for a while (see
// fsm.SetClock), and a back-off of seconds would last for years if it were compared with them.
type clock struct {
	latest time.Time // the newest time seen in the state
	seen   time.Time // when it was seen first; holds a monotonic reading
}

// now gives the state's time as of the moment mono, which must come from time.Now.
func (c *clock) now(v fsm.View, mono time.Time) time.Time {
	if t := v.Time(); !t.Equal(c.latest) || c.seen.IsZero() {
		c.latest = t
		c.seen = mono
	}
	return c.latest.Add(mono.Sub(c.seen))
}
