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

// Locator tracks the addresses of this node and of the other members.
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

	where membership.CurrentPlace
}

// Address returns the host:port at which others reach a port bound on this machine. It changes with
// the machine's address.
func (l *Locator) Address(bound net.Addr) string { return l.where.Get().At(bound.String()) }

// MeshAddr returns the host:port at which others reach this node's mesh.
func (l *Locator) MeshAddr() string { return l.Address(l.Mesh.Addr()) }

// Settle determines this node's address at startup. toward holds addresses of members, and was is
// the previous address or empty.
func (l *Locator) Settle(ctx context.Context, toward []string, was string) {
	host, _, _ := net.SplitHostPort(was)
	l.where.Set(l.look(ctx, toward, membership.Place{Host: host}))
}

// look determines this node's current Place. now is the Place in use so far.
func (l *Locator) look(ctx context.Context, toward []string, now membership.Place) membership.Place {
	if l.Advertise != "" {
		return membership.Place{Host: l.Advertise, Told: true, Sure: true}
	}
	if host, _, _ := net.SplitHostPort(l.Mesh.Addr().String()); membership.IsAddress(host) {
		return membership.Place{Host: host, Sure: true}
	}
	return membership.FindPlace(now, func() netip.Addr { return membership.SourceToward(ctx, toward) })
}

// Self returns this node's registry entry.
func (l *Locator) Self() fsm.Node {
	n := l.SelfNode()
	n.ID = l.ID
	n.Mesh = l.MeshAddr()
	n.Gossip = l.Address(l.Gossip.Bound)
	n.HTTP = l.where.Get().At(n.HTTP)
	return n
}

// DescribeSelf returns the description of this node that gossip distributes continuously.
func (l *Locator) DescribeSelf() membership.Description {
	return membership.Description{
		Mesh: l.MeshAddr(), Gossip: l.gossipAddress(), Version: l.SelfNode().Version, Epoch: l.File.Get().Epoch, State: membership.OwnRange(),
	}
}

// gossipAddress returns where memberlist reaches this node. It is a resolved IP address, because it
// is needed for every packet.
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
