package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/internal/localtoken"
	"github.com/deveronica/cvlab/node/internal/status"
	"github.com/deveronica/cvlab/node/worker"
)

// alerts gives all that people should know of this machine's attempts and, while it leads, of the others.
func (n *Node) alerts(k health.AttemptStatus, aside []message.Message) health.NodeAlerts {
	b := health.NewNodeAlerts(k, n.archive.Warnings())
	b.Alerts, b.Unable = slices.Concat(gpu.Troubles(n.monitor.Reading()), aside, n.certs.Alerts()), n.cannotRun()
	if !b.Unable.IsZero() {
		b.Alerts = append(b.Alerts, b.Unable)
	}
	if !n.o.NoExec {
		b.Alerts = append(b.Alerts, status.AccountsAdvice(n.member.State().View())...)
	}
	b.Astray, b.Replica = n.onWrongGPU(), n.member.ReplicaCheck()
	b.Account = localtoken.Account()
	b.DiskAdvice = n.advice.Get(n.storage)
	b.Stalls = n.stalls.Statuses()
	if n.member.IsLeader() {
		b.Missing = n.member.Unavailable()
	}
	return b
}

// word is what this node says of itself at this moment.
func (n *Node) word() []byte {
	payload, err := health.NewReport(n.monitor.Reading(), n.outside).WithDisk(n.member).Encode()
	if err != nil {
		n.o.Logger.Error("could not encode the health report", "error", err)
	}
	return payload
}

// leaderHealth is the leader's view of the machines' health.
type leaderHealth struct {
	machines *status.Machines
	member   *cluster.Member
}

// Health implements leader.Health.
func (h *leaderHealth) Health() map[string]sched.Health { return h.machines.Health() }

// HealthChanged implements leader.Health.
func (h *leaderHealth) HealthChanged() <-chan struct{} { return h.member.HealthChanged() }

// openHere returns the open attempts of this machine, as far as its replica knows them. A
// multi-node attempt lists only the GPUs of this machine.
func (n *Node) openHere() []*fsm.Attempt {
	n.memberMu.Lock()
	member := n.member
	n.memberMu.Unlock()
	if member == nil {
		return nil
	}
	var open []*fsm.Attempt
	for a := range member.State().View().Open(member.ID()) {
		here := *a
		here.GPUs = a.On(member.ID()).GPUs
		open = append(open, &here)
	}
	return open
}

func (n *Node) owners() health.Owners { return health.ReadOwners(n.runner) }

func (n *Node) simulatedProcesses() map[string][]gpu.Process {
	return health.SimulatedProcesses(filepath.Join(n.o.DataDir, worker.RunsDir), n.openHere(), n.owners)
}

// heldGPUs gives the UUIDs of the cards that experiments of this machine hold.
func (n *Node) heldGPUs() []string {
	var held []string
	for _, a := range n.openHere() {
		held = append(held, a.GPUs...)
	}
	return held
}

// crowding implements worker.Options.Crowding.
func (n *Node) crowding(ctx context.Context, uuids []string, start, end time.Time) message.Message {
	return n.outside.Crowding(n.monitor.Measure(ctx), uuids, start, end)
}

// onWrongGPU returns the experiments of this machine that use a GPU they were not assigned.
func (n *Node) onWrongGPU() []health.WrongGPU {
	open := n.openHere()
	if len(open) == 0 {
		return nil
	}
	return health.OnWrongGPU(n.monitor.Reading(), open, health.ExperimentOf)
}

// gpuFault returns the fault of one of the given GPUs, or zero if they work.
func (n *Node) gpuFault(uuids []string) message.Message { return n.monitor.Reading().Fault(uuids) }

// holds reports whether an experiment of this machine holds a GPU.
func (n *Node) holds(uuid string) bool { return slices.Contains(n.heldGPUs(), uuid) }
