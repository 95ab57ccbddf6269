//go:build linux

package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/deveronica/cvlab/node/mappedpages"
)

// A node's heap is mostly its state, which hardly changes. So little garbage is allowed beside it at rest, and more while the node is busy:
// a small heap would else be collected dozens of times a second.
const (
	restingPercent, restingGarbage = 10, 4 << 20 // of the live heap, and bytes at least
	busyPercent, busyGarbage       = 30, 8 << 20
	// A node that allocates floodRate in heapEvery, or applies floodSubmissions, may keep floodRate of garbage. The allowance goes with the cube of
	// the rate, up to mostGarbage. Garbage leaves holes between what stays, so only a flood is worth that much.
	mostGarbage, floodRate, floodSubmissions = 128 << 20, 40 << 20, 1800
	// startingPercent is high because a snapshot that is read is nearly all live.
	startingPercent = 400
	// A node is busy if it allocates more than busyRate bytes in heapEvery.
	busyRate  = 4 << 20
	heapEvery = time.Second
	// calmLooks without work come before memory is given back, which takes a whole collection.
	calmLooks = 2
	// Memory is given back once more after lateLooks, when the copies of the last runs are done and the forwarder has closed its idle connections.
	lateLooks = 12
	// A smallHeap is collected in a few milliseconds.
	smallHeap = 64 << 20
)

// nextCollection gives a channel that is closed after the next garbage collection.
func nextCollection() <-chan struct{} {
	collected := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected) // a pointer, because tiny values share their memory
	return collected
}

// tuneHeap lets the heap grow while the node is busy, and gives the memory back afterwards, until ctx ends. It also looks after each
// collection, because a burst of work would else run with the settings for rest for up to a second.
func tuneHeap(ctx context.Context, nextCollection func() <-chan struct{}, submissions func() int) {
	figures := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}}
	read := func() (allocated uint64, live int) {
		metrics.Read(figures)
		return figures[0].Value.Uint64(), int(max(figures[1].Value.Uint64(), 4<<20))
	}
	var before uint64
	var rate float64 // bytes in heapEvery
	submittedBefore := submissions()
	since, calm, collected := time.Now(), 0, nextCollection()
	for {
		select {
		case <-ctx.Done():
			return
		case <-collected:
			collected = nextCollection()
		case <-time.After(heapEvery - time.Since(since)):
		}
		allocated, live := read()
		submitted := submissions()
		switch passed := time.Since(since); {
		case allocated-before > busyRate:
			calm = 0
			// A moving average, because a short burst, such as a snapshot, is no flood.
			rate = (rate + float64(allocated-before)) * float64(heapEvery) / float64(heapEvery+passed)
			submitRate := float64(submitted-submittedBefore) * float64(heapEvery) / float64(max(passed, heapEvery/20))
			load := max(rate/floodRate, submitRate/floodSubmissions)
			garbage := max(busyGarbage, int(min(floodRate*load*load*load, mostGarbage)))
			debug.SetGCPercent(max(busyPercent, garbage/(live/100)))
		case passed < heapEvery:
			continue
		default:
			rate = 0
			if calm++; calm == calmLooks || calm == lateLooks {
				if live < smallHeap {
					runtime.GC() // what pools keep takes two collections to go
				}
				debug.FreeOSMemory()
				mappedpages.Release("/proc/self/exe") // work touches most of the program, and a node at rest needs a small part of it
				_, live = read()
				debug.SetGCPercent(max(restingPercent, restingGarbage/(live/100)))
			}
		}
		before, submittedBefore, since = allocated, submitted, time.Now()
	}
}
