// Package backoff waits between two tries, but no longer than the work is wanted.
package backoff

import (
	"context"
	"time"
)

// Sleep waits for d, or until the context ends; then it gives the error of the context.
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
