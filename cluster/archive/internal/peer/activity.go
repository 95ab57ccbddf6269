package peer

import (
	"sync/atomic"
	"time"
)

const (
	// bulkFrom is the size of a frame of content from which it counts as checkpoint traffic. Logs and
	// metrics, which flow all the time, stay below it.
	bulkFrom = 256 << 10
	// bulkPause is the longest gap between two frames of one transfer.
	bulkPause = 300 * time.Millisecond
)

// Activity records when the archive last moved bulk data. A nil activity records nothing.
type Activity struct{ last atomic.Pointer[time.Time] }

// moved notes that a frame of n bytes was sent or received.
func (a *Activity) moved(n int) {
	if a != nil && n >= bulkFrom {
		now := time.Now()
		a.last.Store(&now)
	}
}

// Busy reports whether a large file is being sent or received.
func (a *Activity) Busy() bool {
	last := a.last.Load()
	return last != nil && time.Since(*last) < bulkPause
}
