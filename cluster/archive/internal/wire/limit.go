package wire

import (
	"context"
	"math"

	"golang.org/x/time/rate"
)

// NewLimiter returns a limiter of bytes that allows a burst of a quarter of a second. A rate of 0
// means no limit.
func NewLimiter(bytesPerSecond int64) *rate.Limiter {
	if bytesPerSecond <= 0 {
		return rate.NewLimiter(rate.Inf, math.MaxInt)
	}
	return rate.NewLimiter(rate.Limit(bytesPerSecond), max(1, int(bytesPerSecond/4)))
}

// Wait blocks until l allows n bytes or ctx ends. Unlike l.WaitN, it accepts more than a burst.
func Wait(ctx context.Context, l *rate.Limiter, n int) error {
	for ; n > 0; n -= l.Burst() {
		if err := l.WaitN(ctx, min(n, l.Burst())); err != nil {
			return err
		}
	}
	return ctx.Err()
}
