package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// meshAddress finds a member's mesh: gossip knows where it is now, the registry where it was when it last said so,
// cluster.json and the log where it was when this node was up last.
func (l *location) meshAddress(id string) (hostport string, ok bool) {
	if id == l.id {
		return l.meshAddr(), true
	}
	if addr := l.gossip.MeshOf(id); addr != "" {
		return addr, true
	}
	known := l.replica.state.View().Node(id)
	if known != nil && known.Mesh != "" && l.fresh.isFresh() {
		return known.Mesh, true
	}
	for _, p := range l.file.Get().Peers { // a member may have told newer addresses than an old replica has
		if p.ID == id {
			return p.Mesh, true
		}
	}
	if known != nil && known.Mesh != "" {
		return known.Mesh, true
	}
	for _, server := range l.raft.servers() {
		if string(server.ID) == id {
			_, hostport, err := splitAddress(server.Address)
			return hostport, err == nil
		}
	}
	return "", false
}

// DialPeer connects to a member by its ID; the key on the other end is that ID's.
func (l *location) DialPeer(ctx context.Context, nodeID, protocol string) (net.Conn, error) {
	addr, ok := l.meshAddress(nodeID)
	if !ok {
		return nil, fmt.Errorf("dial node %s: no address of it is known", nodeID)
	}
	return l.dialMember(ctx, nodeID, addr, protocol)
}

// dialMember connects to a member at an address, or at its registered one if it is certainly not there. Any member can gossip an address
// for another one, but only a node itself registers its own (M7).
func (l *location) dialMember(ctx context.Context, id, addr, protocol string) (net.Conn, error) {
	conn, err := l.mesh.Dial(ctx, id, addr, protocol)
	if err == nil {
		return conn, nil
	}
	if n := l.replica.state.View().Node(id); n != nil && n.Mesh != "" && n.Mesh != addr && (refused(err) || errors.Is(err, mesh.ErrWrongPeer)) {
		if conn, err := l.mesh.Dial(ctx, id, n.Mesh, protocol); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// refused says whether a dial met a machine that answers and a port that nobody listens on.
func refused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }
