//go:build full

package browser

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

func TestWorkOutsideTheQueueIsShown(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 4, 24*gib))
	l.submit("ana", "cvlab: {command: python train.py}", spec.Request{Device: "gpu-1:0"})
	l.plan()
	node := l.state.View().FindNode("gpu-1").ID
	l.apply(node, &fsm.ReportOutside{Node: node, Used: []fsm.OutsideTime{{Account: "bob", GPUTime: 9_000_000}}})
	l.change(func() {
		d := l.devices[node]
		d.GPUs = slices.Clone(d.GPUs)
		d.GPUs[0].Processes = []api.GPUProcess{{PID: 7, Name: "python", User: "bob", Memory: 11 * gib}}
		d.GPUs[1].State = "foreign"
		d.GPUs[1].Outside = &api.OutsideUse{Users: []string{"cy"}, FreeIn: 420, Guessed: true}
		d.GPUs[2].Processes = []api.GPUProcess{{PID: 8, Name: "Xorg", User: "root", Harmless: true}}
		d.GPUs[3].Processes = []api.GPUProcess{{PID: 9, Name: "python", User: "dee", Memory: 2 * gib}}
		d.GPUs[3].State = "foreign"
		d.GPUs[3].Outside = &api.OutsideUse{Users: []string{"dee"}, Guessed: true}
		l.devices[node] = d
	})
	x := l.open("/")
	x.read("bob · outside cvlab", `[data-gpu="gpu-1:0"]`)
	x.read("cy (a guess) · free in 7m", `[data-gpu="gpu-1:1"]`)
	x.read("dee (a guess) · python", `[data-gpu="gpu-1:3"]`)
	x.read("1 of 4 GPUs free")
	x.walk("/usage")
	x.read("Outside the queue", ".usage thead")
	x.match(`bob 0 0 2\.5 2\.5`, ".usage tbody")
	x.walk("/settings/scheduling")
	x.click("[name=avoid_outside]:enabled")
	x.read("Saved")
	if got := l.state.View().Scheduling(); got.AvoidOutside {
		t.Errorf("the settings are %+v", got)
	}
}
