// Package chans provides the common operations on channels that signal events.
package chans

import (
	"context"
	"time"
)

// Wait receives from c. If ctx is done first, it returns the context's error.
func Wait[T any](ctx context.Context, c <-chan T) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c:
		return nil
	}
}

// WaitUpTo reports whether it received from c within limit and before ctx was done.
func WaitUpTo(ctx context.Context, c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
	case <-ctx.Done():
	}
	return false
}

// IsClosed reports whether c is closed. Nothing may be sent on c.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Notify sends on the buffered channel c, unless it is full of notifications already.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Acquire takes a slot of a semaphore. If ctx is done first, it returns the context's cause.
func Acquire(ctx context.Context, slots chan struct{}) (release func(), err error) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
