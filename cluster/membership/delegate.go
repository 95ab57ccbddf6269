package membership

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate is what memberlist asks and tells. It is called from inside of memberlist's packet loop and under its locks: its methods must
// not block and must not call memberlist.
type delegate struct{ *Gossip }

// NodeMeta implements memberlist.Delegate.
func (g *Gossip) NodeMeta(int) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.about
}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(b []byte) { d.push(slices.Clone(b)) }

// GetBroadcasts implements memberlist.Delegate.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.queue.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d delegate) LocalState(bool) []byte {
	now := time.Now()
	return d.Health.batch(now, d.clockReport(now))
}

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	if len(b) > 0 {
		d.push(slices.Clone(b))
	}
}

// push never waits: a lost report is followed by the next one.
func (g *Gossip) push(b []byte) {
	select {
	case g.in <- b:
	default:
		g.mu.Lock()
		g.dropped++
		g.mu.Unlock()
	}
}

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.note(n, true) }

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.note(n, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.note(n, false) }

func (g *Gossip) note(n *memberlist.Node, alive bool) {
	m := SeenNode{node: *n, Alive: alive, Since: time.Now()}
	m.node.Addr, m.node.Meta = slices.Clone(n.Addr), slices.Clone(n.Meta)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := json.Unmarshal(n.Meta, &m.About); err != nil {
		m.About = g.members[n.Name].About
	}
	if old := g.members[n.Name].About.Mesh; old != "" && old != m.About.Mesh {
		g.noteMove(n.Name, m.About.Mesh)
	}
	g.members[n.Name] = m
	close(g.changed)
	g.changed = make(chan struct{})
}

// NotifyConflict implements memberlist.ConflictDelegate: a second machine may have this key; see duplicates.
func (d delegate) NotifyConflict(have, other *memberlist.Node) {
	d.log.Debug("two addresses use the same node ID: the node has moved, or its data directory was copied",
		"node", have.Name, "known_at", have.Address(), "also_at", other.Address())
	d.dispute(have.Name)
	d.Duplicates.hint(have, other)
}

// NotifyAlive implements memberlist.AliveDelegate. The registry may lag, so a node that it does not know is let in:
// gossip gives nobody any right.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	if d.removed(n.Name) {
		return errors.New("the node was removed from the cluster")
	}
	return nil
}

// count is the number of nodes that broadcasts are meant for.
func (g *Gossip) count() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := 0
	for _, m := range g.members {
		if m.Alive {
			n++
		}
	}
	return max(n, 1)
}

// newsOf of a node replaces its older news in the queue.
type newsOf struct {
	node string
	body []byte
}

// Invalidates implements memberlist.Broadcast.
func (b newsOf) Invalidates(o memberlist.Broadcast) bool {
	old, ok := o.(newsOf)
	return ok && old.node == b.node
}

// Name implements memberlist.NamedBroadcast.
func (b newsOf) Name() string { return b.node }

// Message implements memberlist.Broadcast.
func (b newsOf) Message() []byte { return b.body }

// Finished implements memberlist.Broadcast.
func (newsOf) Finished() {}
