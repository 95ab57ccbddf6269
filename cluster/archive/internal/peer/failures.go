package peer

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

const (
	// After failingAfter failed copies in a row, a machine is avoided until avoidFor has passed since
	// the last one. Its failures are forgotten after rememberFor, or when a copy succeeds.
	failingAfter = 3
	avoidFor     = time.Minute
	rememberFor  = 10 * time.Minute
)

// Outcome is how the last copy to a machine has ended.
type Outcome struct {
	At time.Time `json:"at"`
	// Cause is the end of its error, without the paths, which may be private. It is empty after a
	// success.
	Cause    string `json:"cause,omitempty"`
	failures int    // in a row
}

// Failures tracks the machines that respond, but to which copies fail. It is safe for concurrent
// use.
type Failures struct {
	mu     sync.Mutex
	byNode map[string]Outcome
}

// Note records the error of a copy that began at some time, unless the machine is not to blame.
func (fl *Failures) Note(ctx context.Context, node string, begun time.Time, err error) {
	blameless := []error{ErrBusy, ErrFull, fs.ErrNotExist, store.ErrDamaged}
	if err == nil || ctx.Err() != nil || slices.ContainsFunc(blameless, func(kind error) bool { return errors.Is(err, kind) }) {
		return
	}
	fl.mu.Lock()
	defer fl.mu.Unlock()
	last := fl.byNode[node]
	if last.failures > 0 && begun.Before(last.At) {
		return // one restart of the machine ends all copies that are in progress
	}
	if time.Since(last.At) >= rememberFor {
		last.failures = 0
	}
	text := err.Error()
	fl.byNode[node] = Outcome{time.Now(), strings.TrimSpace(text[strings.LastIndex(text, ": ")+1:]), last.failures + 1}
}

// Clear records that a machine has stored some content.
func (fl *Failures) Clear(node string) {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	fl.byNode[node] = Outcome{At: time.Now()}
}

// Outcomes returns the recent successes and repeated failures, by machine.
func (fl *Failures) Outcomes() map[string]Outcome {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	recent := maps.Clone(fl.byNode)
	maps.DeleteFunc(recent, func(_ string, o Outcome) bool {
		undecided := o.failures > 0 && o.failures < failingAfter
		return undecided || time.Since(o.At) >= rememberFor
	})
	return recent
}

// Avoids reports whether copies should go to another machine for now.
func (fl *Failures) Avoids(node string) bool {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	last := fl.byNode[node]
	return last.failures >= failingAfter && time.Since(last.At) < avoidFor
}

// Prefer is like the function Prefer, but puts the avoided machines last. They still get what has
// no other place, and what they hold still counts.
func (fl *Failures) Prefer(experiment uint64, nodes []string) []string {
	var first, last []string
	for _, node := range Prefer(experiment, nodes) {
		if fl.Avoids(node) {
			last = append(last, node)
		} else {
			first = append(first, node)
		}
	}
	return append(first, last...)
}
