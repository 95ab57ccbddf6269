package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/status"
)

// Banner is the information shown to the user when a node has started.
type Banner struct {
	Cluster string
	Node    string
	GPUs    message.Message // human-readable summary
	// Accounts describes the accounts under which experiments run on this machine.
	Accounts message.Message
	// Unable is why this machine runs no experiments, or zero.
	Unable message.Message
	// URL is the node's address for local programs. PublicURL is that for other machines, or "".
	URL, PublicURL string
	// Mesh is the host:port that other machines use to join.
	Mesh string
}

// Banner waits until the node has a leader and returns the startup banner. It fails only when ctx
// is done.
func (n *Node) Banner(ctx context.Context) (Banner, error) {
	if err := n.WaitForLeader(ctx, func(message.Message) {}); err != nil {
		return Banner{}, err
	}
	w := Banner{
		Cluster: n.member.Name(), Node: n.o.Name, GPUs: n.cards(), URL: n.URL(), PublicURL: n.publicURL(), Unable: n.cannotRun(),
		Mesh: n.member.Address(n.mesh.Addr()), // may not be in the registry yet
	}
	w.Accounts = status.AccountsMessage(status.Accounts(n.member.State().View()), os.Geteuid() == 0)
	if known := n.member.State().View().Node(n.member.ID()); known != nil {
		w.Node = known.Name
	}
	return w, nil
}

// LoginLink returns a single-use path that signs in an administrator.
func (n *Node) LoginLink() string { return n.api.LoginLink() }

// JoinToken creates a token with which some machines can join within an hour. It is in the node's
// name, so removing the node revokes it.
func (n *Node) JoinToken(ctx context.Context, machines int) (string, error) {
	token, _, err := (&joins{n}).CreateJoinToken(ctx, n.member.ID(), machines, time.Hour)
	return token, err
}

// WaitForLeader waits until the node has a leader. If it waits for an upgrade, or no member can
// reach this machine, say is called with the cause and the fix.
func (n *Node) WaitForLeader(ctx context.Context, say func(message.Message)) error {
	const usualRaise = 5 * time.Second
	if !chans.WaitUpTo(ctx, n.member.AtFloor(), usualRaise) && ctx.Err() == nil {
		say(message.New("cluster.version_below_floor"))
		if err := chans.Wait(ctx, n.member.AtFloor()); err != nil {
			return err
		}
	}
	var shut *cluster.BlockedPort
	for {
		changed := n.member.LeaderChanged()
		state := n.member.State().Changed()
		_, known := n.member.Leader()
		if known && n.member.State().View().Node(n.member.ID()) != nil {
			if shut != nil {
				say(message.New("cluster.reached_now"))
			}
			return nil
		}
		if now := n.member.BlockedPort(); now != nil && (shut == nil || *now != *shut) {
			shut = now
			say(message.New("cluster.admitted_unreached", "reason", now.Message()))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		case <-state:
		}
	}
}

// cards returns a human-readable summary of the local GPUs.
func (n *Node) cards() message.Message {
	r := n.monitor.Reading()
	if awaited(r) {
		return message.Plain("unknown: the driver has not responded yet")
	}
	if len(r.GPUs) == 0 {
		return message.Plain(fmt.Sprintf("none; runs use %d CPU slots", n.o.CPUSlots))
	}
	return message.Plain(gpu.Summary(r.GPUs) + " (" + r.Source + ")")
}

// awaited reports whether there may be GPUs whose driver has not responded yet, or has returned
// errors since it was upgraded. A machine that has only the driver's library has no GPUs.
func awaited(r gpu.Reading) bool {
	return !r.Answered && (r.Taken.IsZero() || gpu.CountOnBus("/sys/bus/pci/devices") > 0)
}

// OwnExperiments returns the experiments that run on this machine. They outlive the node.
func (n *Node) OwnExperiments() []uint64 {
	running := n.runner.Running()
	var list []uint64
	for _, a := range n.openHere() {
		if slices.Contains(running, a.Token.String()) {
			list = append(list, a.Experiment)
		}
	}
	slices.Sort(list)
	return list
}
