//go:build linux

package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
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
		tuning.Go(func() { tuneHeap(ctx, func() <-chan struct{} { return collected }) })
		percentAfter := func(looks time.Duration) uint64 {
			<-time.After(looks * heapEvery)
			synctest.Wait()
			percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
			metrics.Read(percent)
			return percent[0].Value.Uint64()
		}
		runtime.KeepAlive(make([]byte, 2*busyGarbage))
		busy := percentAfter(1)
		resting := percentAfter(2 * calmLooks)
		if busy < busyPercent || resting >= busy {
			t.Errorf("the heap may grow by %d %% while busy, and by %d %% at rest", busy, resting)
		}
		runtime.KeepAlive(make([]byte, 2*busyGarbage))
		collected <- struct{}{}
		if burst := percentAfter(0); burst <= resting {
			t.Errorf("after the first collection of a burst the heap may grow by %d %%, as at rest", burst)
		}
	})
}

func TestACollectionIsNoticed(t *testing.T) {
	collected := nextCollection()
	runtime.GC()
	<-collected
}
