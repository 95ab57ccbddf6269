// Package progress lets file transfers report through a context that they are still advancing.
package progress

import (
	"context"
	"time"
)

type progressKey struct{}

// With returns a context through which file transfers report progress. f receives how long
// the next report may take.
func With(ctx context.Context, f func(quiet time.Duration)) context.Context {
	return context.WithValue(ctx, progressKey{}, f)
}

// Report notifies the context's observer, if any, that data has arrived. quiet is how long the
// next piece may legitimately take.
func Report(ctx context.Context, quiet time.Duration) {
	if f, watched := ctx.Value(progressKey{}).(func(time.Duration)); watched {
		f(quiet)
	}
}

// ReadingTime returns an upper bound on the time to read that many bytes, for requests that a
// machine responds to only after reading.
func ReadingTime(bytes int64) time.Duration {
	const slowest = 20 << 20 // bytes per second, for a busy hard disk
	return time.Duration(bytes/slowest) * time.Second
}

// Writer reports progress on every write.
type Writer struct{ Ctx context.Context }

// Write implements io.Writer.
func (w Writer) Write(p []byte) (int, error) {
	Report(w.Ctx, 0)
	return len(p), nil
}
