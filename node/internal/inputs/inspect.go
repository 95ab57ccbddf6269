package inputs

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/lib/localdata"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// This file answers what others need to know about originals before they rely on the state.

const (
	// inspectTime is how long a submission waits for the machines.
	inspectTime = 3 * time.Second
	// confirmedFor is how long a check counts as current when a run is to be stopped.
	confirmedFor = 5 * time.Second
)

// soleOriginals returns the online machines with originals of a dataset's version that has no copy.
func (a *API) soleOriginals(tree string) (nodes []string) {
	t := a.view().Tree(tree)
	for _, h := range t.Sources() {
		if !h.Original || t.Kind != fsm.TreeDataset {
			return nil
		}
		nodes = append(nodes, h.Node)
	}
	online := a.Online()
	return slices.DeleteFunc(nodes, func(node string) bool { return !online[node] })
}

// Refresh implements server.Trees.
func (a *API) Refresh(ctx context.Context, tree string) {
	ctx, cancel := context.WithTimeout(ctx, inspectTime)
	defer cancel()
	for _, node := range a.soleOriginals(tree) {
		if usable, err := a.usableOp().call(ctx, a.machine, node, tree); usable || err != nil {
			return
		}
		_ = a.opts.Member.Barrier(ctx) // otherwise the loss shows a moment later
	}
}

func (a *API) usableOp() operation[string, bool] {
	return operation[string, bool]{"/trees/usable", func(ctx context.Context, tree string) (bool, error) {
		id, err := trees.ParseID(tree)
		return err == nil && a.originals.awaitCheck(ctx, id, true) == nil, err
	}}
}

// Confirmed reports whether the originals on which a spec depends have just been checked, so that
// the state knows whether its run could start again. If not, it starts the checks.
func (a *API) Confirmed(s *fsm.Spec) bool {
	var sole []string
	for _, in := range s.Inputs {
		if len(a.soleOriginals(in.Tree)) > 0 {
			sole = append(sole, in.Tree)
		}
	}
	key := strings.Join(sole, " ")
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.confirmed, func(_ string, at time.Time) bool { return !at.IsZero() && time.Since(at) > confirmedFor })
	if at, started := a.confirmed[key]; started || key == "" {
		return key == "" || !at.IsZero()
	}
	a.confirmed[key] = time.Time{}
	a.background.start(func(ctx context.Context) {
		for _, tree := range sole {
			id, _ := trees.ParseID(tree) // the state has it
			for _, node := range a.soleOriginals(tree) {
				if a.originals.intactOn(ctx, node, id) {
					break
				}
			}
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.confirmed[key] = time.Now()
	})
	return false
}

// comparison asks whether a user would find other data than an input's at its path.
type comparison struct {
	User  string    `json:"user"`
	Input fsm.Input `json:"input"`
}

// Differs implements server.Trees.
func (a *API) Differs(ctx context.Context, nodes []string, user string, in fsm.Input) map[string]bool {
	return a.differsOp().callAll(ctx, a.machine, nodes, inspectTime, comparison{user, in})
}

func (a *API) differsOp() operation[comparison, bool] {
	return operation[comparison, bool]{"/trees/differs", a.originals.differs}
}

func (o *Originals) differs(ctx context.Context, q comparison) (bool, error) {
	t := o.view().Tree(q.Input.Tree)
	dir := q.Input.Path
	id, err := trees.ParseID(q.Input.Tree)
	if err != nil || t == nil {
		return false, trees.ErrNotFound
	}
	if o.opts.NoExec { // no run reads its directories
		return false, nil
	}
	var holds, same bool
	err = o.examine(ctx, q.User, dir, func() {
		holds = localdata.Holds(dir)
		same = o.isSource(t, dir)
	})
	if err != nil || !holds || (same && t.User() == q.User) {
		return false, err
	}
	if info, _ := o.cache.Info(id); info.Original != dir {
		return !same || t.Holder(o.self) != nil, nil
	}
	err = o.awaitCheck(ctx, id, true)
	info, _ := o.cache.Info(id)
	return err != nil || info.Added > 0, nil
}

// Having implements server.Trees.
func (a *API) Having(ctx context.Context, nodes []string, user, path string) map[string]bool {
	return a.hasOp().callAll(ctx, a.machine, nodes, inspectTime, sched.Directory{User: user, Path: path})
}

func (a *API) hasOp() operation[sched.Directory, bool] {
	return operation[sched.Directory, bool]{"/trees/has", func(ctx context.Context, q sched.Directory) (bool, error) {
		if a.opts.NoExec {
			return false, nil
		}
		var exists bool
		err := a.examine(ctx, q.User, q.Path, func() { exists = fsutil.Exists(q.Path) })
		return err == nil && exists, err
	}}
}
