//go:build full

package inputs

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdogAbandonsABlockedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w watchdog
		mount := make(chan struct{})
		blocked := func(context.Context, func()) error { <-mount; return nil }
		if err := w.run(t.Context(), "/nfs", time.Second, blocked); !errors.Is(err, errStalled) {
			t.Fatalf("got %v, want errStalled", err)
		}
		err := w.run(t.Context(), "/nfs", time.Second, func(context.Context, func()) error { t.Error("a second call started"); return nil })
		if !errors.Is(err, errStalled) {
			t.Errorf("second call: %v", err)
		}
		if err := w.run(t.Context(), "/home", time.Second, func(context.Context, func()) error { return nil }); err != nil {
			t.Errorf("another directory: %v", err)
		}
		close(mount)
		synctest.Wait()
		if err := w.run(t.Context(), "/nfs", time.Second, blocked); err != nil {
			t.Errorf("after recovery: %v", err)
		}
	})
}

func TestWatchdogWaitsWhileACallProgresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		err := new(watchdog).run(t.Context(), "/nfs", time.Second, func(ctx context.Context, alive func()) error {
			for range 100 {
				time.Sleep(900 * time.Millisecond)
				alive()
			}
			return ctx.Err()
		})
		if err != nil {
			t.Error(err)
		}
	})
}
