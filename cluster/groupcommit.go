package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

const (
	// A larger submission gets its own entry. These limits keep a full group below fsm.MaxEntry and
	// its response below maxAnswer.
	groupedBytes       = 16 << 10
	groupedExperiments = 100
)

// groupCommit lets concurrent submissions share one log entry. It has no timer and no goroutine: a
// submission is sent immediately if no entry is in flight, and otherwise the first waiting
// submission commits for the whole group.
type groupCommit struct {
	// commit commits one entry to the log.
	commit func(context.Context, fsm.Entry) (fsm.Result, error)
	// turn holds a value while an entry is in flight. With two entries in flight the groups are
	// smaller, which costs more than the overlap gains.
	turn chan struct{}

	mu   sync.Mutex
	open *waitingGroup // nil while no submission is waiting
}

// waitingGroup collects submissions until its turn comes.
type waitingGroup struct {
	entries []*fsm.Grouped
	done    chan struct{} // closed once results or err is set
	results []fsm.Result
	err     error
}

func newGroupCommit(commit func(context.Context, fsm.Entry) (fsm.Result, error)) *groupCommit {
	return &groupCommit{commit: commit, turn: make(chan struct{}, 1)}
}

// asGrouped converts an entry to a member of a group, and reports whether it may be grouped. The
// entry needs an idempotency key, because a group is retried when its outcome is unknown.
func asGrouped(e fsm.Entry) (s fsm.Grouped, mayShare bool) {
	c, submits := e.Command.(*fsm.Submit)
	if !submits || e.Key == "" || len(e.Key) > fsm.MaxKey || c.Spec.Count() > groupedExperiments {
		return s, false
	}
	size, digest := c.Measure()
	return fsm.Grouped{By: e.By, Key: e.Key, Experiment: e.Experiment, Assistant: e.Assistant, Request: e.Request, Digest: digest, Submit: *c}, size <= groupedBytes
}

// submit returns the result of one submission. Canceling one caller's context does not cancel the
// entry that it shares with others.
func (g *groupCommit) submit(ctx context.Context, s *fsm.Grouped) (fsm.Result, error) {
	g.mu.Lock()
	if g.open == nil || len(g.open.entries) == fsm.MaxGroup {
		g.open = &waitingGroup{done: make(chan struct{})}
	}
	group := g.open
	position := len(g.open.entries)
	group.entries = append(group.entries, s)
	g.mu.Unlock()
	if position == 0 {
		g.send(ctx, group)
	} else {
		select {
		case <-group.done:
		case <-ctx.Done():
			return fsm.Result{}, fmt.Errorf("%w: %w", ErrUnknown, context.Cause(ctx))
		}
	}
	if group.err != nil {
		return fsm.Result{}, group.err
	}
	return group.results[position], nil
}

// maxGroupWait is how long a group waits for its turn before it is sent anyway. An entry that
// takes this long is waiting for a leader or a disk, and the callers should learn that as soon as
// they would without grouping.
const maxGroupWait = 100 * time.Millisecond

func (g *groupCommit) send(ctx context.Context, group *waitingGroup) {
	defer close(group.done)
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-time.After(maxGroupWait):
	}
	g.mu.Lock()
	if g.open == group {
		g.open = nil
	}
	g.mu.Unlock()
	if len(group.entries) == 1 {
		group.results = make([]fsm.Result, 1)
		group.results[0], group.err = g.commit(ctx, group.entries[0].Entry())
		return
	}
	c := &fsm.Group{Submissions: make([]fsm.Grouped, len(group.entries)), Compress: true}
	for i, s := range group.entries {
		c.Submissions[i] = *s
	}
	all, err := g.commit(context.WithoutCancel(ctx), fsm.Entry{Command: c})
	// The entire group, e.g. after a state rollback.
	group.results = all.Group
	group.err = err
	if err == nil && all.Refused() {
		group.results = slices.Repeat([]fsm.Result{all}, len(group.entries))
	}
}
