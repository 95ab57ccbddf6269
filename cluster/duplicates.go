package cluster

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// duplicateLimit bounds what a starting node spends on looking for another process with its key. Members that are off must
	// not hold up a start.
	duplicateLimit = 700 * time.Millisecond
	// duplicateTick is how often a running node looks for its own.
	duplicateTick = 2 * time.Second
)

// ErrDuplicate refuses to start a node whose key another live process uses: the data directory was copied. The second one never
// opens the log, or the two would vote twice.
var ErrDuplicate = errors.New("another machine uses this node's key")

// duplicates finds other processes that use the key of a node.
type duplicates struct {
	id       string
	log      *slog.Logger
	tuning   Tuning
	mesh     *mesh.Mesh
	peers    *membership.PeerList
	gossip   *membership.Gossip
	state    *fsm.State
	location *discovery.Locator
	// instance names this process: two that answer with one key and different instances are two machines with one key.
	instance        string
	trustDuplicates bool // for tests
}

// checkDuplicate looks for a live process with this node's key where this node was last, as it remembers and as the others do.
// This node's own port answers nobody yet.
func (d *duplicates) checkDuplicate(ctx context.Context, f membership.ClusterFile) error {
	if d.trustDuplicates {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, duplicateLimit)
	defer cancel()
	places := map[string]bool{f.Mesh: true}
	for _, addr := range d.askWhereabouts(ctx, f) {
		places[addr] = true
	}
	delete(places, "")
	delete(places, d.location.MeshAddr())
	for _, addr := range slices.Sorted(maps.Keys(places)) {
		conn, err := d.mesh.Dial(ctx, d.id, addr, joinproto.Protocol)
		if err != nil {
			continue
		}
		conn.Close()
		return message.Err("cluster.copied_directory", "address", addr).Because(ErrDuplicate)
	}
	return nil
}

// sameKey refuses to join a machine with this one's key, or a cluster that has one: a disk was copied with the key on it.
func sameKey(address string) error {
	return message.Err("cluster.same_key", "address", address).Because(ErrDuplicate)
}

// duplicateOf gives where another process answers with the key of a machine that wants to join, "" if none does.
func (d *duplicates) duplicateOf(ctx context.Context, joins fsm.Node) string {
	if joins.ID == d.id {
		return d.location.MeshAddr()
	}
	n := d.state.View().Node(joins.ID)
	if n == nil || n.Mesh == "" || n.Mesh == joins.Mesh {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, duplicateLimit)
	defer cancel()
	if d.askWho(ctx, n.ID, n.Mesh, "") == "" {
		return ""
	}
	return n.Mesh
}

// askWhereabouts asks some members where they know this node to be, and waits for the first answer.
func (d *duplicates) askWhereabouts(ctx context.Context, f membership.ClusterFile) []string {
	peers := membership.Without(f.Peers, d.id)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var mu sync.Mutex
	var places []string
	var asking sync.WaitGroup
	for _, p := range peers[:min(3, len(peers))] {
		asking.Go(func() {
			conn, err := d.mesh.Dial(ctx, p.ID, p.Mesh, joinproto.Protocol)
			if err != nil {
				return
			}
			defer conn.Close()
			a, err := joinproto.Ask(ctx, conn, joinproto.Request{Op: joinproto.OpRefresh})
			if err != nil || a.Status != joinproto.StatusOK {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			for _, q := range a.Peers {
				if q.ID == d.id {
					places = append(places, q.Mesh)
				}
			}
			cancel()
		})
	}
	asking.Wait()
	return places
}

// watchDuplicates proves hints that a second machine uses a node's key, and looks for its own by itself.
func (d *duplicates) watchDuplicates(ctx context.Context) error {
	tick := time.NewTicker(duplicateTick)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-d.gossip.Duplicates.Conflicts:
			d.proveDuplicate(ctx, c)
		case <-tick.C:
			// A copy writes its own address into the registry when it is up.
			if n := d.state.View().Node(d.id); n != nil && n.Mesh != d.location.MeshAddr() && n.Mesh != "" {
				d.proveDuplicate(ctx, membership.Conflict{Node: d.id, Mesh: [2]string{d.location.MeshAddr(), n.Mesh}})
			}
		}
	}
}

// proveDuplicate raises the alarm if two processes answer with one key. A node that has moved answers once.
func (d *duplicates) proveDuplicate(ctx context.Context, c membership.Conflict) {
	if c.Mesh[0] == c.Mesh[1] {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, d.tuning.RPC)
	defer cancel()
	var who [2]string
	for i, addr := range c.Mesh {
		if c.Node == d.id && addr == d.location.MeshAddr() {
			who[i] = d.instance
			continue
		}
		if who[i] = d.askWho(ctx, c.Node, addr, ""); who[i] == "" {
			return
		}
	}
	if who[0] == who[1] {
		return
	}
	name := c.Node
	if n := d.state.View().Node(c.Node); n != nil {
		name = n.Name
	}
	alarm := message.New("cluster.duplicate_node", "node", name, "first", c.Mesh[0], "second", c.Mesh[1])
	if !d.gossip.Duplicates.Raise(c.Node, alarm, time.Now()) {
		return
	}
	d.log.Error("two machines use the same key", "node", c.Node, "problem", alarm)
	// Neither of the two hears of the other by gossip: a node's own name is nothing that others can tell it.
	for i, addr := range c.Mesh {
		if c.Node != d.id || addr != d.location.MeshAddr() {
			d.askWho(ctx, c.Node, addr, c.Mesh[1-i])
		}
	}
}

// askWho gives the process that answers as a node at an address, "" if none does; duplicate is told to it.
func (d *duplicates) askWho(ctx context.Context, id, addr, other string) string {
	conn, err := d.mesh.Dial(ctx, id, addr, joinproto.Protocol)
	if err != nil {
		return ""
	}
	defer conn.Close()
	a, err := joinproto.Ask(ctx, conn, joinproto.Request{Op: joinproto.OpWho, Duplicate: other})
	if err != nil {
		return ""
	}
	return a.Instance
}

// who answers opWho to anybody: it tells nothing but that this is one process and not another. A member may add where it
// has found a duplicate, which is proven before it is believed.
func (d *duplicates) who(asker, other string) joinproto.Response {
	if other != "" && d.peers.IsMember(asker) {
		d.gossip.Duplicates.Suspect(membership.Conflict{Node: d.id, Mesh: [2]string{d.location.MeshAddr(), other}})
	}
	return joinproto.Response{Status: joinproto.StatusOK, Instance: d.instance}
}
