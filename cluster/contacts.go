package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
)

const (
	// rejoinTries bounds the lost members looked for in one tick: a lab with half its machines off stays calm.
	rejoinTries = 3
	// leaderless is how long a node waits for a leader, in heartbeats, before it asks other members who belongs to the
	// cluster. A node that was away may not know its leader as a member, or not know that it was removed itself.
	leaderless = 3
)

// contacts are the ways to the other members, also to those that gossip has lost.
type contacts struct {
	core
	leader   *leadership
	fresh    *freshness
	location *location
}

// keepTogether looks for lost members for ever. memberlist forgets the dead, so two halves that were cut apart longer
// than that would never find each other again by themselves.
func (c *contacts) keepTogether(ctx context.Context) error {
	lost := c.missing()
	rand.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	for i, p := range lost {
		// Each answers with all that it knows, so after a few the others have been heard of.
		if m, known := c.gossip.Member(p.ID); i < rejoinTries || !known || !m.Alive {
			c.rejoin(lost[i:i+1], 1)
		}
	}
	asked, patience := time.Now(), leaderless*c.tuning.Heartbeat
	next := time.Now().Add(jitter(c.tuning.Rejoin))
	for {
		news, pause := c.leader.changed(), c.tuning.Heartbeat
		if c.leader.missing(time.Now()) == 0 {
			pause = time.Until(next)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		case <-time.After(pause):
		}
		now := time.Now()
		if c.leader.missing(now) > patience && now.Sub(asked) > patience {
			asked = now
			if err := c.refresh(ctx); err != nil {
				return err
			}
			// A node that came back under another address believes everybody alive, and nobody finds it: the others
			// refuse its new address while they take its old self for alive. So it tells them again until they do not.
			c.rejoin(c.others(), rejoinTries)
		}
		if now.After(next) {
			next = now.Add(jitter(c.tuning.Rejoin))
			c.rejoin(c.missing(), rejoinTries)
			c.gossip.Health.Forget(c.peers.IsMember)
		}
	}
}

func jitter(d time.Duration) time.Duration { return d*3/4 + rand.N(d/2+1) }

// others lists the other members: from the registry, and from cluster.json while the replica may be behind. What a member has told
// since is there.
func (c *contacts) others() []membership.Peer {
	all := c.registered()
	if kept := c.file.Get().Peers; len(all) == 0 || len(kept) > 0 && !c.fresh.isFresh() {
		all = kept
	}
	return slices.DeleteFunc(slices.Clone(all), func(p membership.Peer) bool { return p.ID == c.id || p.Gossip == "" })
}

// missing lists the other members that gossip does not believe alive.
func (c *contacts) missing() []membership.Peer {
	return slices.DeleteFunc(c.others(), func(p membership.Peer) bool {
		m, known := c.gossip.Member(p.ID)
		return known && m.Alive
	})
}

func (c *contacts) rejoin(lost []membership.Peer, tries int) {
	rand.Shuffle(len(lost), func(i, j int) { lost[i], lost[j] = lost[j], lost[i] })
	for _, p := range lost[:min(tries, len(lost))] {
		// Whoever lives there now answers with all it knows; the label keeps other clusters out.
		if err := c.gossip.Join(p); err != nil {
			c.log.Debug("look for lost member", "node", p.ID, "addr", p.Gossip, "error", err)
		}
	}
}

// savePeers keeps the way back to the others for the next start: until a leader is found, a starting node's replica may be old or
// empty.
func (c *contacts) savePeers() {
	now := membership.Without(c.registered(), c.id)
	if len(now) == 0 || slices.Equal(now, c.file.Get().Peers) {
		return
	}
	c.learnPeers(now)
}

func (c *contacts) learnPeers(peers []membership.Peer) {
	if err := c.file.Update(func(f *membership.ClusterFile) { f.Peers = peers }); err != nil {
		c.log.Warn("save peers", "error", err)
		return
	}
	c.peers.Set(c.file.Get())
}

// refresh asks one member after the other who belongs to the cluster, until one answers.
func (c *contacts) refresh(ctx context.Context) error {
	peers := slices.Clone(c.file.Get().Peers)
	for _, p := range c.registered() {
		if !slices.ContainsFunc(peers, func(q membership.Peer) bool { return q.ID == p.ID }) {
			peers = append(peers, p)
		}
	}
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	for _, p := range peers {
		a, err := c.askMember(ctx, p.ID)
		if err != nil {
			c.log.Debug("ask member who belongs to the cluster", "node", p.ID, "error", err)
			continue
		}
		switch a.Status {
		case joinRemoved:
			return ErrRemoved
		case joinOutdated:
			c.peers.MetEpoch(p.ID, a.Epoch) // see watchEpoch
			return nil
		case joinOK:
			if a.Epoch < c.file.Get().Epoch {
				continue // it is the one that missed the recovery
			}
			if !slices.ContainsFunc(a.Peers, func(q membership.Peer) bool { return q.ID == p.ID }) {
				continue // it has only just started, and its registry is empty: to believe that would be to know nobody any more
			}
			if news := membership.Without(a.Peers, c.id); !slices.Equal(news, c.file.Get().Peers) {
				c.learnPeers(news)
			}
			return nil
		}
	}
	return nil
}

func (c *contacts) askMember(ctx context.Context, id string) (joinAnswer, error) {
	return c.askMemberFor(ctx, id, joinRequest{Op: opRefresh})
}

func (c *contacts) askMemberFor(ctx context.Context, id string, r joinRequest) (joinAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, c.tuning.RPC)
	defer cancel()
	if id == c.id {
		return joinAnswer{}, nil
	}
	conn, err := c.location.DialPeer(ctx, id, protocolJoin)
	if err != nil {
		return joinAnswer{}, err
	}
	defer conn.Close()
	return ask(ctx, conn, r)
}
