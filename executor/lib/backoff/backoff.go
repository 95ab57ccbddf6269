// Package backoff provides a cancelable wait between retries.
package backoff

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx is done first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}

// Interval returns the pause before the next poll for a condition that has been awaited since
// start. It grows from 10 to 100 ms with a twentieth of the wait, so that a long wait uses little
// CPU.
func Interval(start time.Time) time.Duration {
	return min(max(time.Since(start)/20, 10*time.Millisecond), 100*time.Millisecond)
}
