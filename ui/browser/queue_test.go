//go:build full

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

const cpuConfig = "project: small\ncvlab: {command: \"true\"}\ndevice: cpu\n"

// ids are the experiments in the order of the rows that are shown.
func (x *tab) ids() []string {
	return strings.Fields(eval[string](x, `[...document.querySelectorAll(".table tbody a[href^='/runs/']")].map((a) => a.pathname.split("/")[2]).join(" ")`))
}

// waiting fills a lab whose only machine is drained with experiments that wait.
func waiting(t *testing.T, n int) *lab {
	t.Helper()
	l := newLab(t)
	l.apply("minji", &fsm.Drain{Node: l.Leader, On: true})
	for i := range n {
		l.submit("minji", vitConfig[:strings.Index(vitConfig, "lr:")], spec.Request{Name: fmt.Sprintf("wait %d", i+1)})
	}
	return l
}

func TestQueueTellsWhatHappens(t *testing.T) {
	l := furnished(t)
	x := l.open("/queue")

	t.Run("every waiting one has a reason with a machine, a number or a person", func(t *testing.T) {
		x.read("Needs 1 GPU with", ".table")
		x.until(`[...document.querySelectorAll(".why .clip2")].every((e) => e.scrollHeight <= e.clientHeight + 1)`) // none is cut
		if high := eval[[]float64](x, `[...new Set([...document.querySelectorAll(".table tbody tr")].map((e) => e.getBoundingClientRect().height))]`); len(high) != 1 {
			t.Errorf("rows are %v pixels high; scrolling counts on one height, also where a reason has two lines", high)
		}
		x.click(".why", "Needs 1 GPU")
		x.read("gpu-3", "dialog")
		x.read("gpu-2:0", "dialog .reasons")
		x.read("in use by run 7 · vit lr=0.001 wd=0.05 · minji", "dialog .reasons")
		x.press("Escape")
		x.until(`!document.querySelector("dialog")`)
	})
	t.Run("a failed one says its last words", func(t *testing.T) {
		x.click(".tabs a", "Failed")
		x.read("CUDA out of memory", ".table")
		x.until(`document.querySelector(".table a.bad").getAttribute("href").endsWith("#error")`)
	})
	t.Run("a reload keeps state, filter and order", func(t *testing.T) {
		x.press("/")
		x.write("project:seg")
		x.click(".table th button", "Run")
		x.until(`document.querySelectorAll(".table tbody tr").length === 1`)
		before := eval[string](x, "location.href")
		x.goTo(strings.TrimPrefix(before, l.url))
		x.until(`document.querySelectorAll(".table tbody tr").length === 1 && document.querySelector(".bar-top input").value === "project:seg" && document.querySelector("[aria-sort]")`)
		x.goTo("/queue")
	})
	t.Run("what changes elsewhere is seen at once, and reasons go when they stop being true", func(t *testing.T) {
		x.read("deeplab crop 512", ".table")
		x.read("Completed 4", ".tabs")
		v := l.state.View()
		for a := range v.Open(v.FindNode("gpu-3").ID) {
			began := time.Now()
			l.finish(a.Experiment, fsm.ClassCompleted, 0, "")
			x.read("Completed 5", ".tabs")
			t.Logf("seen after %s", time.Since(began).Round(time.Millisecond))
		}
		x.until(`![...document.querySelectorAll(".why")].some((e) => e.innerText.includes("Needs 1 GPU") && e.closest("tr").innerText.includes("crop 512"))`)
	})
	t.Run("in Korean the reasons are Korean, too", func(t *testing.T) {
		x.dress(look{"ko", "light", 1280})
		x.until(`[...document.querySelectorAll(".why")].every((e) => !/needs|free/.test(e.innerText))`) // the Korean comes as a file of its own
	})
	x.accessible()
}

func TestQueueCancelsWithUndo(t *testing.T) {
	l := waiting(t, 24)
	x := l.open("/queue")
	x.until(`document.querySelectorAll(".table .grip").length === 24`)

	x.press("j", "j", "j")
	x.alt(func() {}, "ArrowUp")
	x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']")[1].pathname === "/runs/3"`)
	before := x.ids()

	eval[bool](x, `[...document.querySelectorAll(".table tbody input")].slice(0, 20).forEach((e) => e.click()), true`)
	x.read("20 selected", ".picked")
	x.click(".picked button", "Cancel")
	x.read("Cancelled 20 runs", ".toasts")
	x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']").length === 4`)
	x.press("Ctrl+z")
	x.read("Requeued 20 runs", ".toasts")
	x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']").length === 24`)
	if after := x.ids(); !slices.Equal(after, before) {
		t.Errorf("after undo the order is %v, it was %v", after, before)
	}
}

// What was held comes back held, each for its own reason, and starts nothing.
func TestQueueCancelsWhatIsHeldWithUndo(t *testing.T) {
	l := waiting(t, 4)
	l.apply("jun", &fsm.Hold{Experiments: []uint64{2}, Reason: message.Plain("wait for data")})
	l.apply("jun", &fsm.Hold{Experiments: []uint64{3}})
	x := l.open("/queue")
	x.read("wait for data", ".table")
	x.click(".table th input")
	x.read("4 selected", ".picked")
	x.click(".picked button", "Cancel")
	x.read("Cancelled 4 runs", ".toasts")
	x.press("Ctrl+z")
	x.read("Requeued 4 runs", ".toasts")
	x.until(`[...document.querySelectorAll(".table tbody a[href^='/runs/']")].map((a) => a.pathname.at(-1)).join("") === "1423"`)
	for id, want := range map[uint64]string{1: "pending ", 2: "held wait for data", 3: "held Held by jun", 4: "pending "} {
		if e := l.state.View().Experiment(id); string(e.Status)+" "+e.Message.String() != want {
			t.Errorf("experiment %d is %s %q, want %s", id, e.Status, e.Message, want)
		}
	}
}

// The figure is logged, not asserted: CI's machine is busy. What is asserted is that only rows in view exist.
func TestQueueOfTenThousand(t *testing.T) {
	l := newLab(t)
	l.apply("minji", &fsm.Drain{Node: l.Leader, On: true})
	values := make([]string, 5000)
	for i := range values {
		values[i] = fmt.Sprint(i)
	}
	for _, user := range []string{"minji", "jun"} {
		l.submit(user, "project: many\ndevice: cpu\nseed: ["+strings.Join(values, ", ")+"]\ncvlab: {command: \"true\"}\n", spec.Request{Name: "run {{seed}}"})
	}
	x := l.open("/help")
	busy := x.processorTime()
	x.goTo("/queue?unfolded=1,5001")
	x.see(".table tbody .grip")
	t.Logf("10,000 waiting: usable after %.0f ms, with %s of the page's processor time", eval[float64](x, `performance.now()`), busy())
	x.until(`document.querySelector(".table table").getAttribute("aria-rowcount") === "10003"`)
	t.Logf("all read after %.0f ms, with %s more", eval[float64](x, `performance.now()`), busy())
	took := eval[[]float64](x, `(async () => {
		const input = document.querySelector(".bar-top input");
		const frame = () => new Promise((done) => requestAnimationFrame(() => setTimeout(done)));
		const all = [];
		for (const text of ["r", "ru", "run", "run 4", "run 49", "seed=499"]) {
			await frame();
			const began = performance.now();
			input.value = text;
			input.dispatchEvent(new Event("input", { bubbles: true }));
			await frame();
			all.push(Math.round(performance.now() - began));
		}
		return all;
	})()`)
	t.Logf("10,000 rows: each keystroke took so many ms until it was painted: %v, with %s for all", took, busy())
	x.until(`document.querySelector(".tabs [aria-current]").innerText.includes("2")`)
	if rows := eval[int](x, `document.querySelectorAll(".table tbody tr").length`); rows > 80 {
		t.Errorf("%d rows exist, want those in view only", rows)
	}
}

func TestQueueRemembersViews(t *testing.T) {
	l := furnished(t)
	x := l.open("/queue")
	name := func(word string) {
		x.see("dialog input")
		eval[bool](x, `document.querySelector("dialog input").select(), true`)
		x.write(word)
		x.press("Enter")
		x.until(`!document.querySelector("dialog")`)
	}

	t.Run("filter, order, state and columns get a name", func(t *testing.T) {
		x.click(".tabs a", "All")
		x.press("/")
		x.write("project:cifar")
		x.click(".table th button", "Run")
		x.click(".bar-top button", "Columns")
		x.click(".menu button", "Priority")
		x.click(".bar-top button", "Views")
		x.click(".menu button", "Save view")
		x.see("dialog input")
		x.picture("queue-view")
		name("cifar of all")
		x.read("cifar of all", ".bar-top button")
	})
	t.Run("it is there after a reload, and shows the same", func(t *testing.T) {
		x.goTo("/queue")
		x.click(".bar-top button", "Columns")
		x.click(".menu button", "Priority") // the habit changes, the view does not
		x.until(`![...document.querySelectorAll(".table th")].some((e) => e.innerText === "Priority")`)
		x.click(".bar-top button", "Views")
		x.click(".menu button", "cifar of all")
		x.until(`document.querySelector(".bar-top input").value === "project:cifar" && document.querySelector("[aria-sort]").innerText === "Run" && document.querySelector(".tabs [aria-current]").innerText.includes("All")`)
		x.until(`[...document.querySelectorAll(".table th")].some((e) => e.innerText === "Priority")`)
	})
	t.Run("it is renamed, removed, and brought back", func(t *testing.T) {
		x.click(".bar-top button", "cifar of all")
		x.click(".menu button", "Rename")
		name("all cifar")
		x.click(".bar-top button", "all cifar")
		x.click(".menu button", "Delete")
		x.until(`[...document.querySelectorAll(".bar-top button")].some((e) => e.innerText.trim() === "Views")`)
		x.read("Deleted “all cifar”", ".toasts")
		x.press("Ctrl+z")
		x.read("all cifar", ".bar-top button")
	})
	t.Run("another person at the same browser has their own", func(t *testing.T) {
		x.become("jun", fsm.Member)
		x.goTo("/queue")
		x.click(".bar-top button", "Views")
		x.read("Save view", ".menu")
		if eval[bool](x, `document.querySelector(".menu").innerText.includes("cifar")`) {
			t.Error("jun sees minji's view")
		}
		x.press("Escape")
	})
	x.accessible()
}

func TestQueueCountsNewFailures(t *testing.T) {
	l := newLab(t)
	fail := func(name string) {
		id := l.submit("minji", cpuConfig, spec.Request{Name: name})[0]
		l.plan()
		l.finish(id, fsm.ClassUserError, 1, "it broke")
	}
	fail("before anybody looked")
	x := l.open("/queue")
	x.read("Failed 1", ".tabs a")
	for _, name := range []string{"first", "second"} {
		fail(name)
	}
	x.read("Failed 3 ▲ 2 new", ".tabs a")
	x.accessible()
	x.goTo("/queue") // nobody has looked yet
	x.read("Failed 3 ▲ 2 new", ".tabs a")

	x.click(".tabs a", "Failed")
	x.until(`document.querySelectorAll(".table tr .tag").length === 2`)
	x.picture("queue-new")
	x.until(`!document.querySelector(".tabs").innerText.includes("▲")`)
	x.click(".tabs a", "Active")
	x.until(`document.querySelector(".tabs [aria-current]").innerText.includes("Active") && !document.querySelector(".tabs").innerText.includes("▲")`)
	fail("third")
	x.read("Failed 4 ▲ 1 new", ".tabs a")
}

func TestQueueFailureOpensItsLine(t *testing.T) {
	l := newLab(t)
	id, _ := running(l, training(300)+"\nTraceback (most recent call last):\n  File \"train.py\", line 214, in step\nRuntimeError: CUDA out of memory. Tried to allocate 2.41 GiB\n"+strings.Repeat("shutting down worker\n", 400))
	l.finish(id, fsm.ClassGPUOOM, 1, "Out of GPU memory: RuntimeError: CUDA out of memory. Tried to allocate 2.41 GiB")
	x := l.open("/queue?state=failed")
	x.click(".table a.bad", "CUDA out of memory")
	x.read("RuntimeError: CUDA out of memory", ".log .chosen")
}
