package cluster

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// forgetReinstalled removes members who were proved to be gone for good and in whose place the same machine has joined again:
// another key answers at their address, and the member who is registered there goes by their name. What they may still run
// is no business of that proof, a job outlives its node and its node's disk; so one that holds an attempt which was started
// stays until a person says that it is dead. The state checks that, along with the removal.
func (b *balancer) forgetReinstalled(ctx context.Context) {
	v := b.state.View()
	for id := range b.replaced {
		old := v.Node(id)
		if _, away := b.away[id]; !away || old == nil || old.Removed || slices.Contains(b.raft.Voters(), id) || MayRun(v, id) {
			continue
		}
		fresh := ReinstalledAs(v, old)
		if fresh == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, b.tuning.RPC)
		r, err := b.proposals.Propose(ctx, fsm.Entry{By: b.id, At: time.Now(), Command: &fsm.Remove{Node: id}})
		cancel()
		switch {
		case err != nil:
			b.log.Warn("could not remove the former node of a reinstalled machine", "node", id, "name", old.Name, "error", err)
		case r.Refused():
			b.log.Warn("could not remove the former node of a reinstalled machine", "node", id, "name", old.Name, "refused", r.Message)
		default:
			b.log.Info("removed the former node of a reinstalled machine", "node", id, "name", old.Name, "new", fresh.ID)
		}
	}
}

// MayRun says whether an attempt that was started on a node is open.
func MayRun(v fsm.View, node string) bool {
	for a := range v.Open(node) {
		if a.State == fsm.AttemptStarted {
			return true
		}
	}
	return false
}

// ReinstalledAs gives the member as which a machine has joined again: later, at the same address, under the same name. Addresses are given to other
// machines, and those of one image have one name, so it must not be another machine by what both have said of themselves.
func ReinstalledAs(v fsm.View, old *fsm.Node) *fsm.Node {
	for n := range v.Nodes() {
		if n.ID != old.ID && n.Mesh == old.Mesh && n.JoinedAt.After(old.JoinedAt) && plainName(n.Name) == plainName(old.Name) && maybeOneMachine(old, n) {
			return n
		}
	}
	return nil
}

// maybeOneMachine says whether two members may be one machine. Who has just joined has not said yet by what it is told from others. Where
// hardware does not tell, the new one has the old one's name with a number behind it: gpu-2 is no new gpu-1.
func maybeOneMachine(old, n *fsm.Node) bool {
	if len(old.Marks) > 0 && len(n.Marks) == 0 {
		return false
	}
	if same, known := mesh.SameHardware(old.Marks, n.Marks); known {
		return same
	}
	return len(old.Marks) == 0 || n.Name == old.Name || strings.HasPrefix(n.Name, old.Name+"-")
}

var numbered = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`-[0-9]+$`) })

// plainName takes the number off that a name got because another member had it.
func plainName(name string) string { return numbered().ReplaceAllString(name, "") }

// keepName takes the name this node was given by people as soon as it is free: it may have belonged to its old self.
func (r *registration) keepName(ctx context.Context) error {
	wanted := r.location.Self().Name
	for {
		changed := r.state.MembersChanged()
		if r.nameIsFree(wanted) {
			if err := r.Announce(ctx); err != nil {
				r.log.Debug("could not claim the configured name", "name", wanted, "error", err)
			}
		}
		// A busy queue changes all the time, and a name can wait.
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
		if backoff.Sleep(ctx, r.tuning.Balance) != nil {
			return nil
		}
	}
}

// nameIsFree says whether this node goes by another name than it wants, without need.
func (r *registration) nameIsFree(wanted string) bool {
	v := r.state.View()
	self := v.Node(r.id)
	if self == nil || self.Removed || wanted == "" || self.Name == wanted || !strings.HasPrefix(self.Name, wanted+"-") {
		return false
	}
	for n := range v.Nodes() {
		if n.Name == wanted {
			return false
		}
	}
	return !v.KeepsNames() || !v.NameOfAnother(self, wanted)
}
