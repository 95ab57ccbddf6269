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
	// groupsAtOnce is how many entries with submissions a node has under way. What arrives meanwhile waits and shares the next one. With two,
	// the disks write one while the processor works on the other.
	groupsAtOnce = 2
	// A larger submission gets an entry of its own. These bounds keep a full group below fsm.MaxEntry, and its answer below maxAnswer.
	groupedBytes       = 16 << 10
	groupedExperiments = 100
)

// groupCommit lets submissions that arrive together share an entry of the log. It has no timer and no goroutine: a submission that finds a
// free turn goes at once, and else the first of those that wait commits for all.
type groupCommit struct {
	// commit brings one entry into the log.
	commit func(context.Context, fsm.Entry) (fsm.Result, error)
	turns  chan struct{} // one token for each entry under way

	mu   sync.Mutex
	open *waitingGroup // nil while nobody waits
}

// waitingGroup is filled until its turn comes.
type waitingGroup struct {
	entries []fsm.Entry
	done    chan struct{} // closed once results or err is set
	results []fsm.Result
	err     error
}

func newGroupCommit(commit func(context.Context, fsm.Entry) (fsm.Result, error)) *groupCommit {
	return &groupCommit{commit: commit, turns: make(chan struct{}, groupsAtOnce)}
}

// mayShare says whether an entry may be part of a group. It needs a key, because a group is offered again when its outcome is unknown.
func mayShare(e fsm.Entry, version int) bool {
	c, submits := e.Command.(*fsm.Submit)
	return submits && version >= fsm.VersionOfGroups && e.Key != "" && len(e.Key) <= fsm.MaxKey &&
		c.Spec.Count() <= groupedExperiments && c.Size() <= groupedBytes
}

// submit gives the answer to one submission. The end of one caller's context does not end the others' entry.
func (g *groupCommit) submit(ctx context.Context, e fsm.Entry) (fsm.Result, error) {
	g.mu.Lock()
	if g.open == nil || len(g.open.entries) == fsm.MaxGroup {
		g.open = &waitingGroup{done: make(chan struct{})}
	}
	group, position := g.open, len(g.open.entries)
	group.entries = append(group.entries, e)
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
	case g.turns <- struct{}{}:
		defer func() { <-g.turns }()
	case <-time.After(groupPatience):
	}
	g.mu.Lock()
	if g.open == group {
		g.open = nil
	}
	g.mu.Unlock()
	if len(group.entries) == 1 {
		group.results = make([]fsm.Result, 1)
		group.results[0], group.err = g.commit(ctx, group.entries[0])
		return
	}
	c := &fsm.Group{Submissions: make([]fsm.Grouped, len(group.entries))}
	for i, e := range group.entries {
		c.Submissions[i] = fsm.Grouped{By: e.By, Key: e.Key, Experiment: e.Experiment, Assistant: e.Assistant, Submit: *e.Command.(*fsm.Submit)}
	}
	all, err := g.commit(context.WithoutCancel(ctx), fsm.Entry{Command: c})
	if group.results, group.err = all.Group, err; err == nil && all.Refused() { // as a whole, such as by a state that was restored to an older version
		group.results = slices.Repeat([]fsm.Result{all}, len(group.entries))
	}
}
