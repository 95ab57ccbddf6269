//go:build full

package browser

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// storageOf is a fake in which the first machine is nearly full and has the only copy of run 1.
// Copies to the others fail. A handover is stuck at first, and succeeds when it is repeated.
type storageOf struct{ requests atomic.Int32 }

func onlyCopy() api.AtRisk {
	x := api.AtRisk{
		Bytes: 3 << 30, Experiments: []uint64{1}, NoRoom: true,
		Largest: []api.RunAtRisk{{ID: 1, Name: "<b>vit</b>", User: "ana", Project: "vit-small", Bytes: 3 << 30}},
		Trees:   []api.TreeAtRisk{{Kind: "dataset", Name: "ana/pets", User: "ana", Original: true}},
	}
	x.Summary = x.Codes.Say("summary", message.New("storage.at_risk", "parts", []message.Message{message.New("storage.runs", "count", 1)}, "size", "3 GiB"))
	return x
}

func (*storageOf) Report(_ context.Context, v fsm.View, _ string) api.Storage {
	s := api.Storage{Users: []api.DiskOwner{{Name: "ana", Bytes: 120 << 30}}, Projects: []api.DiskOwner{{Name: "vit-small", Bytes: 90 << 30}}}
	for n := range v.Nodes() {
		m := api.MachineStorage{Node: n.Name, NodeID: n.ID, Disk: &api.DiskUse{
			State: "ok", Total: 1000 << 30, RunFiles: 120 << 30, Copies: 80 << 30, Datasets: 300 << 30, Environments: 20 << 30, Other: 280 << 30, Free: 200 << 30, Floor: 10 << 30,
		}}
		if len(s.Machines) == 0 {
			m.AtRisk = onlyCopy()
			m.Disk.State = "low"
			m.Disk.Other = 475 << 30
			m.Disk.Free = 5 << 30
			m.Advice = m.Codes.Say("advice", message.New("storage.cause_runs", "floor", "10 GiB"))
		} else {
			m.Advice = m.Codes.Say("advice", message.New("storage.copies_fail", "node", n.Name, "sender", "gpu-1", "cause", "input/output error"))
		}
		s.Machines = append(s.Machines, m)
	}
	return s
}

func (*storageOf) Gauges(context.Context, fsm.View) []api.MachineStorage { return nil }

func (f *storageOf) HandOver(context.Context, fsm.View, string, string) (api.Handover, error) {
	if f.requests.Add(1) == 1 {
		return api.Handover{State: api.HandoverStuck, Left: onlyCopy()}, nil
	}
	return api.Handover{State: api.HandoverDone, SingleCopy: new(onlyCopy())}, nil
}

func TestStoragePage(t *testing.T) {
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 1, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 1, 24*gib))
	x := l.open("/")
	x.click("a[href='/storage']")
	x.read("Run files 120 GiB Copies 80 GiB Datasets 300 GiB", "[data-node]")
	x.read("below the floor of 10 GiB")
	x.read("fail repeatedly, most recently from gpu-1: input/output error")
	x.read("#1 <b>vit</b>", ".at-risk")
	x.read("Nothing that has finished would be lost")
	x.read("Largest projects vit-small 90 GiB")
	x.accessible()
	x.pictures("storage")

	x.click("[data-node=gpu-2] header button")
	x.click("dialog button.main")
	x.read("No other machine takes the rest", "dialog")
	x.read("Remove and lose this", "dialog")
	x.pictures("storage-remove")
	x.click("dialog button.main")
	x.until(`!document.querySelector("dialog, [data-node=gpu-2]")`)
	x.read("Keep its disk", "body")
	if l.state.View().FindNode("gpu-2") != nil {
		t.Error("the machine is still a member")
	}
}
