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

// Reached is the result of probing another member's ports. A nil error means that the port
// responded.
type Reached struct {
	// Node holds the addresses that were probed.
	Node *fsm.Node
	// From is the host that the member connects from, if that differs from the host that does not
	// respond. Its address has then changed, but its configured advertise address has not.
	From string
	// Mesh and Gossip are the results of connecting to its two ports, and UDP is the result of a
	// packet round trip to the gossip port.
	Mesh, Gossip, UDP error
}

// reachTime is the timeout for probing a port. UDP does not retransmit lost packets, so it is tried
// more than once.
const (
	reachTime = 2 * time.Second
)

// Reach probes the ports of all other members concurrently.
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

// reach probes the ports of one member concurrently.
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

// whereItIs returns a member with the addresses that it last announced. The registry learns of a
// move slightly later than gossip.
func (re *reachability) whereItIs(n *fsm.Node) *fsm.Node {
	m, known := re.gossip.Member(n.ID)
	if !known || !m.Alive || m.About.Mesh == "" || m.About.Gossip == "" {
		return n
	}
	now := *n
	now.Mesh = m.About.Mesh
	now.Gossip = m.About.Gossip
	return &now
}

// plainReason returns the cause of a failed connection without the addresses, which are shown next
// to it anyway.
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
