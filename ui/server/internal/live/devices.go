package live

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// Devices joins the machines' health reports with the state. It includes members without a report
// and excludes non-members.
func (s *Status) Devices(ctx context.Context) ([]api.Device, time.Duration) {
	felt, age := s.machines.Devices(ctx)
	byID := make(map[string]api.Device, len(felt))
	for _, d := range felt {
		byID[d.ID] = d
	}
	view := s.Cluster.State().View()
	out := []api.Device{}
	for n := range view.Nodes() {
		d, known := byID[n.ID]
		if !known {
			d = api.Device{ID: n.ID, State: "unknown"}
		}
		out = append(out, withState(d, n, view))
	}
	slices.SortFunc(out, func(a, b api.Device) int { return strings.Compare(a.Name, b.Name) })
	usual := present.UsualKit(view)
	for i := range out {
		if out[i].KitCode != "" && out[i].KitCode != usual {
			warn(&out[i], message.New("api.kit_differs", "version", api.KitCode(out[i].KitCode), "usual", api.KitCode(usual)))
		}
	}
	return out, age
}

// RecentDevices returns the result of Devices from at most a second ago. Callers share it and must
// not modify it.
func (s *Status) RecentDevices(ctx context.Context) []api.Device { return s.devices.Get(ctx) }

// warn adds a warning. It copies the existing codes and warnings, which are shared.
func warn(d *api.Device, m message.Message) {
	d.Codes = maps.Clone(d.Codes)
	d.Warnings = append(slices.Clone(d.Warnings), d.Codes.Say("warnings."+strconv.Itoa(len(d.Warnings)), m))
}

func withState(d api.Device, n *fsm.Node, view fsm.View) api.Device {
	d.Name = n.Name
	d.Draining = n.Draining
	d.NoExec = n.NoExec
	d.CPUSlots = n.CPUSlots
	d.Labels = n.Labels
	d.Version = cmp.Or(n.Version, d.Version)
	d.KitCode = n.KitCode
	if d.Labels == nil {
		d.Labels = map[string]string{}
	}
	d.Running = []uint64{}
	d.Unsaved = nil
	for a := range view.Open(n.ID) {
		d.Running = append(d.Running, a.Experiment)
		e := view.Experiment(a.Experiment)
		if e == nil || a.State != fsm.AttemptStarted {
			continue
		}
		if clean := e.ResumeMode(view.Spec(e)) == fsm.ResumeClean; clean || len(view.Checkpoints(e.ID)) == 0 {
			d.Unsaved = append(d.Unsaved, api.Unsaved{ID: e.ID, Name: e.Name, Label: present.New(view).Label(e), User: e.User, Since: a.StartedAt, Clean: clean})
		}
	}
	slices.Sort(d.Running)
	slices.SortFunc(d.Unsaved, func(a, b api.Unsaved) int { return cmp.Compare(a.ID, b.ID) })
	d.Frozen = api.NonNil(d.Frozen)
	d.Strays = api.NonNil(d.Strays)
	d.Warnings = api.NonNil(d.Warnings)
	d.Faults = api.NonNil(d.Faults)
	gpus := slices.Clone(api.NonNil(d.GPUs))
	for _, g := range n.GPUs {
		if !slices.ContainsFunc(gpus, func(x api.GPU) bool { return x.UUID == g.UUID }) {
			gpus = append(gpus, api.GPU{UUID: g.UUID, Index: g.Index, Name: g.Name, MemoryTotal: g.Memory, State: "unknown"})
		}
	}
	for i := range gpus {
		gpus[i].Experiment = nil
		gpus[i].Holders = []api.Holder{}
		for _, a := range view.Holders(gpus[i].UUID) {
			gpus[i].Holders = append(gpus[i].Holders, api.Holder{Experiment: a.Experiment, User: view.Experiment(a.Experiment).User, Share: a.Share})
		}
		gpus[i].Processes = api.NonNil(gpus[i].Processes)
		if a := view.Holder(gpus[i].UUID); a != nil {
			gpus[i].Experiment = &a.Experiment
		}
	}
	slices.SortFunc(gpus, func(a, b api.GPU) int { return cmp.Compare(a.Index, b.Index) })
	d.GPUs = gpus
	return d
}
