package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// registration keeps this node's entry in the cluster's registry up to date, starting when the
// cluster is founded.
type registration struct {
	id        string
	log       *slog.Logger
	tuning    Tuning
	life      *life
	file      *membership.FileStore
	state     *fsm.State
	location  *discovery.Locator
	reads     *reads
	proposals *proposals
	finishing []fsm.Token
	founding  Founding // for a new cluster
	foundedAs int      // for tests: initial state version; 0 for newest
}

// found writes the new cluster's name and keys. openRaft then bootstraps a log with only this
// server, and the first term commits the Found entry. Each step can be repeated after a crash,
// until the file's phase is "member".
func (r *registration) found(ctx context.Context, f Founding) error {
	key := make([]byte, membership.GossipKeySize)
	if _, err := rand.Read(key); err != nil {
		return fmt.Errorf("create cluster: generate gossip key: %w", err)
	}
	r.location.Settle(ctx, nil, "")
	err := r.file.Update(func(c *membership.ClusterFile) {
		c.Phase = membership.PhaseFounding
		c.ID = strings.ToLower(rand.Text())
		c.Name = f.Name
		c.Epoch = 1
		c.GossipKeys = [][]byte{key}
	})
	if err != nil {
		return fmt.Errorf("create cluster: %w", err)
	}
	return nil
}

func (r *registration) commitFound(ctx context.Context) error {
	f := r.file.Get()
	version := cmp.Or(r.foundedAs, fsm.Newest)
	self := r.location.Self()
	self.Account = r.founding.Account
	data, err := fsm.Encode(fsm.Entry{By: r.id, Command: &fsm.Found{Cluster: f.ID, Name: f.Name, Node: self, Version: version, Accounts: r.founding.Accounts}})
	if err != nil {
		return fmt.Errorf("create cluster: %w", err)
	}
	result, err := r.proposals.applyHere(ctx, data)
	if err != nil {
		return fmt.Errorf("create cluster: %w", err)
	}
	if result.Refused() {
		return fmt.Errorf("create cluster: %s", result.Message)
	}
	return nil
}

// announceSelf updates this node's addresses, boot and version in the registry once after startup.
func (r *registration) announceSelf(ctx context.Context) error {
	for {
		err := r.Announce(ctx)
		if err == nil || ctx.Err() != nil || r.life.isStopping() {
			return nil
		}
		r.log.Debug("could not announce this node", "error", err)
		if backoff.Sleep(ctx, r.tuning.Heartbeat) != nil {
			return nil
		}
	}
}

// Announce writes the current result of Options.Self and this node's addresses to the registry, if
// they differ from its entry. The member does so once after every start; call it when the inventory
// has changed.
func (r *registration) Announce(ctx context.Context) error {
	if err := r.reads.Barrier(ctx); err != nil {
		return fmt.Errorf("announce this node: %w", err)
	}
	if id, _, _ := r.state.View().Cluster(); id == "" {
		// Found registers it; state version still unknown.
		return errors.New("announce this node: the cluster is still being created")
	}
	self := r.location.Self()
	if old := r.state.View().Node(r.id); old != nil && sameNode(*old, self) && !r.nameIsFree(self.Name) {
		return nil
	}
	return r.describe(ctx, self)
}

// Reannounce is like Announce, but writes even if nothing has changed, so that this node gets a
// name that another node has released.
func (r *registration) Reannounce(ctx context.Context) error {
	return r.describe(ctx, r.location.Self())
}

func (r *registration) describe(ctx context.Context, self fsm.Node) error {
	update := &fsm.Update{Node: self, Finishing: r.finishing}
	result, err := r.proposals.Propose(ctx, fsm.Entry{By: r.id, Command: update})
	if err != nil {
		return fmt.Errorf("announce this node: %w", err)
	}
	if result.Refused() {
		return fmt.Errorf("announce this node: %s", result.Message)
	}
	return nil
}

// sameNode compares the fields that a node reports about itself; the registry owns the rest. The
// registry appends a number to a name that is already taken, which does not count as a difference.
func sameNode(old, self fsm.Node) bool {
	if old.Name != self.Name && !strings.HasPrefix(old.Name, self.Name+"-") {
		return false
	}
	self = self.With(&old)
	self.Name = old.Name
	// Compare the stored form, so that no field is missed and an empty list is not a difference.
	was, err := json.Marshal(old)
	is, err2 := json.Marshal(self)
	return err == nil && err2 == nil && bytes.Equal(was, is)
}
