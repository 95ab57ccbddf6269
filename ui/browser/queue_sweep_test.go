//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// rows waits until the queue shows these rows: experiment IDs, and sweep IDs prefixed with "s".
func (x *tab) rows(want string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`[...document.querySelectorAll(".table tbody .named a")].map((a) => (a.search ? "s" + a.search.split("=")[1] : a.pathname.split("/")[2])).join(" ") === %q`, want))
}

func TestQueueFoldsASweep(t *testing.T) {
	l := night(t)
	x := l.open("/queue")
	x.rows("10 11 24 s12 25")
	x.read("Sweep #12 vit seeds", ".table")
	x.read("best val_acc 0.85", ".table")
	x.read("left · 4 running · 8 pending", ".table")
	x.read("0/12", ".statebar")
	x.read("about ", ".why .start")
	x.match(`^\s*1 #24 .*GPU 0 on gpu-2 busy`, "tr:has(.why)")
	x.match(`^\s*2 Sweep .*All 4 GPUs on gpu-1 busy`, "tr:has(.sweepname):has(.why)")
	x.read("High", ".priority")
	x.read("Low", ".priority")
	x.accessible()
	x.pictures("queue")

	t.Run("it unfolds by mouse and by keys, and a reload keeps that", func(t *testing.T) {
		x.click(".fold")
		x.rows("10 11 24 s12 12 13 14 15 16 17 18 19 20 21 22 23 25")
		x.pictures("queue-unfolded")
		x.reload()
		x.rows("10 11 24 s12 12 13 14 15 16 17 18 19 20 21 22 23 25")
		x.see("tr:focus .fold")
		x.press("ArrowLeft")
		x.rows("10 11 24 s12 25")
	})
	t.Run("actions are for all of it, and can be undone", func(t *testing.T) {
		x.press(".")
		x.click(".menu button", "Cancel pending only (8)")
		x.read("8/12", ".statebar")
		x.read("Cancelled 8 runs", ".toasts")
		x.press("Ctrl+z")
		x.read("0/12", ".statebar")
		x.click("tr:has(.fold) input")
		x.read("12 selected", ".picked")
		x.click(".picked button", "Priority")
		x.click(".menu button", "Urgent")
		x.rows("10 11 s12 24 25")
		x.read("Priority set to Urgent", ".toasts")
		x.press("Ctrl+z")
		x.rows("10 11 24 s12 25")
		x.click(".picked button", "Close")
	})
	t.Run("Mine", func(t *testing.T) {
		x.click(".bar-top button", "Mine")
		x.rows("10 24 s12")
		x.press("m")
		x.rows("10 11 24 s12 25")
	})
	t.Run("a search by results finds what has ended", func(t *testing.T) {
		x.press("/")
		x.write("val_acc>0.9")
		x.rows("8 3")
		x.click(".tabs a", "Active")
		x.click(".empty a", "2 completed")
		x.rows("8 3")
	})
	t.Run("the address of a sweep shows all of it, and nothing else", func(t *testing.T) {
		x.goTo("/queue?sweep=1")
		x.rows("1 2 3 4 5 6")
		x.read("best val_acc 0.913", ".sweephead")
		x.read("val_acc 0.871", ".table")
		x.pictures("queue-sweep")
		x.click(".sweephead button")
		x.click(".menu button", "Retry failed (2)")
		x.read("4/6", ".sweephead")
		x.click(".sweephead a", "full queue")
		x.read("Sweep #12", ".table")
	})
}

// A trial stopped by its search has finished normally and can resume from its checkpoint.
func TestQueueContinuesAStoppedTrial(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "project: small\ndevice: cpu\nlr: 1\ncvlab: {command: \"true\", search: {trials: 2, seed: 1, stop: halving, ranges: {lr: {min: 0.01, max: 1}}}}\n", spec.Request{Name: "tune"})
	token := l.apply("planner", &fsm.Assign{Experiment: 1, Node: l.Leader, Point: fsm.Point{0.1}}).Token
	a := l.state.View().Attempt(token)
	l.apply("machinery", &fsm.Start{Token: a.Token, Node: a.Node, BootID: "boot"})
	l.apply(a.Node, &fsm.ScoreTrial{Token: a.Token, Node: a.Node, Metric: "val_acc", Goal: fsm.Max, FirstCheck: 1, Checks: []fsm.Check{{Step: 1, Best: 0.1}}, Stop: message.Plain("val_acc 0.1")})
	l.finish(a.Experiment, fsm.ClassCancelled, 0, "")
	x := l.open("/home")
	x.read("1 stopped early", ".news")
	x.click(".news a", "1 stopped early")
	x.read("Stopped early", ".table .state")
	x.click("tr:has(a[href='/runs/1']) td:last-child button")
	x.click(".menu button", "Continue")
	x.read("Requeued 1 run", ".toasts")
}

// If there are too many experiments for a comparison, the best are chosen, not the first in the
// list.
func TestQueueComparesTheBest(t *testing.T) {
	l := newLab(t)
	seeds := make([]string, 105)
	for i := range seeds {
		seeds[i] = fmt.Sprint(i)
	}
	l.submit("minji", cpuConfig+"seed: ["+strings.Join(seeds, ", ")+"]\n", spec.Request{})
	for started := l.plan(); len(started) > 0; started = l.plan() {
		for _, id := range l.running("small") {
			l.reach(id, 1, 1-float64(id)/1000)
			l.finish(id, fsm.ClassCompleted, 0, "")
		}
	}
	x := l.open("/queue?state=completed")
	x.read("105/105", ".table")
	x.press("j", "x", "v")
	x.read("Comparing the top 100 of 105 by val_acc", ".toasts")
	x.until(`location.pathname === "/compare" && Math.max(...new URLSearchParams(location.search).getAll("id").flatMap((s) => s.split(","))) === 100`)
}

// Elements are not clipped or displaced in narrow windows.
func TestQueueAndFrameFitTheWindow(t *testing.T) {
	l := waiting(t, 12)
	long := l.submit("minji", cpuConfig, spec.Request{Name: strings.Repeat("resnet152_long_name_", 5)})[0]
	x := l.open("/queue")
	x.size(1024, 800)
	x.until(`document.querySelectorAll(".grip").length === 13`)
	x.until(`[...document.querySelectorAll("td:has(.place), th")].every((e) => e.scrollWidth <= e.clientWidth)`)
	x.until(`document.querySelector("td:has(.why)").clientWidth > 220`)

	x.press("j", "c") // the toast appears before the selection bar
	x.read("Cancelled 1 run", ".toasts")
	x.press("j", "x")
	x.until(`document.querySelector(".toast").getBoundingClientRect().bottom <= document.querySelector(".picked").getBoundingClientRect().top`)

	x.size(390, 800)
	x.walk(fmt.Sprint("/runs/", long))
	x.read("resnet152", "h1")
	x.until(`document.querySelector(".pill").getBoundingClientRect().top < 20 && document.documentElement.scrollHeight <= innerHeight && document.documentElement.scrollWidth <= innerWidth`)
	x.picture("long-name-phone")
}

func TestQueueMovesASweep(t *testing.T) {
	l := waiting(t, 2)
	l.apply("minji", &fsm.SetScheduling{Order: fsm.OrderSubmitted})
	l.submit("minji", cpuConfig+"seed: [1, 2, 3]\n", spec.Request{Name: "seeds"})
	l.submit("minji", cpuConfig, spec.Request{Name: "last"})
	l.apply("minji", l.state.View().Move([]uint64{5}, fsm.Bottom, 0))
	x := l.open("/queue")
	queued := func(want ...uint64) {
		t.Helper()
		x.until(fmt.Sprintf(`!document.querySelector(".lifted") && fetch("/api/queue?sort=queue").then((r) => r.json()).then((q) => q.experiments.map((e) => e.id).join(" ") === %q)`, join(want)))
	}
	x.rows("1 2 s3 6")
	x.until(`document.querySelectorAll(".grip").length === 4`)
	x.press("j", "j", "j")
	x.alt(func() { x.read("Sweep #3 to position 2, before #2, #6", ".lifted") }, "ArrowUp")
	x.rows("1 s3 2 6")
	queued(1, 3, 4, 5, 2, 6)
	x.read("ahead of", ".toasts")
	x.press("Ctrl+z")
	queued(1, 2, 3, 4, 6, 5)

	x.click(".fold")
	x.rows("1 2 s3 3 4 5 6")
	// Past the expanded sweep.
	x.drag(1, 4, false, func() { x.read("#1 to position 4, after #2, #3, #4", ".lifted") })
	x.rows("2 s3 3 4 5 1 6")
	queued(2, 3, 4, 1, 6, 5)
	x.drag(5, 3, false, func() {}) // within the sweep
	x.rows("2 s3 5 3 4 1 6")
	queued(2, 5, 3, 4, 1, 6)
}

func TestTablesByKeyboardAlone(t *testing.T) {
	l := waiting(t, 1)
	seeds := make([]string, 200)
	for i := range seeds {
		seeds[i] = fmt.Sprint(i)
	}
	l.submit("minji", cpuConfig+"seed: ["+strings.Join(seeds, ", ")+"]\n", spec.Request{Name: "many {{seed}}"})
	x := l.open("/queue")
	on := func(id int) {
		t.Helper()
		x.until(fmt.Sprintf(`document.activeElement.matches("tr:has(a[href='/runs/%d'])")`, id))
	}
	x.read("Active 201", ".tabs")
	for _, key := range []string{"Enter", "ArrowDown", "Escape"} {
		x.press("/")
		eval[bool](x, `document.activeElement.select(), true`)
		x.write("many")
		x.press(key)
		on(2)
		x.until(`document.querySelector(".bar-top input").value === "many"`)
	}
	x.press("Ctrl+a")
	x.read("200 selected", ".picked")
	x.press("Escape")
	x.until(`!document.querySelector(".picked")`)
	x.press("Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowUp")
	x.read("3 selected", ".picked")
	x.press("v")
	x.until(`location.pathname === "/compare" && location.search === "?id=2&id=3&id=4" && !document.querySelector(".queue-top")`)
	x.back()
	on(4)

	t.Run("Back and a reload return to the place and the row", func(t *testing.T) {
		x.press("End", "k", "k")
		on(199)
		top := eval[float64](x, `document.querySelector(".table").scrollTop`)
		x.press("Enter")
		x.until(`location.pathname === "/runs/199" && !document.querySelector(".queue-top")`)
		x.back()
		on(199)
		there := fmt.Sprintf(`%v > 5000 && Math.abs(document.querySelector(".table").scrollTop - %[1]v) < 2`, top)
		x.until(there)
		x.press("Escape")
		x.until(`!document.querySelector(".picked")`)
		x.reload()
		on(199)
	})
}
