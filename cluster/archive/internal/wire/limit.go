package wire

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// Limiter limits the rate at which bytes are sent. It is safe for concurrent use.
type Limiter struct {
	Rate int64 // bytes per second; 0 is no limit

	mu   sync.Mutex
	free time.Time // when the next byte may be sent
}

// Wait blocks until n bytes may be sent or ctx ends. It allows a burst of a quarter of a second.
func (l *Limiter) Wait(ctx context.Context, n int) error {
	if l.Rate <= 0 {
		return ctx.Err()
	}
	l.mu.Lock()
	now := time.Now()
	if earliest := now.Add(-time.Second / 4); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(float64(n) / float64(l.Rate) * float64(time.Second)))
	pause := l.free.Sub(now)
	l.mu.Unlock()
	return backoff.Sleep(ctx, pause)
}
