package peer

import (
	"context"
	"errors"
	"io/fs"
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

// Failure describes the copies to a machine that have failed in a row.
type Failure struct {
	// Cause is the end of the last error, without the paths, which may be private.
	Cause string    `json:"cause"`
	Last  time.Time `json:"last"`
	count int
}

// Failures tracks the machines that respond, but to which copies fail. It is safe for concurrent
// use.
type Failures struct {
	mu     sync.Mutex
	byNode map[string]Failure
}

// Note records the error of a copy that began at some time, unless the machine is not to blame.
func (fl *Failures) Note(ctx context.Context, node string, begun time.Time, err error) {
	blameless := []error{ErrBusy, ErrFull, fs.ErrNotExist, store.ErrDamaged}
	if err == nil || ctx.Err() != nil || slices.ContainsFunc(blameless, func(kind error) bool { return errors.Is(err, kind) }) {
		return
	}
	fl.mu.Lock()
	defer fl.mu.Unlock()
	f := fl.byNode[node]
	if begun.Before(f.Last) {
		return // one restart of the machine ends all copies that are in progress
	}
	if time.Since(f.Last) >= rememberFor {
		f.count = 0
	}
	text := err.Error()
	fl.byNode[node] = Failure{strings.TrimSpace(text[strings.LastIndex(text, ": ")+1:]), time.Now(), f.count + 1}
}

// Clear records that a machine has stored some content.
func (fl *Failures) Clear(node string) {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	delete(fl.byNode, node)
}

// Failing returns the machines to which copies have failed repeatedly.
func (fl *Failures) Failing() map[string]Failure {
	fl.mu.Lock()
	defer fl.mu.Unlock()
	failing := map[string]Failure{}
	for node, f := range fl.byNode {
		if f.count >= failingAfter && time.Since(f.Last) < rememberFor {
			failing[node] = f
		}
	}
	return failing
}

// Avoids reports whether copies should go to another machine for now.
func (fl *Failures) Avoids(node string) bool { return time.Since(fl.Failing()[node].Last) < avoidFor }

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
