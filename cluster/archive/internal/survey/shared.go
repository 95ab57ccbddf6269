package survey

import (
	"context"
	"slices"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Two machines refer to the snapshots that both have instead of listing their files, so that their
// traffic follows what has changed.

// fewContents is how many contents are simply listed, which saves a round trip.
const fewContents = 16

// route is a running job of this machine and a machine that copies it.
type route struct {
	run  runs.Ref
	node string
}

// Sent records that a machine has received a snapshot.
func (sv *Surveyor) Sent(node string, s *snapshot.Snapshot) {
	if s.Label() == snapshot.Quiet {
		sv.sent.Store(route{s.Run, node}, s)
	}
	sv.sent.Range(func(key, _ any) bool {
		if sv.Topo.Over(key.(route).run) {
			sv.sent.Delete(key)
		}
		return true
	})
}

// Base returns the quiet snapshot of a run that a machine has received last, or nil.
func (sv *Surveyor) Base(node string, run runs.Ref) *snapshot.Snapshot {
	found, _ := sv.sent.Load(route{run, node})
	s, _ := found.(*snapshot.Snapshot)
	return s
}

func appendContents(contents []store.Content, s *snapshot.Snapshot) []store.Content {
	for _, e := range s.Entries {
		contents = append(contents, e.Content)
	}
	return contents
}

// Respond responds to peer.AskInventory. If the request names snapshots with the digest of their
// contents, and this machine has the same, it also reports on those.
func (sv *Surveyor) Respond(ctx context.Context, q peer.Request, contents []store.Content) (peer.Response, error) {
	scope := catalog.Scope{Experiment: q.Experiment, Run: q.Run}
	h, err := sv.Catalog.Load(scope)
	if err != nil {
		return peer.Response{}, err
	}
	var listed []store.Content
	for _, id := range q.Snapshots {
		if s := snapshot.Find(h.Snapshots, id); s != nil {
			listed = appendContents(listed, s)
		}
	}
	if !slices.Contains(q.Digests, store.Sum(peer.EncodeContents(listed))) {
		listed = nil
	}
	r, err := sv.Inventory(ctx, scope, slices.Concat(listed, contents))
	if err != nil {
		return r, err
	}
	for i, hold := range r.Holds[:len(listed)] {
		if i == 0 || hold != r.Holds[i-1] {
			r.Listed = append(r.Listed, peer.Repeat{Hold: hold})
		}
		r.Listed[len(r.Listed)-1].Count++
	}
	r.Holds = r.Holds[len(listed):]
	return r, nil
}

// inventory asks another machine for the result of Inventory.
func (r *round) inventory(l *peer.Link, contents []store.Content) (peer.Response, error) {
	q := peer.Request{Ask: peer.AskInventory, Experiment: r.scope.Experiment, Run: r.scope.Run}
	if len(contents) > fewContents {
		reply, err := l.Ask(q)
		if err != nil || len(reply.Knows) == 0 {
			reply.Holds = make([]plan.Hold, len(contents))
			return reply, err
		}
		if reply, ok, err := askShared(l, q, r.shared(l.Node, reply.Knows), contents); ok || err != nil {
			return reply, err
		}
	}
	return l.Ask(q, peer.EncodeContents(contents))
}

// shared returns those of a machine's snapshots that are also here.
func (r *round) shared(node string, knows []snapshot.ID) (shared []*snapshot.Snapshot) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range knows {
		s := snapshot.Find(r.Snapshots, id)
		if s == nil {
			s = r.Base(node, id.Run)
		}
		if s != nil && s.ID() == id && len(s.Entries) > 0 {
			shared = append(shared, s)
		}
	}
	return shared
}

// askShared lists only the contents that are not in shared snapshots. It reports false if the
// machine has replaced one of them meanwhile.
func askShared(l *peer.Link, q peer.Request, shared []*snapshot.Snapshot, contents []store.Content) (_ peer.Response, ok bool, err error) {
	var listed []store.Content
	for _, s := range shared {
		q.Snapshots = append(q.Snapshots, s.ID())
		listed = appendContents(listed, s)
	}
	q.Digests = []store.Digest{store.Sum(peer.EncodeContents(listed))}
	holds := make(map[store.Content]plan.Hold, len(contents))
	for _, c := range listed {
		holds[c] = 0
	}
	others := slices.DeleteFunc(slices.Clone(contents), func(c store.Content) bool {
		_, isListed := holds[c]
		return isListed
	})
	reply, err := l.Ask(q, peer.EncodeContents(others))
	if err != nil || len(reply.Holds) != len(others) {
		return reply, false, err
	}
	for _, repeat := range reply.Listed {
		for ; repeat.Count > 0 && len(listed) > 0; repeat.Count-- {
			holds[listed[0]] = repeat.Hold
			listed = listed[1:]
		}
	}
	for i, c := range others {
		holds[c] = reply.Holds[i]
	}
	reply.Holds = make([]plan.Hold, len(contents))
	for i, c := range contents {
		reply.Holds[i] = holds[c]
	}
	return reply, len(listed) == 0, nil
}
