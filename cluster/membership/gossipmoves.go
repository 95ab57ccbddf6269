package membership

import (
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/deveronica/cvlab/fsm"
)

// Tell gossips a new description of this node.
func (g *Gossip) Tell(m Description) error {
	if err := g.describe(m); err != nil {
		return err
	}
	return g.list.UpdateNode(time.Second)
}

// describe sets the metadata that memberlist gossips about this node.
func (g *Gossip) describe(m Description) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	if len(text) > maxMeta {
		return fmt.Errorf("this node's metadata has %d bytes, the limit is %d: shorten its version or address", len(text), maxMeta)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.about = text
	g.told = m.Gossip
	return nil
}

// TellsOther reports whether hostport is nonempty and differs from the address announced to the
// others.
func (g *Gossip) TellsOther(hostport string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return hostport != "" && hostport != g.told
}

// whereNow maps the address that memberlist has on record for a node to the node's current address.
// Any other address is intentional and is returned unchanged. memberlist retains a node's first
// address for as long as it considers the node alive, and treats a second one as a conflict,
// whereas the node's description can change.
func (g *Gossip) whereNow(a memberlist.Address) memberlist.Address {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m, known := g.members[a.Name]; known && m.About.Gossip != "" && !m.disputed && a.Addr == m.node.Address() {
		a.Addr = m.About.Gossip
	}
	return a
}

// dispute records that a node was seen at an address other than the one memberlist has on record,
// which means that it restarted there. memberlist accepts the new address only after it finds the
// old one dead, so packets go to the old one from now on.
func (g *Gossip) dispute(node string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m, known := g.members[node]; known {
		m.disputed = true
		g.members[node] = m
	}
}

// noteMove records that a member has moved, for leaveOldPlaces.
func (g *Gossip) noteMove(node, hostport string) {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		return
	}
	g.moved[node] = host
	select {
	case g.MovesChanged <- struct{}{}:
	default:
	}
}

// MovedTo returns the members that have moved since the last call, with their new hosts.
func (g *Gossip) MovedTo() map[string]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	moved := g.moved
	g.moved = map[string]string{}
	return moved
}

// udpTries is how many packets are sent before a port counts as closed, since UDP does not
// retransmit.
const udpTries = 3

// ReachUDP sends a packet to a member's gossip port and waits for a response.
func (g *Gossip) ReachUDP(n *fsm.Node) error {
	addr, err := net.ResolveUDPAddr("udp", n.Gossip)
	if err != nil {
		return err
	}
	for range udpTries {
		if _, err = g.list.Ping(n.ID, addr); err == nil {
			return nil
		}
	}
	return fmt.Errorf("no response packet: %w", err)
}
