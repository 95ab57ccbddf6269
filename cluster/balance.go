package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
)

// balancer is one leader's memory of how its servers do. It lives for one term.
type balancer struct {
	id         string
	log        *slog.Logger
	tuning     Tuning
	mesh       *mesh.Mesh
	gossip     *membership.Gossip
	state      *fsm.State
	raft       *consensus.Node
	location   *discovery.Locator
	reach      *reachability
	departures *departures
	proposals  *proposals

	rule     voters.Rule
	away     map[string]time.Time // since when a node is not heard, or takes no entries
	steady   map[string]time.Time // since when it is alive and has this leader's entries
	replaced map[string]bool      // proved to be gone from its address for good
}

// run keeps the right number of voters while this node leads.
func (b *balancer) run(ctx context.Context) error {
	tick := time.NewTicker(b.tuning.Balance)
	defer tick.Stop()
	for {
		members := b.state.MembersChanged()
		b.step(ctx, time.Now())
		b.reach.noteMissing(time.Now())
		b.forgetReinstalled(ctx)
		// A new member is added as soon as its admission is committed, but no faster than one pass after the other.
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-b.departures.wake:
		case <-b.strangers(members):
		}
	}
}

// strangers gives the channel only while all members are servers; else the tick is soon enough to try again.
func (b *balancer) strangers(changed <-chan struct{}) <-chan struct{} {
	servers := map[string]bool{}
	for _, s := range b.raft.Servers() {
		servers[s.ID] = true
	}
	for n := range b.state.View().Nodes() {
		if !servers[n.ID] {
			return nil
		}
	}
	return changed
}

func (b *balancer) step(ctx context.Context, now time.Time) {
	all := b.standings(ctx, now)
	changes := b.rule.Choose(all)
	for i, c := range changes {
		err := b.carryOut(ctx, c)
		if err == nil {
			b.log.Info("changed the raft configuration", "change", c.Do, "node", c.ID)
			continue
		}
		b.log.Warn("could not change the raft configuration", "change", c.Do, "node", c.ID, "error", err)
		if i > 0 && c.Do == voters.Promote {
			// Never stay at two voters: the first of the pair gives its vote back.
			if err := b.carryOut(ctx, voters.Change{Do: voters.Demote, ID: changes[0].ID}); err != nil {
				b.log.Warn("could not change the raft configuration", "change", voters.Demote, "node", changes[0].ID, "error", err)
			}
		}
		return
	}
}

// standings joins what the registry, the consensus and gossip say.
func (b *balancer) standings(ctx context.Context, now time.Time) []voters.Standing {
	all := map[string]*voters.Standing{}
	for n := range b.state.View().Nodes() {
		all[n.ID] = &voters.Standing{ID: n.ID, Member: true, Room: n.Labels[voters.RoomLabel]}
	}
	for _, server := range b.raft.Servers() {
		id := server.ID
		if all[id] == nil {
			all[id] = &voters.Standing{ID: id}
		}
		all[id].Server, all[id].Voter, all[id].Leader = true, server.Voter, id == b.id
	}
	last := b.raft.LastIndex()
	list := make([]voters.Standing, 0, len(all))
	for id, st := range all {
		b.observe(st, last, now)
		if !st.Alive && !b.replaced[id] && b.addressTaken(ctx, id) {
			b.replaced[id] = true
		}
		st.Replaced, st.Leaving = b.replaced[id], b.departures.wanted(id, now)
		list = append(list, *st)
	}
	return list
}

func (b *balancer) observe(st *voters.Standing, last uint64, now time.Time) {
	_, ago, known := b.gossip.Health.Progress(st.ID, now)
	m, _ := b.gossip.Member(st.ID)
	c, talks, self := b.reach.contact(st.ID, now), known && ago < voters.HeardLately, st.ID == b.id
	var ready bool
	st.Alive, ready = c.Counts(m.Alive, talks, last)
	st.Alive, ready = st.Alive || self, ready || self
	mark(b.away, st.ID, !st.Alive, now)
	mark(b.steady, st.ID, ready, now)
	st.Away, st.Steady = span(b.away, st.ID, now), span(b.steady, st.ID, now)
}

// mark keeps since when a condition holds.
func mark(since map[string]time.Time, id string, holds bool, now time.Time) {
	if _, held := since[id]; holds && !held {
		since[id] = now
	} else if !holds {
		delete(since, id)
	}
}

// span is how long a condition has held; a condition that holds has held for at least an instant.
func span(since map[string]time.Time, id string, now time.Time) time.Duration {
	start, ok := since[id]
	if !ok {
		return 0
	}
	return max(now.Sub(start), 1)
}

// addressTaken proves that a silent voter was replaced: another member is registered at its address, and the key that
// answers there is not the voter's. A wiped machine that joined again is this case; its old self will not come back.
func (b *balancer) addressTaken(ctx context.Context, id string) bool {
	old := b.state.View().Node(id)
	if old == nil {
		return false
	}
	taken := false
	for n := range b.state.View().Nodes() {
		taken = taken || n.ID != id && n.Mesh == old.Mesh && maybeOneMachine(old, n)
	}
	if !taken {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := b.mesh.Dial(ctx, id, old.Mesh, consensus.ProtocolLiveness)
	if err == nil {
		conn.Close()
		return false
	}
	_, other := errors.AsType[*mesh.WrongPeerError](err)
	return other
}

// carryOut makes one change. Only the balancer of the current term changes the configuration, so
// the change needs no precondition.
func (b *balancer) carryOut(ctx context.Context, c voters.Change) error {
	switch c.Do {
	case voters.HandOff:
		return b.raft.TransferTo(ctx, c.ID)
	case voters.Demote:
		return b.raft.DemoteVoter(ctx, c.ID)
	case voters.RemoveServer:
		return b.raft.RemoveServer(ctx, c.ID)
	}
	hostport, ok := b.location.MeshAddress(c.ID)
	if _, _, err := net.SplitHostPort(hostport); !ok || err != nil {
		return fmt.Errorf("node %s has no mesh address", c.ID)
	}
	if c.Do == voters.Promote {
		return b.raft.AddVoter(ctx, c.ID, hostport)
	}
	return b.raft.AddNonvoter(ctx, c.ID, hostport)
}
