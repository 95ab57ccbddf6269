//go:build full

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// IDs of the experiments in night that tests refer to.
const (
	nightBest   = 3  // in the finished sweep
	nightFailed = 7  // out of memory
	nightLong   = 10 // still running
	nightSweep  = 12 // still running
)

// night returns a lab in the morning. Of minji's experiments, one sweep and two single runs
// finished overnight; one single run and another sweep are still running.
func night(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 4, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-3", "NVIDIA RTX A6000", 2, 48*gib))
	ago := func(d time.Duration) { l.change(func() { l.EntryTime = time.Now().Add(-d) }) }
	single := func(user, name string, o spec.Request) uint64 {
		o.Name = name
		return l.submit(user, fmt.Sprintf(resnetConfig, "0.01"), o)[0]
	}
	ago(13 * time.Hour)
	l.apply("minji", &fsm.SetScheduling{Order: fsm.OrderSubmitted})
	sweep := l.submit("minji", strings.Replace(vitConfig, "[0.001, 0.0003]", "[0.001, 0.0003, 0.1]", 1), spec.Request{Name: "vit {{lr}} {{weight_decay}}", Retries: new(0)})
	oom, done := single("minji", "deeplab full resolution", spec.Request{Retries: new(0)}), single("minji", "resnet18 baseline", spec.Request{})
	l.plan()
	ago(10 * time.Hour)
	for i, id := range sweep {
		if i >= 4 {
			l.finish(id, fsm.ClassUserError, 1, fmt.Sprintf("loss is NaN at epoch %d", i))
			continue
		}
		l.reach(id, 0.4, []float64{0.871, 0.862, 0.913, 0.894}[i])
		l.finish(id, fsm.ClassCompleted, 0, "")
	}
	hers := single("sua", "sua's ablation", spec.Request{})
	l.plan()
	ago(7 * time.Hour)
	l.finish(oom, fsm.ClassUserError, 1, "RuntimeError: CUDA out of memory. Tried to allocate 2.41 GiB")
	l.reach(done, 0.2, 0.942)
	l.finish(done, fsm.ClassCompleted, 0, "")
	l.finish(hers, fsm.ClassCompleted, 0, "")
	output := training(20) + "\nTraceback (most recent call last):\nRuntimeError: CUDA out of memory. Tried to allocate 2.41 GiB\n"
	token := l.state.View().Experiment(oom).Token
	l.change(func() {
		l.output[token] = []byte(output)
		id := l.state.View().FindNode("gpu-2").ID
		d := l.devices[id]
		d.GPUs = slices.Clone(d.GPUs)
		d.GPUs[1].State = "foreign"
		d.GPUs[1].MemoryUsed = 23 * gib
		d.GPUs[1].Processes = []api.GPUProcess{{PID: 41213, Name: "python", User: "tom", Memory: 22 * gib}}
		l.devices[id] = d
	})

	ago(2 * time.Hour)
	single("minji", "resnet50 long schedule", spec.Request{Device: "gpu-2:0"})
	single("jun", "deeplab crop 512", spec.Request{Device: "gpu-3:0"})
	l.submit("minji", strings.Replace(vitConfig, "weight_decay:", "seed: [1, 2, 3]\nweight_decay:", 1), spec.Request{Name: "vit seeds {{lr}} {{weight_decay}} {{seed}}", Device: "gpu-1"})
	l.plan()
	ago(0)
	for i, id := range slices.Concat(l.running("cifar"), l.running("vit-small")) {
		accuracy := 0.8 + float64(i)/100
		l.reach(id, 0.5, accuracy)
		token := l.state.View().Experiment(id).Token
		left := 4800.0
		progress := fsm.Results{Metrics: l.state.View().Experiment(id).Results.Metrics}
		progress.Epoch = 60
		progress.Epochs = 100
		progress.Fraction = 0.6
		l.apply(l.state.View().Attempt(token).Node, &fsm.Measure{Node: l.state.View().Attempt(token).Node, Runs: []fsm.Measured{{Token: token, Results: progress}}})
		l.change(func() {
			l.progress[id] = api.Progress{Epoch: 60, Epochs: 100, Fraction: 0.6, Left: &left}
			l.series[token] = []api.MetricSeries{curve("val_acc", 60, 0.1, accuracy)}
		})
	}
	single("minji", "resnet50 finetune", spec.Request{Device: "gpu-2:0", Priority: "high"})
	single("sua", "sua's rerun", spec.Request{Device: "gpu-3:0", Priority: "low"})
	l.change(func() { l.EntryTime = time.Time{} })
	return l
}

// speak switches the web UI to a language.
func (x *tab) speak(language string) {
	x.t.Helper()
	x.dress(look{language, "light", 1280})
}

// back presses the browser's back button.
func (x *tab) back() {
	x.t.Helper()
	eval[bool](x, `history.back(), true`)
}

// The home page summarizes the night: which experiments finished and how, why one failed, which was
// best, which are still running, and whether GPUs are free.
func TestMorningLook(t *testing.T) {
	for _, c := range []struct{ language, counts, best, left, next, free, read, none string }{
		{"en", "4 completed · 2 failed", "best val_acc", "1h 20m left", "about", "Free 1 RTX A6000", "Mark as read", "None of your runs have finished"},
		{"ko", "완료 4 · 실패 2", "최적 val_acc", "1시간 20분 남음", "쯤", "비어 있음 1 RTX A6000", "읽음으로 표시", "끝난 실험이 없습니다"},
	} {
		for _, hands := range []string{"mouse", "keyboard"} {
			t.Run(c.language+" by "+hands, func(t *testing.T) {
				mouse := hands == "mouse"
				x := night(t).openAs("minji", fsm.Member, "/help")
				x.speak(c.language)
				if mouse {
					x.click(".rail a[href='/home']")
				} else {
					x.press("g", "m")
				}
				x.read("minji", ".rail .you")
				x.read("CUDA out of memory", ".news li:first-child")
				x.read(c.best+" 0.942", ".news")
				x.read(c.counts+" · "+c.best+" 0.913", ".news")
				x.read("loss is NaN", ".news")
				// The sweep is one line, and sua's run is omitted.
				x.until(`document.querySelectorAll(".news li").length === 3`)
				x.read(c.left, ".running")
				x.until(`document.querySelectorAll(".running li .spark").length === 2`)
				x.read(c.next, ".next .when")
				x.read("1/8", ".totals")
				x.read(c.free, ".holders")
				x.read("jun 1", ".holders")

				if mouse {
					x.click(".news a.bad", "CUDA")
					x.read("CUDA out of memory", ".log .chosen")
				} else {
					x.press("j", "Enter")
					x.until(fmt.Sprintf(`location.pathname === "/runs/%d" && !document.querySelector(".home")`, nightFailed))
				}
				x.back()
				x.until(fmt.Sprintf(`document.activeElement.matches(".news a[href='/runs/%d']")`, nightFailed))
				if mouse {
					x.click(".news a", "0.913")
				} else {
					x.press("j", "j", "Tab", "Tab", "Enter")
				}
				x.until(fmt.Sprintf(`location.pathname === "/runs/%d"`, nightBest))

				x.goTo("/home") // a reload loses nothing
				x.read("CUDA out of memory", ".news")
				if mouse {
					x.click(".news button", c.read)
				} else {
					x.tabTo(c.read)
					x.press("Enter")
				}
				x.read(c.none, ".news")
				x.press("Ctrl+z")
				x.read("CUDA out of memory", ".news")
			})
		}
	}
}

func TestHomeIsLiveAndRemembers(t *testing.T) {
	l := night(t)
	x := l.open("/home")
	x.read("CUDA out of memory", ".news")
	x.until(`document.querySelectorAll(".running li .spark").length === 2`)
	x.accessible()
	x.pictures("home")

	t.Run("what ends moves to the news", func(t *testing.T) {
		l.finish(nightLong, fsm.ClassCompleted, 0, "")
		x.read("resnet50 long schedule", ".news")
		x.until(`!document.querySelector(".running").innerText.includes("long schedule")`)
	})
	t.Run("a GPU that is kept is not free", func(t *testing.T) {
		x.read("RTX A6000", ".holders")
		l.apply("minji", &fsm.Reserve{Nodes: []string{l.state.View().FindNode("gpu-3").ID}, For: "tom", From: time.Now().Add(-time.Second), To: time.Now().Add(time.Hour)})
		x.read("reserved for tom", ".holders")
		x.until(`!document.querySelector(".holders").innerText.includes("RTX A6000")`)
	})
	t.Run("a glance is no look; ten seconds are one, and after a pause the news begin there", func(t *testing.T) {
		anHourLater := func() {
			x.goTo("/help")
			eval[bool](x, `((l) => (l.last.at -= 3600e3, localStorage.setItem("looked minji", JSON.stringify(l)), true))(JSON.parse(localStorage.getItem("looked minji")))`)
		}
		eval[bool](x, `localStorage.removeItem("looked minji"), true`)
		x.goTo("/home")
		x.see(".news")
		anHourLater()
		// The page's curves also use ten-second timers, and either timer may be set first.
		eval[bool](x, `window.tenSeconds = [], ((real) => (window.setTimeout = (f, ms) => (ms === 10000 ? (tenSeconds.push(f), 0) : real(f, ms))))(setTimeout), true`)
		x.press("g", "m")
		x.read("CUDA out of memory", ".news")
		x.until(`(tenSeconds.splice(0).forEach((f) => f()), JSON.parse(localStorage.getItem("looked minji")).last.at > Date.now() - 60e3)`)
		x.goTo("/home")
		x.read("CUDA out of memory", ".news")
		anHourLater()
		l.finish(nightSweep, fsm.ClassUserError, 1, "KeyError: 'label'")
		x.goTo("/home")
		x.read("KeyError", ".news")
		x.until(`document.querySelectorAll(".news li").length === 1`)
	})
	t.Run("somebody else at this browser has their own news", func(t *testing.T) {
		x.become("sua", fsm.Member)
		x.goTo("/home")
		x.read("sua's ablation", ".news")
	})
}

func TestHomeNotifies(t *testing.T) {
	l := night(t)
	x := l.open("/home")
	eval[bool](x, `(window.Notification = class {
		static requestPermission() { return Promise.resolve(window.answer) }
		constructor(title, more) { (window.told ??= []).push(title + "|" + more.body) }
	}, window.answer = "denied", true)`)
	x.see(".running li")
	x.click(".notify")
	x.read("Notifications are blocked", ".toasts")
	eval[bool](x, `window.answer = "granted", true`)
	x.click(".notify")
	x.see(".notify[aria-pressed='true']")

	// A sweep reports its first failure and its end, and nothing in between.
	for failures := 2; len(l.running("vit-small")) > 0; l.plan() {
		for _, id := range l.running("vit-small") {
			if failures--; failures >= 0 {
				l.finish(id, fsm.ClassUserError, 1, "KeyError: 'label'")
			} else {
				l.finish(id, fsm.ClassCompleted, 0, "")
			}
		}
	}
	x.until(`window.told?.some((s) => s.includes("Sweep #12 vit seeds finished|10 completed · 2 failed · best val_acc"))`)
	if told := slices.Compact(eval[[]string](x, `told`)); len(told) != 2 || !strings.Contains(told[0], "Failed|KeyError") {
		t.Errorf("the browser told %q", told)
	}

	eval[bool](x, `Object.defineProperty(document, "hidden", { value: true, configurable: true }), true`)
	l.finish(nightLong, fsm.ClassCompleted, 0, "")
	x.until(`document.title === "(1) Home · cvlab"`)
	eval[bool](x, `delete document.hidden, document.dispatchEvent(new Event("visibilitychange"))`)
	x.until(`document.title === "Home · cvlab"`)
}
