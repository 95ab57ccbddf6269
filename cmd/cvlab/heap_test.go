//go:build linux

package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheHeapGrowsWhileBusyAndShrinksAtRest(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(restingPercent))
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		var tuning sync.WaitGroup
		defer tuning.Wait()
		defer stop()
		collected := make(chan struct{})
		var submissions atomic.Int64
		tuning.Go(func() {
			tuneHeap(ctx, func() <-chan struct{} { return collected }, func() int { return int(submissions.Load()) })
		})
		work := func() {
			runtime.KeepAlive(make([]byte, 2*busyGarbage))
			runtime.GC() // else the garbage may count as live
		}
		percentAfter := func(looks time.Duration) uint64 {
			<-time.After(looks * heapEvery)
			synctest.Wait()
			percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(percent)
			return percent[0].Value.Uint64()
		}
		work()
		busy := percentAfter(1)
		resting := percentAfter(2 * calmLooks)
		if busy < busyPercent || resting >= busy {
			t.Errorf("the heap may grow by %d %% while busy, and by %d %% at rest", busy, resting)
		}
		work()
		collected <- struct{}{}
		burst := percentAfter(0)
		if burst <= resting {
			t.Errorf("after the first collection of a burst the heap may grow by %d %%, as at rest", burst)
		}
		work()
		submissions.Add(2 * floodSubmissions)
		if flood := percentAfter(1); flood <= 2*burst {
			t.Errorf("the heap may grow by %d %% in a flood of submissions, and by %d %% in another burst", flood, burst)
		}
	})
}

func TestACollectionIsNoticed(t *testing.T) {
	collected := nextCollection()
	runtime.GC()
	<-collected
}
