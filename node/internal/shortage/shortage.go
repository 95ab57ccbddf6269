// Package shortage records when a machine ran short of memory, shared memory or disk space, and
// which run caused it. The guards write the record, and the worker reads it to tell the owners of
// failed runs the real cause.
package shortage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Kind is the resource that ran short.
type Kind int

// Kinds of shortage.
const (
	Memory Kind = iota + 1
	Shm         // /dev/shm
	Disk
)

// Culprit is the attempt that caused a shortage. It is zero if the cause lies outside the runs. It
// has no name, because the victim's owner may not be allowed to read that.
type Culprit struct {
	Token      fsm.Token
	Experiment uint64
	User       string
}

// CulpritOf describes an attempt as a culprit. It returns zero if the state does not know it.
func CulpritOf(v fsm.View, token fsm.Token) Culprit {
	a := v.Attempt(token)
	if a == nil {
		return Culprit{}
	}
	c := Culprit{Token: token, Experiment: a.Experiment}
	if e := v.Experiment(a.Experiment); e != nil {
		c.User = e.User
	}
	return c
}

// Shortage is one observation of a guard.
type Shortage struct {
	Kind    Kind
	Culprit Culprit
	// Bytes is how much the culprit used, and Share how much it was entitled to, if known.
	Bytes, Share uint64
	// Files is set instead of Bytes if a disk ran out of inodes.
	Files uint64
}

const (
	// attributionWindow is how long after a shortage a failure is still attributed to it. A program
	// with several processes can take that long to notice an error and exit.
	attributionWindow = 2 * time.Minute
	// maxSpans bounds the log.
	maxSpans = 64
)

// span is a shortage from its first observation to its last.
type span struct {
	Shortage
	first, last time.Time
}

// Log holds a machine's recent shortages in memory. The zero value is empty, and a nil Log never
// finds a shortage. It is safe for concurrent use.
type Log struct {
	mu    sync.Mutex
	spans []span
	polls []func(context.Context)
}

// Record notes that a shortage exists now. A guard calls it on every poll while that is so.
func (l *Log) Record(s Shortage) { l.record(s, time.Now()) }

func (l *Log) record(s Shortage, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.spans {
		if old := &l.spans[i]; old.Kind == s.Kind && old.Culprit == s.Culprit && now.Sub(old.last) < attributionWindow {
			old.Bytes = max(old.Bytes, s.Bytes)
			old.Files = max(old.Files, s.Files)
			old.Share = s.Share
			old.last = now
			return
		}
	}
	l.spans = append(l.spans[max(0, len(l.spans)+1-maxSpans):], span{s, now, now})
}

// OnFailure registers a guard's poll, which Explain calls first: a resource can run out between two
// regular polls.
func (l *Log) OnFailure(poll func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.polls = append(l.polls, poll)
}

// Explain returns the shortage that accounts for the failure of an attempt that ran from started to
// ended. It prefers one that the attempt caused itself, and then one with a known culprit.
func (l *Log) Explain(ctx context.Context, kind Kind, token fsm.Token, started, ended time.Time) (Shortage, bool) {
	if l == nil {
		return Shortage{}, false
	}
	l.mu.Lock()
	polls := slices.Clone(l.polls)
	l.mu.Unlock()
	for _, poll := range polls {
		poll(ctx)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var best *span
	for i := range l.spans {
		s := &l.spans[i]
		switch {
		case s.Kind != kind, s.last.Before(started), ended.Sub(s.last) > attributionWindow, s.first.Sub(ended) > attributionWindow:
		case s.Culprit.Token == token:
			return s.Shortage, true
		case best == nil, best.Culprit == Culprit{}, s.Culprit != Culprit{} && s.last.After(best.last):
			best = s
		}
	}
	if best == nil {
		return Shortage{}, false
	}
	return best.Shortage, true
}
