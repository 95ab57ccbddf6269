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
	// A larger submission gets an entry of its own. These bounds keep a full group below fsm.MaxEntry, and its answer below maxAnswer.
	groupedBytes       = 16 << 10
	groupedExperiments = 100
)

// groupCommit lets submissions that arrive together share an entry of the log. It has no timer and no goroutine: a submission that finds the
// turn free goes at once, and else the first of those that wait commits for all.
type groupCommit struct {
	// commit brings one entry into the log.
	commit func(context.Context, fsm.Entry) (fsm.Result, error)
	// turn holds one while an entry is under way. With two at once the groups are smaller, and cost more than the overlap gains.
	turn chan struct{}

	mu   sync.Mutex
	open *waitingGroup // nil while nobody waits
}

// waitingGroup is filled until its turn comes.
type waitingGroup struct {
	entries []*fsm.Grouped
	done    chan struct{} // closed once results or err is set
	results []fsm.Result
	err     error
}

func newGroupCommit(commit func(context.Context, fsm.Entry) (fsm.Result, error)) *groupCommit {
	return &groupCommit{commit: commit, turn: make(chan struct{}, 1)}
}

// asGrouped gives an entry as a part of a group, if it may be one. It needs a key, because a group is offered again when its outcome is unknown.
func asGrouped(e fsm.Entry, version int) (s fsm.Grouped, mayShare bool) {
	c, submits := e.Command.(*fsm.Submit)
	if !submits || version < fsm.VersionOfGroups || e.Key == "" || len(e.Key) > fsm.MaxKey || c.Spec.Count() > groupedExperiments {
		return s, false
	}
	size, digest := c.Measure()
	if version < fsm.VersionOfCompression {
		digest = nil
	}
	return fsm.Grouped{By: e.By, Key: e.Key, Experiment: e.Experiment, Assistant: e.Assistant, Digest: digest, Submit: *c}, size <= groupedBytes
}

// submit gives the answer to one submission. The end of one caller's context does not end the others' entry.
func (g *groupCommit) submit(ctx context.Context, s *fsm.Grouped) (fsm.Result, error) {
	g.mu.Lock()
	if g.open == nil || len(g.open.entries) == fsm.MaxGroup {
		g.open = &waitingGroup{done: make(chan struct{})}
	}
	group, position := g.open, len(g.open.entries)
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

// groupPatience is how long a group waits for its turn. Then it goes without one: entries that take so long wait for a leader or a disk, and
// the callers should hear of that as soon as if they were alone.
const groupPatience = 100 * time.Millisecond

func (g *groupCommit) send(ctx context.Context, group *waitingGroup) {
	defer close(group.done)
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-time.After(groupPatience):
	}
	g.mu.Lock()
	if g.open == group {
		g.open = nil
	}
	g.mu.Unlock()
	if len(group.entries) == 1 {
		s := group.entries[0]
		group.results = make([]fsm.Result, 1)
		group.results[0], group.err = g.commit(ctx, fsm.Entry{By: s.By, Key: s.Key, Experiment: s.Experiment, Assistant: s.Assistant, Command: &s.Submit})
		return
	}
	c := &fsm.Group{Submissions: make([]fsm.Grouped, len(group.entries))}
	for i, s := range group.entries {
		c.Submissions[i] = *s
		c.Compress = c.Compress || s.Digest != nil // both came with one state version
	}
	all, err := g.commit(context.WithoutCancel(ctx), fsm.Entry{Command: c})
	if group.results, group.err = all.Group, err; err == nil && all.Refused() { // as a whole, such as by a state that was restored to an older version
		group.results = slices.Repeat([]fsm.Result{all}, len(group.entries))
	}
}
