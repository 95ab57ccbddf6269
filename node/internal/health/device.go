package health

import (
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
)

// Age limits for a node's last health report. Within activeFor, the node may get work. After
// silentFor, it is most likely off; that state is only displayed to users and affects no decision.
const (
	activeFor = 3 * time.Second
	silentFor = 30 * time.Second
)

// Device combines a registry entry with its last health report; heard reports whether there is one.
func Device(v fsm.View, n *fsm.Node, h membership.Health, heard bool) api.Device {
	d := api.Device{ID: n.ID, Name: n.Name, State: "lost", GPUs: []api.GPU{}}
	var b Report
	if heard {
		age := h.Heard.Seconds()
		d.LastHeard = &age
		switch {
		case h.Heard <= activeFor:
			d.State = "active"
		case h.Heard <= silentFor:
			d.State = "stale"
		}
		b, _ = Decode(h.Payload) // treat an undecodable report as missing
		d.DiskState = string(DiskOf(h.Payload))
	}
	d.CPU = api.CPU{Cores: b.Cores, Utilization: b.CPU}
	d.Memory = api.Space{Used: b.Mem[0] * mib, Total: b.Mem[1] * mib}
	d.Disk = api.Space{Used: (b.Disk[1] - min(b.Disk[0], b.Disk[1])) * mib, Total: b.Disk[1] * mib}
	for _, g := range n.GPUs {
		d.GPUs = append(d.GPUs, card(v, g, b))
	}
	if d.State == "active" {
		d.Incoming = b.Inputs.incoming()
	}
	if d.State != "lost" {
		d.Usage = b.usage(v)
	}
	b.show(&d, v, h.Heard, heard)
	return d
}

// card combines a GPU from the registry with its machine's last health report.
func card(v fsm.View, g fsm.GPU, b Report) api.GPU {
	c := api.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, Capability: g.Capability, MemoryTotal: g.Memory, State: string(b.defaultState()), Processes: []api.GPUProcess{}}
	gb, ok := b.gpu(g.Index)
	if !ok {
		return c
	}
	c.MemoryUsed = gb.Used * mib
	c.MemoryTotal = gb.Total * mib
	c.SharedMemory = gb.Shared
	c.Utilization = float64(gb.Utilization)
	c.Temperature = gb.Temperature
	c.Power = gb.Power
	c.UtilizationUnknown = gb.LoadUnknown
	for _, p := range gb.Foreign {
		c.Processes = append(c.Processes, api.GPUProcess{PID: p.PID, Name: p.Name, User: p.User, Memory: p.Used * mib, Experiment: p.Experiment, Harmless: p.Harmless})
	}
	if o := gb.Outside; o != nil && v.Scheduling().AvoidOutside {
		c.Outside = &api.OutsideUse{Users: api.NonNil(o.Accounts), FreeIn: float64(o.Left), Guessed: o.Guessed}
	}
	switch {
	case gb.state() != gpu.OK:
		c.State = string(gb.state())
	case v.Holder(g.UUID) != nil:
		c.State = "busy"
	case gb.foreign() || c.Outside != nil:
		c.State = "foreign"
	default:
		c.State = "idle"
	}
	return c
}
