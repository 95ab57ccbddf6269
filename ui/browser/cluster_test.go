package browser

import (
	"slices"
	"testing"

	"github.com/deveronica/cvlab/ui/api"
)

func TestCluster(t *testing.T) {
	l := furnished(t)
	x := l.open("/")
	row := func(gpu string) string { return ".gpu[data-gpu='" + gpu + "']" }

	t.Run("each GPU says its use, memory, heat, power, and who has it", func(t *testing.T) {
		for _, text := range []string{"%", "16.8 / 24 GiB", "68 °C", "330 W", "minji", "vit lr=", "left"} {
			x.read(text, row("gpu-1:0"))
		}
		if width := eval[float64](x, `document.querySelector(".gpu .spark").getBoundingClientRect().width`); width < 40 {
			t.Errorf("the sparkline is %v pixels wide", width)
		}
	})
	t.Run("a process outside cvlab is shown with its user and number", func(t *testing.T) {
		x.read("jun · python 41213", row("gpu-2:1"))
	})
	t.Run("a sensor that says nothing has no 0", func(t *testing.T) {
		l.change(func() {
			for id, d := range l.devices {
				d.GPUs = slices.Clone(d.GPUs)
				for i := range d.GPUs {
					if d.GPUs[i].Index == 3 {
						d.GPUs[i].Power, d.GPUs[i].Temperature = 0, 0
					}
				}
				l.devices[id] = d
			}
		})
		x.read("n/a n/a free", row("gpu-2:3"))
	})
	t.Run("a filter answers where an experiment of 20 GiB can run", func(t *testing.T) {
		eval[bool](x, `((s) => { s.value = "20"; s.dispatchEvent(new Event("change", { bubbles: true })); return true })(document.querySelector(".filters select"))`)
		x.until(`[...document.querySelectorAll(".gpu")].map((e) => e.dataset.gpu).join() === "gpu-2:3" && location.search === "?free=20"`)
		x.goTo("/")
	})
	t.Run("a machine is drained, and that is taken back", func(t *testing.T) {
		x.click("[aria-label='gpu-3'] header button", "Drain")
		x.read("drained: gets no new work", "[aria-label='gpu-3']")
		x.click(".toast button", "Undo")
		x.until(`!document.querySelector("[aria-label='gpu-3']").innerText.includes("drained")`)
	})
	t.Run("a machine that is not heard says since when, and what becomes of its experiments", func(t *testing.T) {
		id := l.state.View().FindNode("gpu-3").ID
		was := l.devices[id]
		l.change(func() {
			d, silent := was, 42.0
			d.State, d.LastHeard = "stale", &silent
			l.devices[id] = d
		})
		x.read("Not heard for 4", ".machine.away")
		x.read("continue on another machine", ".machine.away")
		x.until(`getComputedStyle(document.querySelector(".machine.away")).borderStyle === "dashed"`)
		x.goTo("/queue")
		x.read("gpu-3 is silent, and may still run it", ".table tbody")
		x.goTo("/")
		l.change(func() { l.devices[id] = was })
		x.until(`!document.querySelector(".machine.away")`)
	})
}

// What somebody sees who has just installed cvlab.
func TestFirstStart(t *testing.T) {
	l := newLab(t, machine("laptop", "", 0, 0))
	l.change(func() {
		for id, d := range l.devices {
			d.GPUs = []api.GPU{}
			l.devices[id] = d
		}
	})
	x := l.open("/")
	x.read("Run a first experiment")
	x.read("No GPUs")
	x.click(".firsts a", "Open the sample")
	x.read("6 experiments", ".plan")
	x.click(".submit .main")
	x.read("6 experiments queued", ".toasts")
	x.click(".toast a", "Open")
	x.until(`location.pathname + location.search === "/projects/digits?sweep=1"`)
	if n := l.count(); n != 6 {
		t.Errorf("%d experiments", n)
	}
	for _, e := range l.state.View().Queue() {
		if e.User != "minji" {
			t.Errorf("experiment %d is %s's", e.ID, e.User)
		}
	}
}
