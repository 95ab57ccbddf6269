package passes

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const pause, passTime = time.Hour, time.Minute

// start runs a loop until ctx is done, and returns the number of its complete passes.
func start(ctx context.Context, c *Control) *atomic.Int32 {
	var complete atomic.Int32
	go func() {
		for c.Sleep(ctx, DiskState, pause) == nil {
			select {
			case <-time.After(passTime):
				complete.Add(1)
			case <-ctx.Done():
			}
		}
	}()
	return &complete
}

func want(t *testing.T, when string, err error, complete *atomic.Int32, n int32) {
	t.Helper()
	if got := complete.Load(); err != nil || got != n {
		t.Fatalf("%s: %d passes, want %d: %v", when, got, n, err)
	}
}

func TestAnUncontrolledLoopKeepsItsPace(t *testing.T) {
	for _, c := range []*Control{nil, {}} {
		synctest.Test(t, func(t *testing.T) {
			complete := start(t.Context(), c)
			<-time.After(3*(pause+passTime) + time.Second)
			want(t, "after three periods", nil, complete, 3)
		})
	}
}

func TestAwaitNeedsAPassThatBeginsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Control
		complete := start(t.Context(), &c)
		<-time.After(pause + passTime/2)
		want(t, "during a pass", c.Await(t.Context(), DiskState), complete, 2)
		began := time.Now()
		want(t, "during a pause", c.Await(t.Context(), DiskState), complete, 3)
		if took := time.Since(began); took != passTime {
			t.Errorf("the pass took %s, want %s", took, passTime)
		}
	})
}

func TestAHeldLoopPassesOnlyOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Control
		complete := start(t.Context(), &c)
		<-time.After(pause + passTime/2)
		want(t, "held during a pass", c.Hold(t.Context(), DiskState), complete, 1)
		<-time.After(10 * pause)
		want(t, "awaited", c.Await(t.Context(), DiskState), complete, 2)
		<-time.After(10 * pause)
		want(t, "still held", nil, complete, 2)
		c.Release(DiskState)
		<-time.After(2 * passTime)
		want(t, "released", nil, complete, 3)
	})
}

func TestALoopThatDoesNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Control
		if err := c.Hold(t.Context(), DiskState); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 10*pause)
		defer cancel()
		complete := start(ctx, &c)
		if err := c.Await(ctx, ArchiveScrub); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("awaiting another loop: %v", err)
		}
		want(t, "held before its start", nil, complete, 0)
	})
}
