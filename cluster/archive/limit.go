package archive

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// limiter keeps what is sent below a rate.
type limiter struct {
	rate int64 // bytes a second; 0 is no limit

	mu   sync.Mutex
	free time.Time // when the next byte may go
}

// wait lets n bytes pass, or ends with ctx. What was not used in the last quarter of a second may still be.
func (l *limiter) wait(ctx context.Context, n int) error {
	if l.rate <= 0 {
		return ctx.Err()
	}
	l.mu.Lock()
	now := time.Now()
	if earliest := now.Add(-time.Second / 4); l.free.Before(earliest) {
		l.free = earliest
	}
	l.free = l.free.Add(time.Duration(float64(n) / float64(l.rate) * float64(time.Second)))
	pause := l.free.Sub(now)
	l.mu.Unlock()
	return backoff.Sleep(ctx, pause)
}
