//go:build full

package wire

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimiterKeepsItsRate(t *testing.T) {
	for _, c := range []struct {
		name  string
		rate  int64
		bytes int
		want  time.Duration
	}{
		{"no limit", 0, 1 << 30, 0},
		{"one burst", 1000, 250, 0},
		{"more than a burst", 1000, 2250, 2 * time.Second},
		{"less than a byte per burst", 1, 3, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := Wait(t.Context(), NewLimiter(c.rate), c.bytes)
			if took := time.Since(began); err != nil || took != c.want {
				t.Errorf("%s: took %v (%v), want %v", c.name, took, err, c.want)
			}
		})
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		if err := Wait(ctx, NewLimiter(1), 100); !errors.Is(err, context.Canceled) {
			t.Errorf("Wait returned %v, want the context's error", err)
		}
	})
}
