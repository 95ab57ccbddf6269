package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

type machinesOf struct{ l *lab }

func (m machinesOf) Devices(context.Context) ([]api.Device, time.Duration) {
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	return slices.Clone(m.l.devices), 700 * time.Millisecond
}

func (m machinesOf) Reasons(_ context.Context, ids []uint64) map[uint64]message.Message {
	out := map[uint64]message.Message{}
	for _, id := range ids {
		out[id] = message.Plain(fmt.Sprintf("run %d waits for a GPU", id))
	}
	return out
}

func (machinesOf) Transfers(context.Context, []uint64) map[uint64]api.Transfer { return nil }

func (m machinesOf) Why(_ context.Context, id uint64) (api.Explanation, error) {
	if id == 666 {
		return api.Explanation{}, errors.New("dial leader: refused")
	}
	return api.Explanation{Sentence: "waits for a GPU", Nodes: []api.NodeReason{{Node: nodeA, Name: "gpu1", Sentence: "has 0 of 1 GPUs free"}}, Start: "1 more free GPU"}, nil
}

func (m machinesOf) Outlook(context.Context) present.Outlook {
	return present.Predict(m.input())
}

// input returns the planner's input for machines that are healthy unless the lab lists them as
// lost.
func (m machinesOf) input() sched.Input {
	in := sched.Input{View: m.l.state.View(), Now: m.l.Now(), Leading: time.Hour, Health: map[string]sched.Health{}}
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	for n := range in.View.Nodes() {
		h := sched.Health{Node: n.ID, Runs: map[uint64]sched.RunHealth{m.l.stalled: {Silent: true}}}
		for _, g := range n.GPUs {
			h.GPUs = append(h.GPUs, sched.GPUHealth{UUID: g.UUID, State: sched.StateOK, MemoryTotal: g.Memory})
		}
		if slices.ContainsFunc(m.l.devices, func(d api.Device) bool { return d.ID == n.ID && d.Offline() }) {
			h.Heard = time.Minute
		}
		in.Health[n.ID] = h
	}
	return in
}

// Fits reports that one of the experiments starts on gpu1.
func (m machinesOf) Fits(_ context.Context, _ string, s *fsm.Spec, count int) (api.Fits, error) {
	if s.Name == "nobody knows" {
		return api.Fits{}, cluster.ErrNoLeader
	}
	return api.Fits{Now: 1, On: []api.FitOn{{Node: nodeA, Name: "gpu1", Count: 1, GPUs: []int{0}}}, Waiting: fmt.Sprintf("the other %d wait", count-1)}, nil
}

// KillOrphan removes the orphan from the list, as a node does.
func (m machinesOf) KillOrphan(_ context.Context, node string, token fsm.Token, by string) error {
	m.l.mu.Lock()
	defer m.l.mu.Unlock()
	for i, d := range m.l.devices {
		for j, s := range d.Strays {
			if d.ID == node && s.Token == token {
				m.l.devices[i].Strays = slices.Delete(slices.Clone(d.Strays), j, j+1)
				m.l.killed = append(m.l.killed, token.String()+" by "+by)
				return nil
			}
		}
	}
	if node == nodeB {
		return errors.New("dial: refused")
	}
	return fmt.Errorf("kill: %w", fs.ErrNotExist)
}
