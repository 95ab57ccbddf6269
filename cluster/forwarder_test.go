package cluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// A dial to a leader that was cut off would hang for seconds and hold its place; it ends when another node leads, and
// calls that waited for their turn no longer go there.
func TestForwarderLeavesAFormerLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dialled := map[string]int{}
		var mu sync.Mutex
		f := newForwarder(func(ctx context.Context, node, _ string) (net.Conn, error) {
			mu.Lock()
			dialled[node]++
			mu.Unlock()
			<-ctx.Done()
			return nil, context.Cause(ctx)
		})
		f.keepOnly("old")
		began := time.Now()
		var calling sync.WaitGroup
		for range maxCalls + 10 { // ten of them wait for a place
			calling.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := f.call(ctx, "old", forwardRequest{}); err == nil {
					t.Error("a call to a node that never answers was answered")
				}
			})
		}
		synctest.Wait()
		f.keepOnly("new")
		calling.Wait()
		if took := time.Since(began); took != 0 {
			t.Errorf("the calls ended after %s, not with the leader's time", took)
		}
		if dialled["old"] != maxCalls {
			t.Errorf("the former leader was dialled %d times, want %d", dialled["old"], maxCalls)
		}
		f.keepOnly("")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := f.call(ctx, "new", forwardRequest{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with no known leader: %v", err)
		}
	})
}

func TestForwarderClosesConnectionsAtRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open, keep atomic.Int32
		keep.Store(1)
		var running sync.WaitGroup
		f := newForwarder(func(context.Context, string, string) (net.Conn, error) {
			ours, leaders := net.Pipe()
			open.Add(1)
			running.Go(func() {
				defer open.Add(-1)
				for mesh.ReadFrame(leaders, maxForward, &forwardRequest{}) == nil {
					<-time.After(time.Millisecond)
					_ = mesh.WriteFrame(leaders, forwardAnswer{Status: statusOK}) // the call reports a failure
				}
			})
			return ours, nil
		})
		ctx, stop := context.WithCancel(t.Context())
		running.Go(func() { _ = f.closeSurplus(ctx, func() int { return int(keep.Load()) }) })
		defer running.Wait()
		defer f.keepOnly("")
		defer stop()
		step := func(calls int, pause time.Duration, want int32) {
			t.Helper()
			var calling sync.WaitGroup
			for range calls {
				calling.Go(func() {
					if _, err := f.call(ctx, "leader", forwardRequest{}); err != nil {
						t.Error(err)
					}
				})
			}
			calling.Wait()
			<-time.After(pause)
			if synctest.Wait(); open.Load() != want {
				t.Errorf("%v after %d calls, %d connections are open, want %d", pause, calls, open.Load(), want)
			}
		}
		step(5, idleLife*2/3, 5)
		step(1, idleLife*2/3, 5)
		step(0, idleLife/2, 1)
		step(1, time.Hour, 1)
		step(3, idleLife, 1)
		keep.Store(0) // as on a stand-by of a large cluster
		step(1, idleLife/2, 1)
		step(0, idleLife, 0)
	})
}
