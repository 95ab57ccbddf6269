package cluster

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
)

// Reached is how another member answers on its ports; nil is an answer.
type Reached struct {
	// Node has the addresses that were tried.
	Node *fsm.Node
	// From is the host that the member speaks from, if that is another one than where it does not answer: its address has changed, and what it
	// was told to tell others has not.
	From string
	// Mesh and Gossip are connections to its two ports, UDP is a packet to the port of gossip and one back.
	Mesh, Gossip, UDP error
}

// reachTime is how long a port may take. A lost packet is sent again by nobody here, so UDP is tried more than once.
const (
	reachTime = 2 * time.Second
)

// Reach tries the ports of all other members at once.
func (re *reachability) Reach(ctx context.Context) []Reached {
	var all []*Reached
	var asked sync.WaitGroup
	for n := range re.state.View().Nodes() {
		if n.ID == re.id || n.Removed {
			continue
		}
		r := &Reached{}
		all = append(all, r)
		asked.Go(func() { *r = re.reach(ctx, n) })
	}
	asked.Wait()
	out := make([]Reached, 0, len(all))
	for _, r := range all {
		out = append(out, *r)
	}
	return out
}

// reach tries the ports of one member at once.
func (re *reachability) reach(ctx context.Context, n *fsm.Node) Reached {
	r := Reached{Node: re.whereItIs(n)}
	n = r.Node
	var asked sync.WaitGroup
	asked.Go(func() { r.Mesh = reachTCP(ctx, n.Mesh) })
	asked.Go(func() { r.Gossip = reachTCP(ctx, n.Gossip) })
	asked.Go(func() { r.UDP = re.gossip.ReachUDP(n) })
	asked.Wait()
	if host, _, _ := net.SplitHostPort(n.Mesh); r.Mesh != nil && membership.IsAddress(host) {
		if from := re.mesh.SpeaksFrom(n.ID, netip.MustParseAddr(host)); from.IsValid() {
			r.From = from.String()
		}
	}
	return r
}

// whereItIs gives a member with the addresses that it has told last; the registry hears of a move a little later than gossip.
func (re *reachability) whereItIs(n *fsm.Node) *fsm.Node {
	m, known := re.gossip.Member(n.ID)
	if !known || !m.Alive || m.About.Mesh == "" || m.About.Gossip == "" {
		return n
	}
	now := *n
	now.Mesh, now.Gossip = m.About.Mesh, m.About.Gossip
	return &now
}

// plainReason is what a failed connection came to, without the addresses that stand beside it anyway.
func plainReason(err error) string {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Err != nil {
		err = op.Err
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err
	}
	return err.Error()
}

func reachTCP(ctx context.Context, addr string) error {
	conn, err := (&net.Dialer{Timeout: reachTime}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}
