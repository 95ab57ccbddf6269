//go:build full

package browser

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// report changes the health reports of the named machines.
func (l *lab) report(change func(*api.Device), names ...string) {
	for _, name := range names {
		id := l.state.View().FindNode(name).ID
		l.change(func() {
			d := l.devices[id]
			d.GPUs = slices.Clone(d.GPUs)
			change(&d)
			l.devices[id] = d
		})
	}
}

func TestMachineHealthOnEveryPage(t *testing.T) {
	l := labSince(t, time.Now().Add(-time.Hour), machine("gpu-1", "RTX 4090", 2, 24*gib), machine("gpu-2", "RTX 4090", 4, 24*gib), machine("gpu-3", "RTX 4090", 1, 24*gib))
	const job = "cvlab: {command: python a.py, time_limit: 3h, gpus: %d}"
	done := l.submit("ana", fmt.Sprintf(job, 1), spec.Request{Name: "warm-up", Device: "gpu-3"})[0]
	wide := l.submit("bob", fmt.Sprintf(job, 2), spec.Request{Name: "wide", Device: "gpu-1"})[0]
	l.submit("ana", fmt.Sprintf(job, 2), spec.Request{Name: "lost", Device: "gpu-2"})
	l.plan()
	l.change(func() { l.EntryTime = time.Time{} })
	l.finish(done, fsm.ClassCompleted, 0, "")
	waiting := l.submit("bob", fmt.Sprintf(job, 4), spec.Request{Name: "big"})[0]
	x := l.open("/")

	t.Run("a warning of several machines appears once", func(t *testing.T) {
		l.report(func(d *api.Device) { d.Warnings = []string{"shared account"} }, "gpu-1", "gpu-2")
		l.report(func(d *api.Device) { d.Warnings = []string{"fan broken", "shared account"} }, "gpu-3")
		x.read("All machines: shared account", ".shared-warnings")
		x.read("fan broken", ".machine[aria-label='gpu-3']")
		x.until(`document.querySelector(".body").innerText.split("shared account").length === 2`)
		l.report(func(d *api.Device) { d.Warnings = nil }, "gpu-3")
		x.read("gpu-1, gpu-2: shared account", ".shared-warnings")
	})
	t.Run("an offline machine has no readings", func(t *testing.T) {
		l.report(func(d *api.Device) {
			d.State = "lost"
			d.LastHeard = new(400.0)
			d.GPUs[3].Processes = []api.GPUProcess{{PID: 41213, Name: "python", User: "jun"}}
		}, "gpu-2")
		x.read("gpu-2 offline", ".pill[data-health=degraded]")
		x.read("Offline or disabled 4", ".gpu-sum")
		x.until(`!/%|°C|\d W|16\.8|\dm left|41213/.test(document.querySelector(".machine.away").innerText)`)
		x.pictures("offline")
		x.click(".machine.away .gpu .acts button")
		x.read("current n/a", "dialog")
		x.press("Escape")
	})
	t.Run("the other pages agree", func(t *testing.T) {
		x.walk("/home")
		x.read("Offline or disabled 4 gpu-2", ".glance")
		x.read("1/7", ".totals")
		x.walk("/queue")
		x.match(`bob · default · 4 GPUs .* Pending`, fmt.Sprintf(".table tr:has(a[href='/runs/%d'])", waiting))
		x.walk("/timeline")
		x.read("offline", ".lane[data-gpu='gpu-2:3']")
		x.read("lost · offline", ".lane[data-gpu='gpu-2:0'] .endless")
		x.size(390, 800)
		x.until(`document.querySelector(".pill[data-health=degraded] [role=status]").offsetWidth > 40`)
		x.size(1280, 900)
	})
	t.Run("the timeline has the past, and one block for a run on two GPUs", func(t *testing.T) {
		x.see(fmt.Sprintf(`.lane[data-gpu='gpu-3:0'] .slot.ended[title^='#%d ana']`, done))
		x.until(fmt.Sprintf(`(([a, b]) => a.innerText.includes("wide") && !b.innerText && a.getBoundingClientRect().bottom === b.getBoundingClientRect().top)(document.querySelectorAll(".lanes a[href='/runs/%d']"))`, wide))
		x.pictures("timeline")
	})
}
