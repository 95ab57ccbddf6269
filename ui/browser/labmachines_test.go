//go:build full

package browser

import (
	"context"
	"io/fs"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/forecast"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

type machinesOf struct{ l *lab }

func (m machinesOf) input() sched.Input {
	in := sched.Input{View: m.l.state.View(), Now: time.Now().UTC(), Leading: time.Hour, Health: map[string]sched.Health{}}
	m.l.Lock()
	defer m.l.Unlock()
	// Machines measure the speed from which the estimator derives each run's Progress.Left.
	runs := map[uint64]sched.RunHealth{}
	for id, p := range m.l.progress {
		r := sched.RunHealth{Silent: p.Stall != nil}
		if p.Left != nil {
			r.Speed = forecast.Speed{Fraction: p.Fraction, Whole: time.Duration(*p.Left / (1 - p.Fraction) * float64(time.Second))}
		}
		runs[id] = r
	}
	for id, d := range m.l.devices {
		h := sched.Health{Node: id, Heard: time.Duration(*d.LastHeard * float64(time.Second)), CPU: d.CPU.Utilization / 100, Runs: runs}
		h.Inputs.Transfers = m.l.transfers[id]
		for _, g := range d.GPUs {
			x := sched.GPUHealth{UUID: g.UUID, State: sched.StateOK, MemoryUsed: g.MemoryUsed, MemoryTotal: g.MemoryTotal, Utilization: int(g.Utilization), Foreign: len(g.Processes) > 0}
			if x.Foreign {
				x.ForeignUser = g.Processes[0].User
			}
			h.GPUs = append(h.GPUs, x)
		}
		in.Health[id] = h
	}
	return in
}

func (m machinesOf) Devices(context.Context) ([]api.Device, time.Duration) {
	kept := sched.KeptGPUs(m.input())
	m.l.Lock()
	defer m.l.Unlock()
	var all []api.Device
	for _, d := range m.l.devices {
		all = append(all, d)
	}
	present.MarkKept(all, kept)
	return all, 0
}

func (m machinesOf) Outlook(context.Context) present.Outlook {
	return present.Predict(m.input())
}

func (m machinesOf) Reasons(_ context.Context, ids []uint64) map[uint64]message.Message {
	return sched.Reasons(m.input(), ids)
}

func (m machinesOf) Transfers(_ context.Context, ids []uint64) map[uint64]api.Transfer {
	return present.Transfers(m.input(), ids)
}

func (m machinesOf) Why(_ context.Context, id uint64) (api.Explanation, error) {
	x, _ := present.Explanation(m.input(), id)
	return x, nil
}

// Fits uses the planner, as a leader does.
func (m machinesOf) Fits(_ context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error) {
	return present.Fits(m.input(), user, spec, count), nil
}

func (m machinesOf) KillOrphan(context.Context, string, fsm.Token, string) error {
	return fs.ErrNotExist
}
