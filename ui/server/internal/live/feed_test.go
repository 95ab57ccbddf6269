package live

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestFeedDoesNotShareTheResultOfACancelledReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gone, cancel := context.WithCancel(t.Context())
		looks := 0
		f := Feed[error]{Fetch: func(ctx context.Context) error {
			looks++
			cancel() // the first client disconnects during its poll
			return ctx.Err()
		}}
		if f.Get(gone) == nil {
			t.Fatal("the first look was not cancelled")
		}
		for range 2 {
			if err := f.Get(t.Context()); err != nil {
				t.Errorf("another reader got %v", err)
			}
		}
		if looks != 2 {
			t.Errorf("%d looks, want 2: a complete result is shared", looks)
		}
	})
}
