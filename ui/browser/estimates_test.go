//go:build full

package browser

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// timeOfDay matches a time without seconds.
const timeOfDay = `(tomorrow )?\d\d:\d\d(?!:)`

// progressing makes a running experiment report its progress, at a pace that leaves it this much
// time.
func (l *lab) progressing(id uint64, left time.Duration) {
	l.change(func() { l.progress[id] = api.Progress{Epoch: 5, Epochs: 10, Fraction: 0.5, Left: new(left.Seconds())} })
}

func TestExpectedTimes(t *testing.T) {
	l := labSince(t, time.Now().Add(-time.Hour), machine("gpu-1", "RTX 4090", 4, 24*gib))
	first := l.submit("ana", "cvlab: {command: python a.py}", spec.Request{Name: "first"})[0]
	second := l.submit("bob", "cvlab: {command: python b.py, gpus: 2}", spec.Request{Name: "second"})[0]
	l.plan()
	l.change(func() { l.EntryTime = time.Time{} })
	l.progressing(first, 20*time.Minute)
	l.progressing(second, 50*time.Minute)

	x := l.open("/")
	x.match(`^1 GPU now, 2 at `+timeOfDay+`, 4 at `+timeOfDay, ".gpu-sum .next")
	x.match(`(19|20)m left`, ".gpu[data-gpu='gpu-1:0']")
	x.pictures("availability")

	x.walk("/execute")
	x.click(".cm-content")
	x.paste("cvlab: {command: python c.py, gpus: 4}")
	x.match(`^Expected start: about `+timeOfDay+` \(`+timeOfDay+`–`+timeOfDay+`\)$`, "#execute-start")
	x.choose(".options [name=resumable]", "yes")
	x.read("resumable: true", ".cm-content")
	x.pictures("execute-start")
	x.until(`document.querySelector(".submit .main").ariaDisabled === "false"`)
	x.click(".submit .main")
	x.read("#3 queued", ".toasts")
	if v := l.state.View(); v.Resumable(v.Experiment(3)) != fsm.ResumableDeclared {
		t.Errorf("the submitted run is %s", v.Resumable(v.Experiment(3)))
	}

	// The browser's clock runs past the estimates, and the node sends no newer ones.
	x.walk("/queue")
	x.match(`starts about `+timeOfDay, ".table tbody")
	eval[bool](x, `window.ahead = 0, ((real) => (Date.now = () => real() + ahead * 60e3))(Date.now), true`)
	eval[int](x, `ahead = 51`)
	x.match(`second .*<1m left`, ".table tbody")
	x.match(`first .*time left unknown`, ".table tbody")
	x.read("starts any moment", ".table tbody")
	eval[int](x, `ahead = 600`)
	x.read("start time unknown", ".table tbody")
}

func TestOverrunAndUnknownEnds(t *testing.T) {
	began := time.Now().Add(-3 * time.Hour)
	l := labSince(t, began)
	late := l.submit("ana", "cvlab: {command: python a.py}", spec.Request{Name: "late"})[0]
	l.submit("bob", "cvlab: {command: python b.py}", spec.Request{Name: "opaque"})
	l.plan()
	// At this pace it would have finished after 20 minutes.
	a := l.attempt(late)
	l.change(func() { l.EntryTime = began.Add(10 * time.Minute) })
	l.apply(a.Node, &fsm.Measure{Node: a.Node, Runs: []fsm.Measured{{Token: a.Token, Results: fsm.Results{Epoch: 5, Epochs: 10, Fraction: 0.5}}}})
	l.change(func() { l.EntryTime = time.Time{} })
	l.submit("kim", "cvlab: {command: python c.py}", spec.Request{Name: "next"})

	x := l.open("/")
	x.read("overrun", ".gpu[data-gpu='gpu-1:0']")
	x.read("time left unknown", ".gpu[data-gpu='gpu-1:1']")
	x.read("Next free GPU: unknown", ".gpu-sum")
	x.walk("/runs/1")
	x.read("overrun", ".about")
	x.read("is taking far longer than expected", "#run-waiting")
	x.pictures("overrun")
	x.walk("/runs/3")
	x.read("start time unknown", "#run-reason")
	x.match(`run 1 is taking far longer than expected`, "#run-waiting")
	x.walk("/timeline")
	x.read("overrun", `.lanes a[href="/runs/1"]`)
}

// A machine goes offline with a run on it, and the run is requeued later.
func TestOfflineMachineLeavesNoStaleFigures(t *testing.T) {
	l := labSince(t, time.Now().Add(-time.Hour), machine("gpu-1", "RTX 4090", 1, 24*gib), machine("gpu-2", "RTX 4090", 2, 24*gib))
	id := l.submit("minji", "cvlab: {command: python a.py}", spec.Request{Device: "gpu-2"})[0]
	l.plan()
	l.change(func() { l.EntryTime = time.Time{} })
	l.progressing(id, 90*time.Minute)
	x := l.open("/home")
	x.match(`1h \d\dm left`, ".running")

	node := l.attempt(id).Node
	l.change(func() {
		d := l.devices[node]
		d.State = "lost"
		d.LastHeard = new(60.0)
		l.devices[node] = d
		l.Offline[node] = true
	})
	x.read("gpu-2 offline", ".pill[data-health=degraded]")
	x.read("time left unknown", ".running")
	x.read("Offline or disabled 2", ".holders")
	x.pictures("offline-home")
	x.walk("/")
	x.read("Offline or disabled 2", ".gpu-sum")
	x.read("time left unknown", ".machine.away")

	x.walk("/runs/1")
	x.read("Offline", ".about .badge")
	x.walk("/queue")
	x.read("Offline", ".table .badge")

	l.finish(id, fsm.ClassNodeLost, 0, "")
	x.read("gpu-2 went offline", ".table")
	x.pictures("requeued")
	x.walk("/runs/1")
	x.read("gpu-2 went offline", "#run-outage")
}

// Runs of minutes next to one of days keep their labels, and a distant reservation hides no name.
func TestShortRunsAndDistantReservations(t *testing.T) {
	l := newLab(t)
	l.submit("ana", "cvlab: {command: python a.py, time_limit: 10h}", spec.Request{Name: "wrn28-10 cutmix, long schedule"})
	l.submit("demo-multi-gpu", "cvlab: {command: python b.py, time_limit: 1h}", spec.Request{})
	l.plan()
	l.submit("bob", "seed: [1, 2, 3]\ncvlab: {command: python c.py, time_limit: 2m}", spec.Request{})
	l.apply("minji", &fsm.Reserve{Nodes: []string{l.attempt(1).Node}, For: "tom", From: time.Now().Add(11 * time.Hour), To: time.Now().Add(13 * time.Hour)})

	x := l.open("/timeline?minutes=1440")
	x.read("#3 +2", ".lanes a.short")
	x.until(`[...document.querySelectorAll(".lanes a.slot")].every((e) => e.offsetWidth >= 48) && document.querySelector(".lanes a.short[href='/runs/3']").title.includes("#5 bob")`)
	x.accessible()
	x.pictures("timeline-short")
	x.walk("/")
	x.read("wrn28-10 cutmix, long schedule", ".gpu")
	x.until(`!document.querySelector(".gpu .kept") && [...document.querySelectorAll(".gpu .what a, .gpu .person")].every((e) => e.scrollWidth <= e.clientWidth)`)
}

// Experiments for different machines share one queue, so every page counts their positions alike.
func TestOnePositionEverywhere(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib), machine("gpu-2", "RTX 4090", 1, 24*gib))
	l.apply("minji", &fsm.SetScheduling{Order: fsm.OrderSubmitted})
	submit := func(user, device string) uint64 {
		return l.submit(user, "cvlab: {command: python a.py, time_limit: 1h}", spec.Request{Device: device})[0]
	}
	submit("ana", "gpu-1")
	submit("ana", "gpu-2")
	l.plan()
	ahead := submit("bob", "gpu-1")
	submit("bob", "gpu-1")
	submit("minji", "gpu-2:0")

	x := l.open("/queue")
	x.match(`^\s*3 #5 `, ".table tbody tr:has(a[href='/runs/5'])")
	x.walk("/runs/5")
	x.read("3rd in line", "#run-reason")
	x.goTo("/home")
	x.read("3rd in line", ".next")
	l.apply("bob", &fsm.Cancel{Experiments: []uint64{ahead}})
	x.read("2nd in line", ".next")
	x.click(".next .below button")
	x.read("2nd in line", "dialog")
}
