package discovery

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// MeshAddress finds a member's mesh: gossip knows where it is now, the registry where it was when
// it last said so, cluster.json and the log where it was when this node was up last.
func (l *Locator) MeshAddress(id string) (hostport string, ok bool) {
	if id == l.ID {
		return l.MeshAddr(), true
	}
	if addr := l.Gossip.MeshOf(id); addr != "" {
		return addr, true
	}
	known := l.State.View().Node(id)
	if known != nil && known.Mesh != "" && l.IsFresh() {
		return known.Mesh, true
	}
	for _, p := range l.File.Get().Peers { // a member may have told newer addresses than an old replica has
		if p.ID == id {
			return p.Mesh, true
		}
	}
	if known != nil && known.Mesh != "" {
		return known.Mesh, true
	}
	return l.FromLog(id)
}

// DialPeer connects to a member by its ID; the key on the other end is that ID's.
func (l *Locator) DialPeer(ctx context.Context, nodeID, protocol string) (net.Conn, error) {
	addr, ok := l.MeshAddress(nodeID)
	if !ok {
		return nil, fmt.Errorf("dial node %s: no known address", nodeID)
	}
	return l.DialMember(ctx, nodeID, addr, protocol)
}

// DialMember connects to a member at an address, or at its registered one if it is certainly not
// there. Any member can gossip an address for another one, but only a node itself registers its own
// (M7).
func (l *Locator) DialMember(ctx context.Context, id, addr, protocol string) (net.Conn, error) {
	conn, err := l.Mesh.Dial(ctx, id, addr, protocol)
	if err == nil {
		return conn, nil
	}
	isNotThere := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, mesh.ErrWrongPeer)
	if n := l.State.View().Node(id); n != nil && n.Mesh != "" && n.Mesh != addr && isNotThere {
		if conn, err := l.Mesh.Dial(ctx, id, n.Mesh, protocol); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

// JoinAddress is what a person gives to cvlab join to reach a member.
func (l *Locator) JoinAddress(id string) string {
	hostport, known := l.MeshAddress(id)
	if !known {
		return "PEER"
	}
	if host, port, err := net.SplitHostPort(hostport); err == nil && port == "8001" {
		return host
	}
	return hostport
}

// NameOf gives what people call a node, also one that this node's replica does not know yet.
func (l *Locator) NameOf(id string) string {
	if n := l.State.View().Node(id); n != nil {
		return n.Name
	}
	if id == l.ID {
		return l.SelfNode().Name
	}
	if address, known := l.MeshAddress(id); known {
		return address
	}
	return id
}

// Names gives what people call these nodes.
func (l *Locator) Names(ids []string) []string {
	list := make([]string, len(ids))
	for i, id := range ids {
		list[i] = l.NameOf(id)
	}
	slices.Sort(list)
	return list
}
