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

// describe sets what memberlist says of this node.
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
	g.about, g.told = text, m.Gossip
	return nil
}

// TellsOther says whether an address is known and not the one that the others were told.
func (g *Gossip) TellsOther(hostport string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return hostport != "" && hostport != g.told
}

// whereNow gives the address of a node now for the one that memberlist believes in. Any other was meant. memberlist keeps the first address that
// it hears of a node for as long as it believes it alive, and takes a second one for a conflict; what a node says of itself may change.
func (g *Gossip) whereNow(a memberlist.Address) memberlist.Address {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m, known := g.members[a.Name]; known && m.About.Gossip != "" && !m.disputed && a.Addr == m.node.Address() {
		a.Addr = m.About.Gossip
	}
	return a
}

// dispute notes that a node was heard of at another address than memberlist's: it has started anew there, and memberlist takes its word only
// when it has found out that nobody is left at the old one. So the old one is asked from now on.
func (g *Gossip) dispute(node string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m, known := g.members[node]; known {
		m.disputed = true
		g.members[node] = m
	}
}

// stray notes a member that has moved, for leaveOldPlaces.
func (g *Gossip) noteMove(node, hostport string) {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		return
	}
	g.moved[node] = host
	select {
	case g.MovedNews <- struct{}{}:
	default:
	}
}

// MovedTo gives the members that have moved since it was asked last, with their new hosts.
func (g *Gossip) MovedTo() map[string]string {
	g.mu.Lock()
	defer g.mu.Unlock()
	moved := g.moved
	g.moved = map[string]string{}
	return moved
}

// udpTries is how often a packet is sent before a port counts as closed: a lost one is sent again by nobody else.
const udpTries = 3

// ReachUDP sends a packet to a member's port of gossip and waits for one back.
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
