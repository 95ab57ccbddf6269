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
	// duplicateLimit is the timeout for a starting node's search for another process with its key.
	// Offline members must not delay startup.
	duplicateLimit = 700 * time.Millisecond
	// duplicateTick is how often a running node checks for a duplicate of itself.
	duplicateTick = 2 * time.Second
)

// ErrDuplicate prevents a node from starting when another live process uses its key, which means
// that the data directory was copied. The second process never opens the log, or the node could
// vote twice.
var ErrDuplicate = errors.New("another machine uses this node's key")

// duplicates detects multiple processes that use the same node key.
type duplicates struct {
	id       string
	log      *slog.Logger
	tuning   Tuning
	mesh     *mesh.Mesh
	peers    *membership.PeerList
	gossip   *membership.Gossip
	state    *fsm.State
	location *discovery.Locator
	// instance identifies this process. Two responses with the same key and different instances
	// come from two machines that share a key.
	instance        string
	trustDuplicates bool // for tests
}

// checkDuplicate looks for a live process with this node's key at the node's last address,
// according to both its own record and the other members. This node's own port does not respond
// yet.
func (d *duplicates) checkDuplicate(ctx context.Context, f membership.ClusterFile) error {
	if d.trustDuplicates {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, duplicateLimit)
	defer cancel()
	places := map[string]bool{f.Mesh: true}
	for _, addr := range d.askLastAddress(ctx, f) {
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

// sameKey returns the error for joining a machine that has this node's key, or a cluster with such
// a machine. It means that a disk was cloned with the key on it.
func sameKey(address string) error {
	return message.Err("cluster.same_key", "address", address).Because(ErrDuplicate)
}

// duplicateOf returns the address at which another process responds with the key of a joining
// machine, or "" if there is none.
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

// askLastAddress requests this node's last known address from a few members and waits for the first
// response.
func (d *duplicates) askLastAddress(ctx context.Context, f membership.ClusterFile) []string {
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

// watchDuplicates verifies hints that a second machine uses a node's key, and periodically checks
// for a duplicate of this node.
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
			// A clone writes its own address to the registry once it is up.
			if n := d.state.View().Node(d.id); n != nil && n.Mesh != d.location.MeshAddr() && n.Mesh != "" {
				d.proveDuplicate(ctx, membership.Conflict{Node: d.id, Mesh: [2]string{d.location.MeshAddr(), n.Mesh}})
			}
		}
	}
}

// proveDuplicate raises an alarm if two processes respond with the same key. A node that has only
// moved responds as one process.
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
		who[i] = d.askWho(ctx, c.Node, addr, "")
		if who[i] == "" {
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
	// Neither process learns of the other through gossip, because a node does not accept gossip
	// about its own name.
	for i, addr := range c.Mesh {
		if c.Node != d.id || addr != d.location.MeshAddr() {
			d.askWho(ctx, c.Node, addr, c.Mesh[1-i])
		}
	}
}

// askWho returns the instance of the process that responds as node id at addr, or "" if none does.
// It passes other to that process as the address of a duplicate.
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

// who serves OpWho for any caller, since the response only distinguishes this process from others.
// A member may also pass the address of a duplicate that it found, which is verified before it is
// trusted.
func (d *duplicates) who(asker, other string) joinproto.Response {
	if other != "" && d.peers.IsMember(asker) {
		d.gossip.Duplicates.Suspect(membership.Conflict{Node: d.id, Mesh: [2]string{d.location.MeshAddr(), other}})
	}
	return joinproto.Response{Status: joinproto.StatusOK, Instance: d.instance}
}
