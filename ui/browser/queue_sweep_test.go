package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// rows waits until the queue has these rows: the numbers of experiments, and "s" with the number of a sweep.
func (x *tab) rows(want string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`[...document.querySelectorAll(".table tbody .named a")].map((a) => (a.search ? "s" + a.search.split("=")[1] : a.pathname.split("/")[2])).join(" ") === %q`, want))
}

func TestQueueFoldsASweep(t *testing.T) {
	l := night(t)
	x := l.open("/queue")
	x.rows("10 11 24 s12 25")
	x.read("Sweep 12 vit seeds", ".table")
	x.read("best val_acc 0.85", ".table")
	x.read("left · 4 running · 8 waiting", ".table")
	x.read("0/12", ".statebar")
	x.read("about ", ".why b")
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
		x.click(".menu button", "Cancel only the waiting (8)")
		x.read("8/12", ".statebar")
		x.press("Ctrl+z")
		x.read("0/12", ".statebar")
		x.click("tr:has(.fold) input")
		x.read("Selected: 12", ".picked")
		x.click(".picked button", "Priority")
		x.click(".menu button", "Urgent")
		x.rows("10 11 s12 24 25")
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
		x.click(".tabs a", "Now")
		x.click(".empty a", "2 completed")
		x.rows("8 3")
	})
	t.Run("the address of a sweep shows all of it, and nothing else", func(t *testing.T) {
		x.goTo("/queue?sweep=1")
		x.rows("1 2 3 4 5 6")
		x.read("best val_acc 0.913", ".sweephead")
		x.pictures("queue-sweep")
		x.click(".sweephead button")
		x.click(".menu button", "Retry the failed (2)")
		x.read("4/6", ".sweephead")
		x.click(".sweephead a", "Whole queue")
		x.read("Sweep 12", ".table")
	})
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
		x.until(fmt.Sprintf(`!document.querySelector(".lifted") && (window.order !== %q ? (fetch("/api/queue?sort=queue").then((r) => r.json()).then((q) => (window.order = q.experiments.map((e) => e.id).join(" "))), false) : delete window.order)`, join(want)))
	}
	x.rows("1 2 s3 6")
	x.until(`document.querySelectorAll(".grip").length === 4`)
	x.press("j", "j", "j")
	x.alt(func() { x.read("Sweep 3 to place 2, before #2, #6", ".lifted") }, "ArrowUp")
	x.rows("1 s3 2 6")
	queued(1, 3, 4, 5, 2, 6)
	x.read("moved ahead", ".toasts")
	x.press("Ctrl+z")
	queued(1, 2, 3, 4, 6, 5)

	x.click(".fold")
	x.rows("1 2 s3 3 4 5 6")
	x.drag(1, 4, false, func() { x.read("#1 to place 4, behind #2, #3, #4", ".lifted") }) // past the unfolded sweep
	x.rows("2 s3 3 4 5 1 6")
	queued(2, 3, 4, 1, 6, 5)
	x.drag(5, 3, false, func() {}) // within it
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
	x.read("Now 201", ".tabs")
	for _, key := range []string{"Enter", "ArrowDown", "Escape"} {
		x.press("/")
		eval[bool](x, `document.activeElement.select(), true`)
		x.write("many")
		x.press(key)
		on(2)
		x.until(`document.querySelector(".bar-top input").value === "many"`)
	}
	x.press("Ctrl+a")
	x.read("Selected: 200", ".picked")
	x.press("Escape")
	x.until(`!document.querySelector(".picked")`)
	x.press("Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowDown", "Shift+ArrowUp")
	x.read("Selected: 3", ".picked")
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
