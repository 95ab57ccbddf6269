// Package discovery tracks where the members are. A Locator resolves node IDs to addresses,
// Contacts finds the members that gossip has lost, and an AddressWatcher announces changes of this
// machine's own address.
package discovery

import (
	"context"
	"net"
	"net/netip"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// Locator is where the others reach this node, and where it finds them.
type Locator struct {
	ID        string
	Advertise string          // see cluster.Options
	SelfNode  func() fsm.Node // see cluster.Options.Self
	Mesh      *mesh.Mesh
	Gossip    *membership.Gossip
	File      *membership.FileStore
	State     *fsm.State
	// IsFresh reports whether State is up to date.
	IsFresh func() bool
	// FromLog returns the address that raft's configuration records for a server.
	FromLog func(id string) (hostport string, ok bool)

	where membership.Whereabouts
}

// Address gives host:port under which others reach a port that is bound on this machine. It changes with the machine's address.
func (l *Locator) Address(bound net.Addr) string { return l.where.Get().At(bound.String()) }

// MeshAddr returns the host:port at which others reach this node's mesh.
func (l *Locator) MeshAddr() string { return l.Address(l.Mesh.Addr()) }

// Settle finds out at a start where this node is. toward are addresses of members, was is where it was last, or empty.
func (l *Locator) Settle(ctx context.Context, toward []string, was string) {
	host, _, _ := net.SplitHostPort(was)
	l.where.Set(l.look(ctx, toward, membership.Place{Host: host}))
}

// look gives this node's place at this moment; now is what was believed until now.
func (l *Locator) look(ctx context.Context, toward []string, now membership.Place) membership.Place {
	if l.Advertise != "" {
		return membership.Place{Host: l.Advertise, Told: true, Sure: true}
	}
	if host, _, _ := net.SplitHostPort(l.Mesh.Addr().String()); membership.IsAddress(host) {
		return membership.Place{Host: host, Sure: true}
	}
	return membership.FindPlace(now, func() netip.Addr { return membership.SourceToward(ctx, toward) })
}

// Self is this node as it stands in the registry.
func (l *Locator) Self() fsm.Node { return l.SelfFor(l.State.View().Version()) }

// SelfFor is this node as a cluster of a state version takes it.
func (l *Locator) SelfFor(version int) fsm.Node {
	n := l.SelfNode()
	n.ID, n.Mesh, n.Gossip, n.HTTP = l.ID, l.MeshAddr(), l.Address(l.Gossip.Bound), l.where.Get().At(n.HTTP)
	return fsm.FitNode(n, version)
}

// DescribeSelf is what this node gossips of itself all the time.
func (l *Locator) DescribeSelf() membership.Description {
	return membership.Description{
		Mesh: l.MeshAddr(), Gossip: l.gossipAddress(), Version: l.SelfNode().Version, Epoch: l.File.Get().Epoch, State: membership.OwnRange(),
	}
}

// gossipAddress is where memberlist finds this node: an address, since it is asked for with each packet.
func (l *Locator) gossipAddress() string {
	host, port, err := net.SplitHostPort(l.Address(l.Gossip.Bound))
	if err != nil {
		return ""
	}
	ip, err := membership.ResolveIP(host)
	if err != nil {
		return ""
	}
	return net.JoinHostPort(ip.String(), port)
}
