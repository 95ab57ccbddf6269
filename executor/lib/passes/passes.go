// Package passes lets a test hold a background loop, or await a complete pass of it.
//
// A loop takes part by pausing through a Control before each pass:
//
//	for control.Sleep(ctx, passes.ArchiveRepair, pause) == nil {
//		// one pass
//	}
//
// Outside tests the Control is nil, and the loop merely sleeps.
package passes

import (
	"context"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/chans"
)

// Loop names a background loop of a node.
type Loop string

// The loops that tests can control.
const (
	DiskState     Loop = "disk state"     // judges whether the disk is low or full
	ArchiveSpace  Loop = "archive space"  // measures the archive's room, and evicts copies
	ArchiveRepair Loop = "archive repair" // sends the copies that other machines lack
	ArchiveScrub  Loop = "archive scrub"  // releases damaged content, so that it is sent again
)

// Control controls the loops of one node, also across its restarts. The zero value is ready for
// use.
type Control struct {
	mu      sync.Mutex
	loops   map[Loop]*state
	changed chan struct{} // closed when a state changes
}

type state struct {
	begun, ended int    // numbers of passes
	wanted       int    // the newest pass that Await has asked for
	holds        int    // calls of Hold that are not released yet
	interrupt    func() // ends the current pause
}

func (s *state) isWanted() bool { return s.wanted > s.begun }

// Sleep is like Pause for a pause of d.
func (c *Control) Sleep(ctx context.Context, loop Loop, d time.Duration) error {
	return c.Pause(ctx, loop, func(ctx context.Context) { _ = backoff.Sleep(ctx, d) })
}

// Pause ends the loop's current pass, calls wait, and begins the next pass unless ctx is done. wait
// must return when its context is done. c may be nil.
func (c *Control) Pause(ctx context.Context, loop Loop, wait func(context.Context)) error {
	if c == nil {
		wait(ctx)
		return ctx.Err()
	}
	pause, interrupt := context.WithCancel(ctx)
	defer interrupt()
	c.update(loop, func(s *state) {
		s.ended = s.begun
		s.interrupt = interrupt
		if s.isWanted() {
			interrupt()
		}
	})
	wait(pause)
	return c.until(ctx, loop, func(s *state) bool {
		if s.holds > 0 && !s.isWanted() {
			return false
		}
		s.begun++
		return true
	})
}

// Await returns when a pass that began after the call has ended. That pass begins without the usual
// pause, and even if the loop is held.
func (c *Control) Await(ctx context.Context, loop Loop) error {
	var pass int
	c.update(loop, func(s *state) {
		pass = s.begun + 1
		s.wanted = pass
		s.interrupt()
	})
	return c.until(ctx, loop, func(s *state) bool { return s.ended >= pass })
}

// Hold waits for the end of the current pass. Until Release, only Await begins another one. A loop
// may be held before it has started.
func (c *Control) Hold(ctx context.Context, loop Loop) error {
	c.update(loop, func(s *state) { s.holds++ })
	return c.until(ctx, loop, func(s *state) bool { return s.ended == s.begun })
}

// Release undoes one call of Hold.
func (c *Control) Release(loop Loop) {
	c.update(loop, func(s *state) { s.holds-- })
}

// update changes the state of a loop, and wakes the calls of until.
func (c *Control) update(loop Loop, change func(*state)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loops == nil {
		c.loops = map[Loop]*state{}
	} else {
		close(c.changed)
	}
	c.changed = make(chan struct{})
	if c.loops[loop] == nil {
		c.loops[loop] = &state{interrupt: func() {}}
	}
	change(c.loops[loop])
}

// until calls done under the lock, now and after each update, until it returns true.
func (c *Control) until(ctx context.Context, loop Loop, done func(*state) bool) error {
	for ctx.Err() == nil {
		c.mu.Lock()
		isDone := done(c.loops[loop])
		changed := c.changed
		c.mu.Unlock()
		if isDone {
			return nil
		}
		_ = chans.Wait(ctx, changed) // the condition of the loop notices the error
	}
	return ctx.Err()
}
