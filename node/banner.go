package node

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/status"
)

// Banner is what a person wants to know when a node has come up.
type Banner struct {
	Cluster string
	Node    string
	GPUs    string // in words
	// Accounts says as whom experiments run here.
	Accounts message.Message
	// URL is the node's for programs of this machine, HTTP the host:port for others.
	URL, HTTP string
	// Mesh is what another machine joins, host:port.
	Mesh string
	// Invitation is nil when nobody is invited.
	*Invitation
}

// Invitation lets in whoever reads it.
type Invitation struct {
	// Login is the path that signs in an administrator, once.
	Login string
	// JoinToken lets some machines join within an hour; empty when the cluster could not make one now.
	JoinToken string
}

// Banner waits until the node has a leader and gives what to tell people. It invites so many machines and one administrator, or nobody for
// 0. It fails only when ctx ends.
func (n *Node) Banner(ctx context.Context, machines int) (Banner, error) {
	if err := n.WaitForLeader(ctx, func(message.Message) {}); err != nil {
		return Banner{}, err
	}
	w := Banner{
		Cluster: n.member.Name(), Node: n.o.Name, GPUs: n.cards(), URL: n.URL(), HTTP: n.member.Address(n.http.Addr()),
		Mesh: n.member.Address(n.mesh.Addr()), // the registry may not have it yet
	}
	w.Accounts = status.AccountsMessage(status.Accounts(n.member.State().View()), os.Geteuid() == 0)
	if known := n.member.State().View().Node(n.member.ID()); known != nil {
		w.Node = known.Name
	}
	if machines == 0 {
		return w, nil
	}
	w.Invitation = &Invitation{Login: n.api.LoginLink()}
	token, _, err := n.member.CreateJoinToken(ctx, n.o.Name, machines, time.Hour)
	if err != nil {
		n.o.Logger.WarnContext(ctx, "could not create a join token; create one with: cvlab token create --join", "error", err)
		return w, ctx.Err()
	}
	w.JoinToken = token.String()
	return w, nil
}

// WaitForLeader waits until the node has a leader. While it has none because no member reaches this machine, say is told so, and the way out.
func (n *Node) WaitForLeader(ctx context.Context, say func(message.Message)) error {
	var shut *cluster.BlockedPort
	for {
		changed, state := n.member.LeaderChanged(), n.member.State().Changed()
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

// cards says in words which GPUs are here.
func (n *Node) cards() string {
	r := n.monitor.Reading()
	if awaited(r) {
		return "unknown: the driver has not responded yet"
	}
	if len(r.GPUs) == 0 {
		return fmt.Sprintf("none; experiments run on %d CPU slots", n.o.CPUSlots)
	}
	return gpu.Summary(r.GPUs) + " (" + r.Source + ")"
}

// awaited says whether there may be GPUs whose driver has not answered yet, or answers with errors since it was upgraded. A machine that just has its
// library has none.
func awaited(r gpu.Reading) bool {
	return !r.Answered && (r.Taken.IsZero() || gpu.CountOnBus("/sys/bus/pci/devices") > 0)
}

// OwnExperiments gives the experiments that run on this machine; they outlive the node.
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
