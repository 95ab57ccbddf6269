//go:build full

package browser

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/heapprofiler"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// The head of every page says how the cluster is. An election, a lost majority and a node that is gone have tests of their own.
func TestHeadSaysHowTheClusterIs(t *testing.T) {
	old := machine("gpu-3", "NVIDIA RTX A6000", 1, 48*gib)
	old.Version = "0.9.9"
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib), old)
	run, token := running(l, "epoch 1\n")
	x := l.open("/")
	x.allow("502", "ERR_")

	t.Run("healthy, with a machine of another version", func(t *testing.T) {
		x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters")
		x.read("gpu-3 runs 0.9.9", ".pill[href='/settings/about']")
	})
	t.Run("an offline machine is named", func(t *testing.T) {
		id := l.state.View().FindNode("gpu-2").ID
		l.change(func() { l.Offline[id] = true })
		x.read("gpu-2 offline", ".pill[data-health=degraded][title*='Leader: gpu-1 · 2/3 voters']:has(.warn)")
		l.change(func() { clear(l.Offline) })
		x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters")
	})
	t.Run("changes hang", func(t *testing.T) {
		l.change(func() { l.Trouble = "no change has been committed for 4s: gpu-2 takes no entries" })
		x.read("Changes are delayed", ".pill")
		x.read("no change has been committed for 4s", ".banner")
	})
	t.Run("this node is cut off: nothing can be changed, and the output of what runs goes on", func(t *testing.T) {
		l.change(func() {
			l.Leader, l.Trouble = "", "gpu-2 and gpu-3 do not answer"
			for n := range l.state.View().Nodes() {
				l.Offline[n.ID] = n.Name != "gpu-1"
			}
		})
		x.read("Read-only · 1 of 3 voters online", ".pill")
		x.read("gpu-2 and gpu-3 do not answer", ".banner")
		x.until(`document.querySelector(".banner a[href='http://gpu-2.lab:8000/']") && document.querySelector(".pill[data-health='cut_off']")`)
		x.until(`[...document.querySelectorAll("button[aria-disabled=true]")].some((e) => e.innerText === "Drain" && e.title.includes("do not answer"))`)
		x.walk(fmt.Sprintf("/runs/%d?tab=log", run))
		x.read("epoch 1", ".log")
		l.print(token, "epoch 2\n")
		x.read("epoch 2", ".log")
	})
	t.Run("the stream is down: tries are counted, and what is seen has its age", func(t *testing.T) {
		l.change(func() { l.line.dead = true })
		l.http.CloseClientConnections()
		x.read("Reconnecting (2)", ".pill")
		x.read("Last seen", ".banner")
		l.change(func() {
			l.line.dead, l.Leader, l.Trouble = false, l.state.View().FindNode("gpu-1").ID, ""
			clear(l.Offline)
		})
		x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters")
		x.until(`!document.querySelector(".banner")`)
	})
}

// healthy waits until the header shows a healthy cluster with the given label and tooltip details.
func (x *tab) healthy(label, details string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`((e) => e.checkVisibility() && e.innerText.trim() === %s && e.title.includes(%s))(document.querySelector(".pill[data-health='healthy']"))`,
		quoted(label), quoted(details)))
}

// worker looks into the shared worker of the tab's browser.
func (x *tab) worker() *tab {
	x.t.Helper()
	all, err := chromedp.Targets(x.ctx)
	x.must(err)
	for _, target := range all {
		if target.Type == "shared_worker" && target.URL == x.lab.url+"/worker.js" {
			ctx, cancel := chromedp.NewContext(x.ctx, chromedp.WithTargetID(target.TargetID), chromedp.WithDetachOnCancel())
			x.t.Cleanup(cancel)
			return &tab{t: x.t, ctx: ctx, lab: x.lab}
		}
	}
	x.t.Fatal("the tab has no worker")
	return nil
}

// heap gives the bytes of JavaScript that are in use after the rest was thrown away.
func (x *tab) heap() (size float64) {
	x.t.Helper()
	x.do(func(ctx context.Context) error {
		if _, err := chromedp.Call(ctx, heapprofiler.CollectGarbage, cdp.Empty{}); err != nil {
			return err
		}
		used, err := chromedp.Call(ctx, runtime.GetHeapUsage, cdp.Empty{})
		size = used.UsedSize
		return err
	})
	return size
}

// retained counts the live JavaScript objects, and the elements of those that are collections.
func (x *tab) retained() (n int) {
	x.t.Helper()
	const group, count = "retained", `function () {
		const elements = (o) => { try { return (Array.isArray(o) ? o.length : o instanceof Map || o instanceof Set ? o.size : 0) } catch { return 0 } };
		return this.reduce((n, o) => n + 1 + elements(o), 0);
	}`
	x.do(func(ctx context.Context) error {
		root, err := chromedp.Call(ctx, runtime.Evaluate, runtime.EvaluateParams{Expression: "Object.prototype", ObjectGroup: group})
		if err != nil {
			return err
		}
		live, err := chromedp.Call(ctx, runtime.QueryObjects, runtime.QueryObjectsParams{PrototypeObjectID: root.Result.ObjectID, ObjectGroup: group})
		if err != nil {
			return err
		}
		sum, err := chromedp.Call(ctx, runtime.CallFunctionOn, runtime.CallFunctionOnParams{FunctionDeclaration: count, ObjectID: live.Objects.ObjectID})
		if err != nil {
			return err
		}
		if n, err = strconv.Atoi(string(sum.Result.Value)); err != nil {
			return fmt.Errorf("count objects: %s: %w", sum.Result.Description, err)
		}
		_, err = chromedp.Call(ctx, runtime.ReleaseObjectGroup, runtime.ReleaseObjectGroupParams{ObjectGroup: group})
		return err
	})
	return n
}

// A laptop slept for ten minutes: the clock has jumped, and the stream is dead without a word. What happened
// meanwhile is there soon after, once. Without a look at the clock, the dead stream would be held for 20 s.
func TestLaptopWakes(t *testing.T) {
	l := three(t)
	x := l.open("/queue")
	x.read("Nothing is running or pending")
	const jump = `(() => { const now = Date.now; Date.now = () => now() + 600_000; return true })()`
	for _, n := range l.streams() {
		n.hush()
	}
	for i := range 3 {
		l.submit("minji", cpuConfig+fmt.Sprintf("n: %d\n", i), noOptions())
	}
	eval[bool](x, jump)
	eval[bool](x.worker(), jump)
	began := time.Now()
	x.read("Active 3", ".tabs")
	x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']").length === 3`)
	t.Logf("right after %s", time.Since(began).Round(10*time.Millisecond))
	x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters")
}

// No event reports a change between a page's first read and the start of its stream.
func TestRunEndsBeforeTheStreamConnects(t *testing.T) {
	l := newLab(t)
	l.submit("minji", cpuConfig, noOptions())
	l.plan()
	l.change(func() { l.line.dead = true })
	x := l.open("/queue")
	x.allow("502")
	x.read("Active 1", ".tabs")
	l.finish(1, fsm.ClassCompleted, 0, "")
	l.change(func() { l.line.dead = false })
	x.read("1 machine online", ".pill")
	x.read("Completed 1", ".tabs")
}

// Fifty machines tell their figures each second, over a line that hardly takes them. The newest are seen, and the 15,000 of five
// minutes leave nothing behind.
func TestSlowLine(t *testing.T) {
	x, flood := slowLine(t)
	retained := func() map[string]int {
		return map[string]int{"page": x.retained(), "worker": x.worker().retained()}
	}
	before := retained()
	flood(15_000)
	for name, after := range retained() {
		t.Logf("%s: %d objects and elements, after 15,000 more updates %d", name, before[name], after)
		if after > before[name]+5000 {
			t.Errorf("the %s retains old updates", name)
		}
	}
}

// BenchmarkSlowLine measures by how much 15,000 updates make the heaps of page and worker grow.
func BenchmarkSlowLine(b *testing.B) {
	x, flood := slowLine(b)
	pageBefore, workerBefore := x.heap(), x.worker().heap()
	for b.Loop() {
		flood(15_000)
	}
	b.ReportMetric((x.heap()-pageBefore)/1e6, "page-MB")
	b.ReportMetric((x.worker().heap()-workerBefore)/1e6, "worker-MB")
}

// slowLine opens Home with fifty machines over a slow line, and checks that updates arrive. flood
// sends n more at full speed, and waits until they are shown.
func slowLine(t testing.TB) (x *tab, flood func(n int)) {
	var machines []fsm.Node
	for i := range 50 {
		machines = append(machines, machine(fmt.Sprintf("gpu-%d", i+1), "NVIDIA RTX A6000", 1, 48*gib))
	}
	l := newLab(t, machines...)
	l.line.rate = 50_000 // "slow 3G"
	x = l.open("/")
	x.until(`document.querySelectorAll(".gpu").length === 50`)
	shown := func(use int) {
		t.Helper()
		x.until(fmt.Sprintf(`[...document.querySelectorAll(".gpu .use")].every((e) => e.textContent.startsWith("%d"))`, use))
	}
	for use := 41; use < 44; use++ {
		l.change(func() {
			for id, d := range l.devices {
				d.GPUs = []api.GPU{d.GPUs[0]}
				d.GPUs[0].State, d.GPUs[0].Utilization = "busy", float64(use)
				l.devices[id] = d
			}
		})
		shown(use)
	}

	told := eval[[]api.Device](x, `fetch("/api/devices").then((r) => r.json()).then((all) => all.devices)`)
	send := func(i, use int) {
		d := told[i%len(told)]
		d.GPUs[0].Utilization = float64(use)
		if err := l.streams()[0].tell("device", d); err != nil {
			t.Fatal(err)
		}
	}
	// all sends one figure for every machine, and waits for it.
	all := func(use int) {
		for i := range told {
			send(i, use)
		}
		shown(use)
	}
	flood = func(n int) {
		const batch = 1000 // so that the timeout of a wait does not depend on n
		for b := range n / batch {
			for i := range batch - len(told) {
				send(i, 50+i/len(told))
			}
			all(98 + b%2)
		}
		// The worker holds the last chunk that it read, which can be most of a batch if the
		// browser fell behind. End with a small one.
		all(45)
	}
	flood(5000) // until code is made and the small lines are drawn
	return x, flood
}
