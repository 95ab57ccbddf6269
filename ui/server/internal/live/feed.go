package live

import (
	"context"
	"sync"
	"time"
)

// FeedInterval is how often a Feed fetches its value at most.
const FeedInterval = time.Second

// Feed caches the result of look for a second, shared by all callers such as the event streams.
type Feed[T any] struct {
	Fetch func(context.Context) T
	mu    sync.Mutex
	at    time.Time
	seen  T
}

// Get returns the cached value, and fetches a new one first if it has expired.
func (f *Feed[T]) Get(ctx context.Context) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := time.Now(); now.Sub(f.at) >= FeedInterval*9/10 {
		seen := f.Fetch(ctx)
		if ctx.Err() != nil {
			return seen // possibly incomplete, so do not cache it
		}
		f.seen, f.at = seen, now
	}
	return f.seen
}
