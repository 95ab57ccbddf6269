// Package survey finds out which machines have the snapshots and the content of an experiment.
package survey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// timeout is how long a machine may take to check a large experiment.
const timeout = 2 * time.Minute

// Surveyor is safe for concurrent use.
type Surveyor struct {
	Topo    *peer.Topology
	Catalog *catalog.Catalog
	Space   *catalog.Space
	// Leaving is plan.Machine.Leaving for this machine.
	Leaving atomic.Bool

	sent sync.Map // the last quiet *snapshot.Snapshot of each route
}

// Inventory reports what this machine has in a scope, and where it has each of some contents.
func (sv *Surveyor) Inventory(ctx context.Context, scope catalog.Scope, contents []store.Content) (peer.Response, error) {
	h, err := sv.Catalog.Load(scope)
	if err != nil {
		return peer.Response{}, err
	}
	r := peer.Response{Room: sv.Space.Room(), Leaving: sv.Leaving.Load()}
	for _, s := range h.Snapshots {
		r.Knows = append(r.Knows, s.ID())
	}
	r.Holds, r.Owns = h.Check(ctx, contents)
	return r, ctx.Err()
}

// Take asks some machines about a scope. Those that do not respond are left out of the view, which
// always has this machine.
func (sv *Surveyor) Take(ctx context.Context, scope catalog.Scope, nodes []string) (plan.View, error) {
	h, err := sv.Catalog.Load(scope)
	if err != nil {
		return plan.View{}, err
	}
	r := &round{Surveyor: sv, scope: scope, known: map[snapshot.ID]bool{}, listed: map[store.Content]bool{}}
	for _, s := range h.Snapshots {
		r.add(s)
	}
	for _, node := range slices.Compact(sv.Topo.Failures.Prefer(scope.Experiment, append(slices.Clone(nodes), sv.Topo.Self))) {
		if node == sv.Topo.Self || !sv.Topo.Pool.IsDown(node) {
			r.Machines = append(r.Machines, &plan.Machine{ID: node, Holds: map[store.Content]plan.Hold{}})
		}
	}
	// The second pass asks for the content of the snapshots that the first has found.
	first := r.contents
	err = r.askAll(ctx, first, true)
	if more := r.contents[len(first):]; err == nil && len(more) > 0 {
		err = r.askAll(ctx, more, false)
	}
	return r.View, cmp.Or(err, context.Cause(ctx))
}

// round is the state of one Take.
type round struct {
	*Surveyor
	scope catalog.Scope

	mu sync.Mutex
	plan.View
	known    map[snapshot.ID]bool
	listed   map[store.Content]bool
	contents []store.Content
}

func (r *round) add(s *snapshot.Snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known[s.ID()] || r.Topo.Deleted(s.Run) {
		return
	}
	s = s.Without(r.Catalog.DeletedOf(s.Run))
	r.known[s.ID()] = true
	r.Snapshots = append(r.Snapshots, s)
	for _, e := range s.Entries {
		if e.Content.Size > 0 && !r.listed[e.Content] {
			r.listed[e.Content] = true
			r.contents = append(r.contents, e.Content)
		}
	}
}

// wants reports whether a snapshot is worth fetching. A running job's machine has its newest ones.
func (r *round) wants(id snapshot.ID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.known[id] && (id.Run.Node != r.Topo.Self || r.Topo.Over(id.Run))
}

func (r *round) askAll(ctx context.Context, contents []store.Content, fetch bool) (own error) {
	var asking sync.WaitGroup
	for i, m := range r.Machines {
		asking.Go(func() {
			if m.ID == r.Topo.Self {
				var reply peer.Response
				reply, own = r.Inventory(ctx, r.scope, contents)
				if own == nil {
					own = fill(m, contents, reply)
				}
			} else if r.Topo.Pool.With(ctx, m.ID, func(l *peer.Link) error { return r.ask(l, m, contents, fetch) }) != nil {
				r.Machines[i] = nil
			}
		})
	}
	asking.Wait()
	r.Machines = slices.DeleteFunc(r.Machines, func(m *plan.Machine) bool { return m == nil })
	return own
}

func fill(m *plan.Machine, contents []store.Content, reply peer.Response) error {
	if len(reply.Holds) != len(contents) {
		return fmt.Errorf("receive from node %s: %d responses to %d requests", m.ID, len(reply.Holds), len(contents))
	}
	m.Room = reply.Room
	m.Owns = reply.Owns
	m.Leaving = reply.Leaving
	if m.Knows == nil {
		m.Knows = reply.Knows
	}
	for i, hold := range reply.Holds {
		if hold != 0 {
			m.Holds[contents[i]] = hold
		}
	}
	return nil
}

func (r *round) ask(l *peer.Link, m *plan.Machine, contents []store.Content, fetch bool) error {
	l.Patience = timeout
	reply, err := r.inventory(l, contents)
	if err != nil {
		return err
	}
	for _, id := range reply.Knows {
		if !fetch || !r.wants(id) {
			continue
		}
		s, err := l.Snapshot(peer.Request{Ask: peer.AskSnapshot, Run: id.Run, Snapshots: []snapshot.ID{id}})
		if err == nil {
			r.add(s)
		} else if !errors.Is(err, fs.ErrNotExist) { // replaced just now
			return err
		}
	}
	return fill(m, contents, reply)
}

// Copies returns how many reachable machines have the least-copied file of a run.
func (sv *Surveyor) Copies(ctx context.Context, run runs.Ref) (int, error) {
	if err := snapshot.CheckRun(run); err != nil || sv.Topo.Deleted(run) {
		return 0, err
	}
	v, err := sv.Take(ctx, catalog.Scope{Experiment: run.Experiment}, sv.Topo.Places(run))
	if err != nil {
		return 0, err
	}
	s := snapshot.Best(v.Snapshots, run, snapshot.Final, snapshot.Quiet, snapshot.Loose)
	owner := v.Owner(run)
	awaitsFinal := owner != nil && !s.Ended && sv.Topo.Over(run)
	if (s.Rev == 0 && v.Machine(run.Node) != nil) || awaitsFinal {
		return 1, nil // its files are not listed yet
	}
	// A copy of a job that ended during a save includes the snapshot to resume from.
	resumes := s.Evidence.Cause != "" && !sv.Catalog.Status(run).Retired && snapshot.Best(v.Snapshots, run, snapshot.Quiet).Rev > 0
	copies := 0
	for _, m := range v.Machines {
		knows := map[snapshot.Label]bool{}
		for _, id := range m.Knows {
			if id.Run == run {
				knows[id.Label] = true
			}
		}
		hasFinal := knows[snapshot.Final] && (!resumes || knows[snapshot.Quiet])
		if m == owner || (!s.Ended && len(knows) > 0) || hasFinal {
			copies++
		}
	}
	if len(s.Skipped) > 0 { // only the directory has those
		copies = 0
		if owner != nil {
			copies = 1
		}
	}
	for _, e := range s.Entries {
		if e.Content.Size > 0 && (e.Path == runs.Output || !strings.HasPrefix(e.Path, runs.Records)) && !s.Replaced(e, v.Snapshots) {
			holders := slices.DeleteFunc(v.Holders(e.Content), func(m *plan.Machine) bool { return s.Ended && m.Holds[e.Content].OnlyLive() })
			copies = min(copies, len(holders))
		}
	}
	return copies, nil
}

// Versions reports this machine's room, and its version of each experiment.
func (sv *Surveyor) Versions(experiments []uint64) peer.Response {
	r := peer.Response{Room: sv.Space.Room(), Leaving: sv.Leaving.Load()}
	for _, experiment := range experiments {
		r.Versions = append(r.Versions, sv.Catalog.Version(experiment))
	}
	return r
}
