package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
)

// registration keeps what the cluster's registry says of this node up to date, from its founding on.
type registration struct {
	core
	proposals *proposals
	location  *location
	life      *life
	selfNode  func() fsm.Node // see Options.Self
	accounts  fsm.AccountRule // of a new cluster
	foundedAs int             // state version of a new cluster, 0 for the newest; for tests
}

// found writes the new cluster's name and keys; openRaft then bootstraps a log of this server alone, and the first term
// commits the Found entry. Each step may be repeated after a crash until the file says "member".
func (r *registration) found(ctx context.Context, f Founding) error {
	key := make([]byte, membership.GossipKeySize)
	if _, err := rand.Read(key); err != nil {
		return fmt.Errorf("found cluster: make gossip key: %w", err)
	}
	r.location.settle(ctx, nil, "")
	err := r.file.Update(func(c *membership.ClusterFile) {
		c.Phase, c.ID, c.Name, c.Epoch = membership.PhaseFounding, strings.ToLower(rand.Text()), f.Name, 1
		c.GossipKeys = [][]byte{key}
	})
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	return nil
}

// self is this node as it stands in the registry.
func (r *registration) self() fsm.Node { return r.selfFor(r.replica.state.View().Version()) }

// selfFor is this node as a cluster of a state version takes it.
func (r *registration) selfFor(version int) fsm.Node {
	n := r.selfNode()
	n.ID, n.Mesh, n.Gossip, n.HTTP = r.id, r.location.meshAddr(), r.location.Address(r.gossip.Bound), r.location.where.Get().At(n.HTTP)
	return fsm.FitNode(n, version)
}

// ownTerm is what the member itself does while it leads: it founds the cluster if that was not done, and keeps the right
// number of voters.
func (m *Member) ownTerm(ctx context.Context, _ uint64) error {
	if id, _, _ := m.replica.state.View().Cluster(); id == "" {
		if err := m.commitFound(ctx); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{
		m.newBalancer().run, m.leaveLowDisk, m.raiseVersions, m.sync.commitMarks, m.tryPorts, m.keepClock,
	} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

func (r *registration) commitFound(ctx context.Context) error {
	f := r.file.Get()
	version := cmp.Or(r.foundedAs, fsm.Newest)
	data, err := fsm.Encode(fsm.Entry{By: r.id, Command: &fsm.Found{Cluster: f.ID, Name: f.Name, Node: r.selfFor(version), Version: version, Accounts: r.accounts}})
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	result, err := r.proposals.applyHere(ctx, data)
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	if result.Refused() {
		return fmt.Errorf("found cluster: %s", result.Message)
	}
	return nil
}

// standAlone makes the only voter of a cluster lead at once, instead of after its heartbeat timeout: there is nobody
// to wait for.
func (d *failureDetector) standAlone(ctx context.Context) error {
	if all := voters(d.raft.servers()); len(all) != 1 || all[0] != d.id || d.raft.State() != raft.Follower {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.tuning.Heartbeat)
	defer cancel()
	if err := d.raft.trans.stand(ctx, d.id); err != nil {
		d.log.Debug("stand for election alone", "error", err)
	}
	return nil
}

// announceSelf brings the registry up to date with this node once after a start: addresses, boot, version.
func (r *registration) announceSelf(ctx context.Context) error {
	for {
		err := r.Announce(ctx)
		if err == nil || ctx.Err() != nil || r.life.isStopping() {
			return nil
		}
		r.log.Debug("announce this node", "error", err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(r.tuning.Heartbeat):
		}
	}
}

// Announce writes what Options.Self says now, and this node's addresses, into the registry, if they differ from what
// stands there. The member does so once after every start; call it when the inventory has changed.
func (r *registration) Announce(ctx context.Context) error {
	if err := r.proposals.Barrier(ctx); err != nil {
		return fmt.Errorf("announce this node: %w", err)
	}
	if id, _, _ := r.replica.state.View().Cluster(); id == "" {
		return errors.New("announce this node: the cluster is being founded") // by an entry that says as much, and whose state version is not known here yet
	}
	self := r.self()
	if old := r.replica.state.View().Node(r.id); old != nil && sameNode(*old, self) && !r.nameIsFree(self.Name) {
		return nil
	}
	return r.describe(ctx, self)
}

// Reannounce is Announce also when nothing has changed: a name that another node had until now becomes this one's.
func (r *registration) Reannounce(ctx context.Context) error { return r.describe(ctx, r.self()) }

func (r *registration) describe(ctx context.Context, self fsm.Node) error {
	result, err := r.proposals.Propose(ctx, fsm.Entry{By: r.id, Command: &fsm.Update{Node: self}})
	if err != nil {
		return fmt.Errorf("announce this node: %w", err)
	}
	if result.Refused() {
		return fmt.Errorf("announce this node: %s", result.Message)
	}
	return nil
}

// sameNode compares what a node says of itself; the rest is the registry's. A name that was taken got a number behind
// it there, which is no difference.
func sameNode(old, self fsm.Node) bool {
	if old.Name != self.Name && !strings.HasPrefix(old.Name, self.Name+"-") {
		return false
	}
	self = self.With(&old)
	self.Name = old.Name
	// As it is stored: so no field is forgotten here, and an empty list is no difference.
	was, err := json.Marshal(old)
	is, err2 := json.Marshal(self)
	return err == nil && err2 == nil && bytes.Equal(was, is)
}
