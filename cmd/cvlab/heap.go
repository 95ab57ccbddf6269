//go:build linux

package main

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/deveronica/cvlab/node/backoff"
)

// A node's heap is mostly its state, which hardly changes. So little garbage is allowed beside it at rest, and more while the node is busy:
// a small heap would else be collected dozens of times a second.
const (
	restingPercent, restingGarbage = 10, 4 << 20 // of the live heap, and bytes at least
	busyPercent, busyGarbage       = 50, 16 << 20
	// Up to mostGarbage, a busy node collects once in heapEvery at most.
	mostGarbage = 128 << 20
	// startingPercent is high because a snapshot that is read is nearly all live.
	startingPercent = 400
	// A node is busy if it allocates more than busyRate bytes in heapEvery.
	busyRate  = 4 << 20
	heapEvery = time.Second
	// calmLooks without work come before memory is given back, which takes a whole collection.
	calmLooks = 2
)

// tuneHeap lets the heap grow while the node is busy, and gives the memory back afterwards, until ctx ends.
func tuneHeap(ctx context.Context) {
	figures := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	read := func() (allocated uint64, live int) {
		metrics.Read(figures)
		return figures[0].Value.Uint64(), int(max(figures[1].Value.Uint64(), 4<<20))
	}
	var before uint64
	for calm := 0; backoff.Sleep(ctx, heapEvery) == nil; {
		allocated, live := read()
		if allocated-before > busyRate {
			calm = 0
			garbage := max(busyGarbage, int(min(allocated-before, mostGarbage)))
			debug.SetGCPercent(max(busyPercent, garbage/(live/100)))
		} else if calm++; calm == calmLooks {
			debug.FreeOSMemory()
			_, live = read()
			debug.SetGCPercent(max(restingPercent, restingGarbage/(live/100)))
		}
		before = allocated
	}
}
