package cluster

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm/message"
)

// BlockedPort describes a port of this node that another member could not reach.
type BlockedPort = joinproto.BlockedPort

// shut holds the BlockedPort of a node that has no leader, or nil if no problem is known.
type shut struct {
	mu  sync.Mutex
	now *BlockedPort
}

func (s *shut) get() *BlockedPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.now
}

func (s *shut) set(now *BlockedPort) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	news = (now == nil) != (s.now == nil) || (now != nil && *now != *s.now)
	s.now = now
	return news
}

// BlockedPort returns the port on which the others cannot reach this node, or nil if none is known.
// LeaderChanged signals changes.
func (re *reachability) BlockedPort() *BlockedPort { return re.shut.get() }

// askWhetherReached checks, while this node knows no leader, whether the cause is that no member
// can reach it. Its outgoing requests pass a firewall that blocks all incoming connections.
func (re *reachability) askWhetherReached(ctx context.Context) error {
	for {
		news := re.leader.Changed()
		pause := discovery.Leaderless * re.tuning.Heartbeat
		missing := re.leader.Missing(time.Now())
		switch {
		case missing == 0:
			re.tellShut(nil)
		case missing >= pause:
			re.tellShut(re.askReached(ctx))
			pause = re.tuning.RPC
		default:
			pause -= missing
		}
		var again <-chan time.Time
		if missing > 0 {
			again = time.After(pause)
			news = nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		case <-again:
		}
	}
}

func (re *reachability) tellShut(now *BlockedPort) {
	if re.shut.set(now) {
		re.leader.Wake()
	}
}

// askReached queries members until one responds. It returns nil if this node is reachable or no
// member responds.
func (re *reachability) askReached(ctx context.Context) *BlockedPort {
	others := re.contacts.Others()
	for _, p := range others[:min(discovery.RejoinTries, len(others))] {
		a, err := re.contacts.AskMemberFor(ctx, p.ID, joinproto.Request{Op: joinproto.OpReach})
		if err != nil || a.Status != joinproto.StatusOK {
			continue
		}
		if a.Shut != nil {
			a.Shut.Open = re.openAll()
		}
		return a.Shut
	}
	return nil
}

// openAll returns the command that opens this node's ports.
func (re *reachability) openAll() string {
	self := re.location.Self()
	return openNode(self.HTTP, self.Mesh, self.Gossip)
}

func openNode(http, mesh, gossip string) string {
	var ports []string
	for _, p := range [][2]string{{http, "/tcp"}, {mesh, "/tcp"}, {gossip, "/tcp"}, {gossip, "/udp"}} {
		if _, port, err := net.SplitHostPort(p[0]); err == nil {
			ports = append(ports, port+p[1])
		}
	}
	return membership.OpenPorts(ports...)
}

// Firewalled returns the message for a member that is heard from but that the leader cannot reach.
// closed lists the ports that do not respond; the other arguments are the member's addresses.
func Firewalled(name string, closed []string, http, mesh, gossip string) message.Message {
	if len(closed) == 0 {
		return message.New("cluster.member_unreachable", "node", name)
	}
	return message.New("cluster.member_firewalled", "node", name, "ports", closed, "command", openNode(http, mesh, gossip))
}

// reaches serves OpReach. The leader probes the port, because it is the leader that must get
// through. A node that knows no leader probes the port itself.
func (re *reachability) reaches(ctx context.Context, asker string, r joinproto.Request) joinproto.Response {
	if !re.peers.IsMember(asker) {
		return joinproto.Response{Status: joinproto.StatusRefused, Error: "not a member"}
	}
	node := asker
	if r.For != "" {
		node = r.For
	} else if leader, known := re.leader.Leader(); known && leader != re.id && leader != asker {
		if a, err := re.contacts.AskMemberFor(ctx, leader, joinproto.Request{Op: joinproto.OpReach, For: asker}); err == nil && a.Status == joinproto.StatusOK {
			return a
		}
	}
	addr, known := re.location.MeshAddress(node)
	if !known || !re.peers.IsMember(node) {
		return joinproto.Response{Status: joinproto.StatusRefused, Error: "not a member"}
	}
	if err := reachTCP(ctx, addr); err != nil {
		return joinproto.Response{Status: joinproto.StatusOK, Shut: &BlockedPort{By: re.location.Names([]string{re.id})[0], Address: addr + "/tcp", Why: plainReason(err)}}
	}
	return joinproto.Response{Status: joinproto.StatusOK}
}
