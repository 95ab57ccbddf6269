package archive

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

// activity records when the archive last moved bulk data. A nil activity records nothing.
type activity struct{ last atomic.Pointer[time.Time] }

// moved notes that a frame of n bytes was sent or received.
func (a *activity) moved(n int) {
	if a != nil && n >= bulkFrom {
		now := time.Now()
		a.last.Store(&now)
	}
}

// Busy reports whether the archive is sending or receiving a checkpoint or another large file, so
// that less urgent transfers can back off.
func (a *Archive) Busy() bool {
	last := a.bulk.last.Load()
	return last != nil && time.Since(*last) < bulkPause
}
