//go:build full

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

const clusterPage = "/"

func TestCluster(t *testing.T) {
	l := furnished(t)
	x := l.open(clusterPage)
	row := func(gpu string) string { return ".gpu[data-gpu='" + gpu + "']" }

	t.Run("each GPU says its use, memory, heat, power, and who has it", func(t *testing.T) {
		for _, text := range []string{"%", "16.8 / 24 GiB", "68 °C", "330 W", "minji", "vit lr=", "left"} {
			x.read(text, row("gpu-1:0"))
		}
		if width := eval[float64](x, `document.querySelector(".gpu .spark").getBoundingClientRect().width`); width < 40 {
			t.Errorf("the sparkline is %v pixels wide", width)
		}
	})
	t.Run("the sum says how many are free, when the next one ends, and who has the rest", func(t *testing.T) {
		for _, text := range []string{"1 of 7 GPUs free", "1 GPU now", "pending", "In use 5", "Outside cvlab 1", "minji 4"} {
			x.read(text, ".gpu-sum")
		}
		x.pictures("cluster")
		x.click(".filters button", "Grid")
		x.read("gpu-2 1 free", ".machine-grid")
		x.accessible()
		x.click(".filters button", "Cards")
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
		x.goTo(clusterPage)
	})
	t.Run("a double click drains one machine, all cards keep their places, and it is taken back", func(t *testing.T) {
		const places = `[...document.querySelectorAll(".machine")].map((e) => e.ariaLabel + " " + e.getBoundingClientRect().top).join()`
		x.read("pending", ".gpu-sum")
		before := eval[string](x, places)
		at := eval[[]float64](x, `((r) => [r.x + r.width / 2, r.y + r.height / 2])(document.querySelector("[aria-label='gpu-1'] header button").getBoundingClientRect())`)
		x.steps(chromedp.MouseClickXY(at[0], at[1]))
		x.read("Drained: not accepting new runs", "[aria-label='gpu-1']")
		x.settle() // the event can arrive before the response, which keeps the button busy
		x.steps(chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(2)))
		if after := eval[string](x, places); after != before || eval[bool](x, `!!document.querySelector(".machine [aria-busy=true]")`) {
			t.Errorf("the cards were at %s, and are at %s", before, after)
		}
		x.goTo(clusterPage)
		x.until(`[...document.querySelectorAll(".machine")].filter((e) => e.innerText.includes("Drained")).map((e) => e.ariaLabel).join() === "gpu-1"`)
		x.click("[aria-label='gpu-1'] header button", "Resume")
		x.click("[aria-label='gpu-3'] header button", "Drain")
		x.read("Drained: not accepting new runs", "[aria-label='gpu-3']")
		x.read("Drained gpu-3: no new runs", ".toasts")
		x.press("Ctrl+z")
		x.until(`!document.querySelector("[aria-label='gpu-3']").innerText.includes("Drained")`)
	})
	t.Run("a machine that is not heard says since when, and what becomes of its experiments", func(t *testing.T) {
		id := l.state.View().FindNode("gpu-3").ID
		was := l.devices[id]
		l.change(func() {
			d, silent := was, 42.0
			d.State, d.LastHeard = "stale", &silent
			l.devices[id] = d
		})
		x.read("Offline for 4", ".machine.away")
		x.read("resume on another machine", ".machine.away")
		x.until(`getComputedStyle(document.querySelector(".machine.away")).borderStyle === "dashed"`)
		x.goTo("/queue?sweep=7")
		x.read("gpu-3 is offline. ", ".table tbody")
		x.goTo(clusterPage)
		x.click(row("gpu-3:0") + " .acts button")
		x.read("Since page load", "dialog")
		x.until(`performance.getEntriesByType("resource").some((e) => e.name.includes("/history"))`)
		if eval[bool](x, `performance.getEntriesByType("resource").some((e) => e.name.includes(`+quoted(id+"/history")+`))`) {
			t.Error("a machine that does not answer was asked for its history")
		}
		x.press("Escape")
		l.change(func() { l.devices[id] = was })
		x.until(`!document.querySelector(".machine.away")`)
	})
}

// A gang waits for two whole machines. The GPUs that are kept for it are not free, and nobody is promised them.
func TestKeptGPUsAreNotFree(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 4, 24*gib), machine("a-machine-with-a-very-long-name-in-the-basement.cs.example.org", "RTX 4090", 4, 24*gib))
	one, three, four := 1, 3, 4
	const job = "cvlab: {command: train, time_limit: 3h}\n"
	long := l.submit("sua", job, spec.Request{Name: "vit large", GPUs: &three, Device: "gpu-1"})[0]
	l.plan()
	gang := l.submit("tom", job, spec.Request{Name: "llama", Priority: "high", GPUs: &four, Nodes: 2})[0]
	l.plan()
	small := l.submit("jun", "cvlab: {command: train}\n", spec.Request{GPUs: &one})[0]
	l.plan()
	x := l.open(clusterPage)
	x.read("0 of 8 GPUs free", ".gpu-sum")
	x.read("Reserved 5", ".gpu-sum")
	x.read(fmt.Sprintf("reserved for tom #%d", gang), ".gpu[data-gpu='gpu-1:3']")
	x.read("vit large 3 GPUs", ".gpu")
	x.read("left", ".gpu") // by its time limit
	x.pictures("cluster-kept")
	if eval[bool](x, `/Run here|GPUs? now/.test(document.querySelector(".body").innerText)`) {
		t.Error("a kept GPU is offered")
	}
	if n := eval[int](x, fmt.Sprintf(`document.querySelectorAll(".gpu a[href='/runs/%d']").length`, long)); n != 1 {
		t.Errorf("one experiment on three GPUs is told %d times", n)
	}
	x.size(1024, 800)
	if !eval[bool](x, `new Set([...document.querySelectorAll(".machine > header")].map((e) => e.offsetHeight + " " + e.querySelector("button").getBoundingClientRect().right)).size === 1`) {
		t.Error("a long name moves Drain")
	}

	// The end of the long experiment gives its GPUs to the gang, so the small one must not be told that it would start then.
	why := eval[api.Explanation](x, fmt.Sprintf(`fetch("/api/queue/%d/why").then((r) => r.json())`, small))
	if !strings.HasSuffix(why.Start, fmt.Sprintf("when run %d finishes", gang)) || why.Estimate == nil || why.Estimate.Seconds < 5.9*3600 {
		t.Errorf("it starts with %q, in %+v", why.Start, why.Estimate)
	}
	l.finish(long, fsm.ClassCompleted, 0, "")
	for _, a := range sched.Make(machinesOf{l}.input()).Assignments {
		if a.Experiment != gang {
			t.Errorf("experiment %d starts before the gang", a.Experiment)
		}
	}
}

// When the node of the page is gone, the links to other nodes leave out those that were known to be dead.
func TestNoLinkToADeadNode(t *testing.T) {
	l := three(t)
	l.change(func() { l.Offline[l.state.View().FindNode("gpu-3").ID] = true })
	x := l.open(clusterPage)
	x.allow("502", "ERR_")
	x.read("gpu-3", ".machine")
	l.change(func() { l.line.dead = true })
	l.http.CloseClientConnections()
	x.see(".banner a[href^='http://gpu-2.lab']")
	if eval[bool](x, `!!document.querySelector(".banner a[href^='http://gpu-3.lab']")`) {
		t.Error("the banner links to a dead node")
	}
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
	x := l.open(clusterPage)
	x.read("Start your first run")
	x.read("No GPUs")
	x.click(".firsts a", "Open example")
	x.read("6 runs", ".plan")
	x.click(".submit .main")
	x.read("6 runs queued", ".toasts")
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
