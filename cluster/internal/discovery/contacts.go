package discovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// RejoinTries limits how many unreachable members are contacted per tick, so that a cluster
	// with half its machines off stays mostly idle.
	RejoinTries = 3
	// Leaderless is how many heartbeats a node waits for a leader before it requests the member
	// list from other members. A node that was offline may not know its leader as a member, or that
	// it was itself removed.
	Leaderless = 3
)

// Contacts maintains contact with the other members, including those that gossip considers dead.
type Contacts struct {
	ID                     string
	Log                    *slog.Logger
	Heartbeat, RPC, Rejoin time.Duration // see cluster.Tuning
	Mesh                   *mesh.Mesh
	Gossip                 *membership.Gossip
	Peers                  *membership.PeerList
	File                   *membership.FileStore
	State                  *fsm.State
	IsFresh                func() bool // reports whether State is up to date
	Leader                 *consensus.Leadership
	Locator                *Locator
}

// Run keeps trying to contact unreachable members. memberlist forgets dead nodes after a while, so
// the two sides of a longer partition would never reconnect on their own.
func (c *Contacts) Run(ctx context.Context) error {
	lost := c.Missing()
	rand.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	for i, p := range lost {
		// Each member responds with its full state, so after a few the rest are known.
		if m, known := c.Gossip.Member(p.ID); i < RejoinTries || !known || !m.Alive {
			c.rejoin(lost[i:i+1], 1)
		}
	}
	asked := time.Now()
	patience := Leaderless * c.Heartbeat
	next := time.Now().Add(jitter(c.Rejoin))
	for {
		news := c.Leader.Changed()
		pause := c.Heartbeat
		if c.Leader.Missing(time.Now()) == 0 {
			pause = time.Until(next)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		case <-time.After(pause):
		}
		now := time.Now()
		if c.Leader.Missing(now) > patience && now.Sub(asked) > patience {
			asked = now
			if err := c.refresh(ctx); err != nil {
				return err
			}
			// A node that restarted at another address considers all members alive, but none can
			// reach it: they reject its new address while they consider the old instance alive. It
			// therefore rejoins until they accept it.
			c.rejoin(c.Others(), RejoinTries)
		}
		if now.After(next) {
			next = now.Add(jitter(c.Rejoin))
			c.rejoin(c.Missing(), RejoinTries)
			c.Gossip.Health.Forget(c.Peers.IsMember)
		}
	}
}

func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }

// Others lists the other members from the registry, or from cluster.json while the replica may be
// behind. That file includes the member list that a peer sent most recently.
func (c *Contacts) Others() []membership.Peer {
	all := c.Registered()
	if kept := c.File.Get().Peers; len(all) == 0 || (len(kept) > 0 && !c.IsFresh()) {
		all = kept
	}
	return slices.DeleteFunc(slices.Clone(all), func(p membership.Peer) bool { return p.ID == c.ID || p.Gossip == "" })
}

// Missing lists the other members that gossip does not consider alive.
func (c *Contacts) Missing() []membership.Peer {
	return slices.DeleteFunc(c.Others(), func(p membership.Peer) bool {
		m, known := c.Gossip.Member(p.ID)
		return known && m.Alive
	})
}

func (c *Contacts) rejoin(lost []membership.Peer, tries int) {
	rand.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	for _, p := range lost[:min(tries, len(lost))] {
		// Any node now at that address responds with its full state; the label excludes other
		// clusters.
		if err := c.Gossip.Join(p); err != nil {
			c.Log.Debug("could not contact an offline member", "node", p.ID, "addr", p.Gossip, "error", err)
		}
	}
}

// SavePeers saves the other members' addresses for the next start. Until a starting node finds a
// leader, its replica may be stale or empty.
func (c *Contacts) SavePeers() {
	now := membership.Without(c.Registered(), c.ID)
	if len(now) == 0 || slices.Equal(now, c.File.Get().Peers) {
		return
	}
	c.learnPeers(now)
}

func (c *Contacts) learnPeers(peers []membership.Peer) {
	if err := c.File.Update(func(f *membership.ClusterFile) { f.Peers = peers }); err != nil {
		c.Log.Warn("could not save the list of peers", "error", err)
		return
	}
	c.Peers.Set(c.File.Get())
}

// refresh requests the member list from one member after another until one responds.
func (c *Contacts) refresh(ctx context.Context) error {
	peers := slices.Clone(c.File.Get().Peers)
	for _, p := range c.Registered() {
		if !slices.ContainsFunc(peers, func(q membership.Peer) bool { return q.ID == p.ID }) {
			peers = append(peers, p)
		}
	}
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	for _, p := range peers {
		a, err := c.AskMember(ctx, p.ID)
		if err != nil {
			c.Log.Debug("could not fetch the list of members", "node", p.ID, "error", err)
			continue
		}
		switch a.Status {
		case joinproto.StatusRemoved:
			return joinproto.ErrRemoved
		case joinproto.StatusOutdated:
			c.Peers.MetEpoch(p.ID, a.Epoch) // see WatchEpoch
			return nil
		case joinproto.StatusOK:
			if a.Epoch < c.File.Get().Epoch {
				continue // the peer missed the recovery
			}
			if !slices.ContainsFunc(a.Peers, func(q membership.Peer) bool { return q.ID == p.ID }) {
				continue // just started; its empty registry would erase ours
			}
			if news := membership.Without(a.Peers, c.ID); !slices.Equal(news, c.File.Get().Peers) {
				c.learnPeers(news)
			}
			return nil
		}
	}
	return nil
}

// AskMember requests the list of members from one of them.
func (c *Contacts) AskMember(ctx context.Context, id string) (joinproto.Response, error) {
	return c.AskMemberFor(ctx, id, joinproto.Request{Op: joinproto.OpRefresh})
}

// AskMemberFor sends a request to a member. For this node's own ID it returns an empty response.
func (c *Contacts) AskMemberFor(ctx context.Context, id string, r joinproto.Request) (joinproto.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.RPC)
	defer cancel()
	if id == c.ID {
		return joinproto.Response{}, nil
	}
	conn, err := c.Locator.DialPeer(ctx, id, joinproto.Protocol)
	if err != nil {
		return joinproto.Response{}, err
	}
	defer conn.Close()
	return joinproto.Ask(ctx, conn, r)
}

// Registered returns the members' addresses from the registry.
func (c *Contacts) Registered() []membership.Peer {
	var all []membership.Peer
	for n := range c.State.View().Nodes() {
		all = append(all, membership.Peer{ID: n.ID, Mesh: n.Mesh, Gossip: n.Gossip})
	}
	return all
}

// Admitted returns a successful response with the data that a member needs to find the others.
func (c *Contacts) Admitted(proof []byte) joinproto.Response {
	f := c.File.Get()
	return joinproto.Response{Status: joinproto.StatusOK, Proof: proof, ID: f.ID, Name: f.Name, Epoch: f.Epoch, GossipKeys: f.GossipKeys, Peers: c.Registered()}
}

// Meet looks for a member at a user-supplied address, and makes this node and the others contact it
// there. It is needed when all machines have moved and none knows the address of another.
func (c *Contacts) Meet(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, joinproto.Timeout)
	defer cancel()
	conn, err := c.Mesh.DialUnknown(ctx, addr, joinproto.Protocol)
	if errors.Is(err, mesh.ErrOtherCluster) {
		return message.Err("cluster.meet_other_cluster", "peer", addr, "cluster", c.File.Get().Name).Because(err)
	}
	if err != nil {
		return joinproto.DialAdvice(addr, err)
	}
	id := conn.PeerID()
	conn.Close()
	all := c.Others()
	i := slices.IndexFunc(all, func(p membership.Peer) bool { return p.ID == id })
	if i < 0 {
		return message.Err("cluster.meet_other_cluster", "peer", addr, "cluster", c.File.Get().Name)
	}
	host, _, _ := net.SplitHostPort(addr)
	_, port, _ := net.SplitHostPort(all[i].Gossip)
	if err := c.Gossip.Join(membership.Peer{ID: id, Gossip: net.JoinHostPort(host, port)}); err != nil {
		return fmt.Errorf("meet %s: %w", addr, err)
	}
	return nil
}
