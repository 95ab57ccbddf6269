package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
)

// heardLately is how old a node's last word may be for it to count as alive.
const heardLately = 3 * time.Second

// balancer is one leader's memory of how its servers do. It lives for one term.
type balancer struct {
	core
	departures *departures
	location   *location
	proposals  *proposals
	reach      *reachability

	rule     voterRule
	away     map[string]time.Time // since when a node is not heard, or takes no entries
	steady   map[string]time.Time // since when it is alive and has this leader's entries
	replaced map[string]bool      // proved to be gone from its address for good
}

func (m *Member) newBalancer() *balancer {
	return &balancer{
		core: m.core, departures: m.departures, location: m.location, proposals: m.proposals, reach: m.reachability,
		rule: voterRule{Steady: m.tuning.VoterSteady, Away: m.tuning.VoterAway},
		away: map[string]time.Time{}, steady: map[string]time.Time{}, replaced: map[string]bool{},
	}
}

// run keeps the right number of voters while this node leads.
func (b *balancer) run(ctx context.Context) error {
	tick := time.NewTicker(b.tuning.Balance)
	defer tick.Stop()
	for {
		members := b.replica.state.MembersChanged()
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
	for _, s := range b.raft.servers() {
		servers[string(s.ID)] = true
	}
	for n := range b.replica.state.View().Nodes() {
		if !servers[n.ID] {
			return nil
		}
	}
	return changed
}

func (b *balancer) step(ctx context.Context, now time.Time) {
	all := b.standings(ctx, now)
	changes := b.rule.chooseVoters(all)
	for i, c := range changes {
		err := b.carryOut(ctx, c)
		if err == nil {
			b.log.Info("consensus membership", "change", c.Do, "node", c.ID)
			continue
		}
		b.log.Warn("consensus membership", "change", c.Do, "node", c.ID, "error", err)
		if i > 0 && c.Do == promote {
			// Never stay at two voters: the first of the pair gives its vote back.
			if err := b.carryOut(ctx, change{demote, changes[0].ID}); err != nil {
				b.log.Warn("consensus membership", "change", demote, "node", changes[0].ID, "error", err)
			}
		}
		return
	}
}

// standings joins what the registry, the consensus and gossip say.
func (b *balancer) standings(ctx context.Context, now time.Time) []standing {
	all := map[string]*standing{}
	for n := range b.replica.state.View().Nodes() {
		all[n.ID] = &standing{ID: n.ID, Member: true, Room: n.Labels[RoomLabel]}
	}
	for _, server := range b.raft.servers() {
		id := string(server.ID)
		if all[id] == nil {
			all[id] = &standing{ID: id}
		}
		all[id].Server, all[id].Voter, all[id].Leader = true, server.Suffrage == raft.Voter, id == b.id
	}
	last := b.raft.LastIndex()
	list := make([]standing, 0, len(all))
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

func (b *balancer) observe(st *standing, last uint64, now time.Time) {
	_, ago, known := b.gossip.Health.Progress(st.ID, now)
	m, _ := b.gossip.Member(st.ID)
	c, talks, self := b.reach.contact(st.ID, now), known && ago < heardLately, st.ID == b.id
	var ready bool
	st.Alive, ready = c.counts(m.Alive, talks, last)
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
	old := b.replica.state.View().Node(id)
	if old == nil {
		return false
	}
	taken := false
	for n := range b.replica.state.View().Nodes() {
		taken = taken || n.ID != id && n.Mesh == old.Mesh && maybeOneMachine(old, n)
	}
	if !taken {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, err := b.mesh.Dial(ctx, id, old.Mesh, protocolLiveness)
	if err == nil {
		conn.Close()
		return false
	}
	_, other := errors.AsType[*mesh.WrongPeerError](err)
	return other
}

// carryOut makes one change. Only the balancer of the current term changes the configuration, so
// the change needs no precondition.
func (b *balancer) carryOut(ctx context.Context, c change) error {
	r, id := b.raft, raft.ServerID(c.ID)
	if c.Do == handOff {
		return r.transferTo(ctx, c.ID)
	}
	var f raft.IndexFuture
	switch c.Do {
	case demote:
		f = r.DemoteVoter(id, 0, enqueueLimit)
	case removeServer:
		f = r.RemoveServer(id, 0, enqueueLimit)
	default:
		hostport, ok := b.location.meshAddress(c.ID)
		if _, _, err := net.SplitHostPort(hostport); !ok || err != nil {
			return fmt.Errorf("node %s has no mesh address", c.ID)
		}
		if c.Do == promote {
			f = r.AddVoter(id, address(c.ID, hostport), 0, enqueueLimit)
		} else {
			f = r.AddNonvoter(id, address(c.ID, hostport), 0, enqueueLimit)
		}
	}
	return r.await(ctx, f)
}
