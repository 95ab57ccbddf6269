//go:build full

package browser

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// sweepOf300 returns a lab with a grid sweep whose best learning rate is 0.003 and whose small
// batches diverge at 0.03. No goal is set. The newest hundred experiments use only the two highest
// rates; eight of them are running and ten are pending.
func sweepOf300(t *testing.T) *lab {
	began := time.Now().Add(-7 * time.Hour)
	l := labSince(t, began, machine("gpu-1", "NVIDIA GeForce RTX 4090", 8, 24*gib))
	l.submit("minji", "project: cifar\nrun_name: resnet_{{lr}}_{{seed}}\nlr: [0.0003, 0.001, 0.003, 0.01, 0.03]\nbatch: [16, 32, 64, 128, 256]\nwd: [0, 0.0001, 0.001, 0.01]\nseed: [1, 2, 3]\n"+
		"cvlab: {command: python train.py}\n", spec.Request{})
	random := rand.New(rand.NewPCG(3, 3))
	for ended := 0; ended < 282; {
		tokens := l.plan()
		l.change(func() { l.EntryTime = l.EntryTime.Add(11 * time.Minute) })
		for _, token := range tokens {
			v := l.state.View()
			e := v.Experiment(v.Attempt(token).Experiment)
			lr, _ := strconv.ParseFloat(string(v.Spec(e).Params(e.Ordinal)[0].Value), 64)
			batch := float64(e.Ordinal / 12 % 5)
			top := 0.95 - 0.07*math.Pow(math.Log10(lr/0.003), 2) - 0.006*batch + 0.004*random.NormFloat64()
			l.measure(token, 30, began, []string{"train_loss", "val_loss", "val_acc"}, func(column, step int) float64 {
				accuracy := top*(1-0.8*math.Exp(-float64(step)*(0.14+0.03*math.Log10(lr/0.0003)))) + 0.002*random.NormFloat64()
				return []float64{2 * (1 - accuracy), 2.3*(1-accuracy) + 0.05, accuracy}[column]
			})
			results := l.results(token)
			if lr == 0.03 && batch == 0 {
				for i, m := range results.Metrics {
					nan := fsm.Real(math.NaN())
					results.Metrics[i] = fsm.Metric{Name: m.Name, Last: nan, Min: nan, Max: nan, Diverged: new(30.0)}
				}
			}
			l.apply("machinery", &fsm.Measure{Node: v.Attempt(token).Node, Runs: []fsm.Measured{{Token: token, Results: *results}}})
			if ended < 282 {
				l.finish(e.ID, fsm.ClassCompleted, 0, "")
				ended++
			}
		}
	}
	l.plan()
	l.change(func() { l.EntryTime = time.Time{} })
	for _, id := range l.running("cifar") { // without a pace of their own, they would have overrun
		l.progressing(id, 5*time.Minute)
	}
	return l
}

// drawn waits until the first chart has the given number of lines.
func (x *tab) drawn(lines int) {
	x.t.Helper()
	x.until(fmt.Sprintf(`document.querySelector(".plot .u-over")?.dataset.lines === "%d"`, lines))
}

const firstRow = `document.querySelector(".table tbody tr:not(.gap)")`

// wantRefinement waits for the editor and checks that it contains the best run with rates around
// 0.003.
func (x *tab) wantRefinement(l *lab) {
	x.t.Helper()
	x.until(`location.pathname === "/execute"`)
	x.read("0.0017", ".cm-content")
	x.until(`history.back(), true`)
	x.see(".nextsweep a")
	address, err := url.Parse(eval[string](x, `document.querySelector(".nextsweep a").href`))
	if err != nil {
		x.t.Fatal(err)
	}
	id, _ := strconv.ParseUint(address.Query().Get("from"), 10, 64)
	v := l.state.View()
	made, err := spec.Again(v.Spec(v.Experiment(id)), v.Experiment(id).Ordinal, spec.Request{Set: address.Query()["set"]})
	if err != nil || made.Count != 27 || !slices.ContainsFunc(made.Spec.Params(13), func(p fsm.Param) bool { return p.Key == "lr" && string(p.Value) == "0.003" }) {
		x.t.Errorf("%s makes %+v, %v", address, made, err)
	}
}

// unfoldAnalysis opens the analysis without moving the keyboard focus.
func (x *tab) unfoldAnalysis() {
	x.t.Helper()
	x.until(`document.querySelector(".analysis:not([open]) > summary")?.click(), document.querySelector(".analysis")?.open`)
}

func TestFindTheBestLearningRate(t *testing.T) {
	l := sweepOf300(t)
	x := l.open("/projects")
	for _, c := range []struct{ language, left, next, matters, diverged, seeds, best100 string }{
		{"en", "left", "Next: refine around lr 0.003", "major", "12 diverged", "Mean over seeds", "Showing the top 100 of 300 by val_acc"},
		{"ko", "남음", "다음: lr 0.003 근처", "중요", "발산 12개", "시드 평균", "300개 중 상위 100개"},
	} {
		x.dress(look{c.language, "light", 1440})
		found := func() {
			t.Helper()
			x.unfoldAnalysis()
			x.read("lr 0.003", ".winner .chips")
			x.read(c.next, ".nextsweep")
			x.read(c.diverged, ".winner")
			x.until(`/^lr\s.*` + c.matters + `$/s.test(document.querySelector(".effects li").innerText.trim())`)
			x.until(firstRow + `.innerText.includes("★") && ` + firstRow + `.innerText.includes("resnet_0.003_")`)
			x.drawn(8)
			x.read("val_acc", ".chart h2")
		}
		// The browser computes the means in the table, and the node computes the one in the summary
		// panel.
		grouped := func() {
			t.Helper()
			x.unfoldAnalysis()
			x.until(firstRow + `.innerText.includes("±") && ` + firstRow + `.querySelector(".best b").innerText === document.querySelector(".winner .best").innerText`)
			x.until(`document.querySelector(".table table").ariaRowCount === "101"`)
		}

		// By mouse.
		x.goTo("/projects")
		x.read("282/300", ".table")
		x.picture("projects-" + c.language)
		x.click(".table a .statebar")
		x.read(c.left, ".sweepbar")
		found()
		x.picture("sweep-" + c.language)
		x.click(".table tbody tr:nth-child(2) input")
		x.click(".table tbody tr:nth-child(9) input")
		x.drawn(2)
		x.reload()
		x.drawn(2)
		x.click(".sieve button", c.seeds)
		grouped()
		x.drawn(8)
		x.picture("sweep-seeds-" + c.language)
		x.click(".nextsweep a")
		x.wantRefinement(l)

		// By keyboard.
		x.goTo("/projects")
		x.read("cifar", ".table")
		x.press("j", "Enter")
		found()
		x.press("j", "x", "j", "x", "j", "x")
		x.drawn(3)
		x.press("m")
		grouped()
		x.press("n")
		x.wantRefinement(l)
		x.goTo("/projects/cifar")
		found()
		x.press("v")
		x.read(c.best100)
		x.drawn(100)
		x.until(`/★.*\s0\.003\s/s.test(document.querySelector(".runs > table tbody tr").innerText)`)
		x.picture("compare-100-" + c.language)
	}
}

// timed opens a page and logs the time until it is ready. It also logs the CPU time of the page's
// thread, which stays meaningful on a busy machine.
func (x *tab) timed(path string, ready func()) {
	x.t.Helper()
	busy := x.processorTime()
	x.goTo(path)
	ready()
	x.t.Logf("ready after %.0f ms, of which /api/results took %.0f ms, with %s of the page's processor time", eval[float64](x, `performance.now()`),
		eval[float64](x, `performance.getEntriesByType("resource").find((r) => r.name.includes("/api/results")).duration`), busy())
}

// The first chart of a hundred runs takes one request, and the page sends no per-run requests.
func TestCompareTakesOneRequest(t *testing.T) {
	x := sweepOf300(t).open("/projects")
	x.timed("/compare?id="+strings.ReplaceAll(joined(100), " ", ""), func() { x.drawn(100) })
	asked := eval[[]string](x, `performance.getEntriesByType("resource").map((r) => r.name.replace(location.origin, "").replace(/id=[\d,]+&/, ""))
		.filter((name) => /^\/api\/(results|metrics|queue\/|differences|sweeps)/.test(name) && !/key=(train|val)_loss/.test(name))`)
	if len(asked) != 1 {
		t.Errorf("the table and the chart of val_acc took the requests %v", asked)
	}
}

func TestGoalAndActionsOfASweep(t *testing.T) {
	l := sweepOf300(t)
	x := l.open("/projects/cifar?sweep=1&sort=id")
	x.read("Goal: val_acc ↑ (inferred)", ".sieve")
	x.click(".table th button", "val_acc")
	x.until(firstRow + `.innerText.includes("★")`)
	x.accessible()
	for _, k := range []look{{"en", "dark", 1024}, {"ko", "light", 1024}, {"ko", "dark", 390}} {
		x.dress(k)
		x.settle()
		x.picture("sweep-" + k.String())
	}
	x.dress(looks()[0])

	x.goTo("/projects/cifar?sweep=1")
	x.click(".sieve button", "Goal")
	x.click(".menu button", "val_acc: lower is better")
	x.read("Goal: val_acc ↓", ".sieve")
	x.unfoldAnalysis()
	x.read("try lr below", ".nextsweep")
	x.click(".sieve button", "Goal")
	x.click(".menu button", "Infer")
	x.read("refine around lr 0.003", ".nextsweep")

	x.click(".sweepbar button")
	x.click(".menu button", "Cancel 10 pending")
	x.read("292/300", ".sweepbar")
	x.read("10 without a result", ".winner")
	x.click(".toast button")
	x.read("282/300", ".sweepbar")
}

func TestWorkspaceStandsStillOnAPhone(t *testing.T) {
	x := sweepOf300(t).open("/projects")
	x.size(390, 800)
	for path, last := range map[string]string{"/projects": ".statebar", "/projects/cifar?sweep=1": ".chart", "/compare?project=cifar": ".plot canvas"} {
		x.goTo(path)
		x.see(last)
		x.settle()
		if shift, moved := x.layoutShift(); shift > mostShift {
			t.Errorf("%s shifts by %.3f: %v", path, shift, moved)
		}
		if strings.Contains(path, "sweep") && !eval[bool](x, firstRow+`.getBoundingClientRect().bottom < innerHeight * 0.6`) {
			t.Error("the first run is not on the first screen")
		}
		x.picture("phone" + strings.NewReplacer("/", "-", "?", "-").Replace(path))
	}
}

// A search has values that never repeat, stopped trials, trials without values yet, and its own
// metric.
func TestWhatASearchHasFound(t *testing.T) {
	l := newLab(t)
	ids := l.submit("minji", "project: det\nlr: 0.5\ndropout: 0.1\ncvlab:\n  command: train\n  search:\n    trials: 44\n    seed: 1\n    metric: val_loss\n    stop: median\n"+
		"    ranges:\n      lr: {min: 0.00001, max: 0.1, log: true}\n      dropout: {min: 0.0, max: 0.5}\n", spec.Request{})
	gpu := l.state.View().Node(l.Leader).GPUs[0].UUID
	for i, id := range ids[:40] {
		lr := math.Pow(10, -5+4*math.Mod(0.618034*float64(i+1), 1))
		dropout := math.Mod(0.41421*float64(i+1), 1) / 2
		token := l.apply("planner", &fsm.Assign{Experiment: id, Node: l.Leader, GPUs: []string{gpu}, Point: fsm.Point{lr, dropout}}).Token
		l.apply("machinery", &fsm.Start{Token: token, Node: l.Leader, BootID: "boot"})
		floor := 0.2 + 0.1*math.Pow(math.Log10(lr/0.003), 2)
		steps := 20
		class := fsm.ClassCompleted
		if floor > 0.45 {
			steps = 5
			class = fsm.ClassCancelled
			l.apply("machinery", &fsm.ScoreTrial{Token: token, Node: l.Leader, Metric: "val_loss", Goal: fsm.Min, FirstCheck: 5, Checks: []fsm.Check{{Step: 5, Best: 1}}, Stop: message.Plain("behind")})
		}
		l.measure(token, steps, time.Now(), []string{"val_loss", "val_acc"}, func(column, step int) float64 {
			return []float64{floor + math.Exp(-float64(step)/3), dropout}[column]
		})
		l.apply("machinery", &fsm.Finish{Token: token, Node: l.Leader, Class: class, Results: l.results(token)})
	}
	x := l.open("/projects/det?sweep=1")
	x.read("Goal: val_loss ↓", ".sieve")
	x.unfoldAnalysis()
	x.read("stopped early · 4 unfinished", ".winner")
	x.until(`/^Next: refine around lr 0\.00[23]\d*$/.test(document.querySelector(".nextsweep b").innerText)`)
	x.see(".sweepbar .search-status")
	x.drawn(8)
	x.picture("search")
	x.goTo("/projects/det?sweep=1&sort=-id&curves=no")
	x.read("Stopped early", ".table")
	// A pending trial has no values, not even the config's.
	x.until(`!/0\.5\b/.test(` + firstRow + `.innerText)`)
	x.picture("search-table")
	x.unfoldAnalysis()
	x.click(".nextsweep a")
	x.until(`(text => text?.includes("lr: [") && !text.includes("search:"))(document.querySelector(".cm-content")?.innerText)`)
}

// A run's charts start with its goal, combine training and validation, and collapse per-class
// metrics.
func TestOrderOfCharts(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "project: seg\ncvlab: {command: train}\n", spec.Request{})
	token := l.plan()[0]
	names := []string{"lr", "grad_norm", "train/loss", "train/miou", "val/loss", "val/miou"}
	for _, class := range []string{"bike", "bird", "boat", "bus", "car"} {
		names = append(names, "per_class/iou_"+class)
	}
	l.measure(token, 20, time.Now(), names, func(column, step int) float64 { return float64(column + step) })
	l.apply("machinery", &fsm.Measure{Node: l.Leader, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
	x := l.open("/compare?id=1")
	x.until(`[...document.querySelectorAll(".chart h2")].map((h) => h.title).join() === "val/miou · train/miou,val/loss · train/loss,grad_norm,lr"`)
	x.drawn(2)
	x.click(".family summary", "per_class")
	x.until(`document.querySelectorAll(".family .chart").length === 5`)
	x.picture("charts-order")
}

func TestProjectOf5000(t *testing.T) {
	if os.Getenv("CVLAB_TEST") != "all" {
		t.Skip("it is for measuring; CVLAB_TEST=all runs it")
	}
	l := newLab(t)
	ids := l.submit("minji", "project: big\nlr: [0.0003, 0.001, 0.003, 0.01, 0.03]\ndepth: ["+joined(10)+"]\nwidth: ["+joined(10)+"]\nseed: ["+joined(10)+"]\ncvlab: {command: train}\n", spec.Request{})
	gpu := l.state.View().Node(l.Leader).GPUs[0].UUID
	for i, id := range ids {
		token := l.apply("planner", &fsm.Assign{Experiment: id, Node: l.Leader, GPUs: []string{gpu}}).Token
		l.apply("machinery", &fsm.Start{Token: token, Node: l.Leader, BootID: "boot"})
		v := fsm.Real(0.9 - 0.05*math.Abs(float64(i/1000-2)) + math.Sin(float64(i))/100)
		results := &fsm.Results{}
		for _, name := range []string{"val_acc", "val_loss", "train_acc", "train_loss", "lr"} {
			results.Metrics = append(results.Metrics, fsm.Metric{Name: name, Last: v, Min: v / 2, Max: v})
		}
		l.apply("machinery", &fsm.Finish{Token: token, Node: l.Leader, Class: fsm.ClassCompleted, ExitCode: new(0), Results: results})
	}
	x := l.open("/projects")
	x.timed("/projects/big", func() { x.until(`document.querySelector(".table table")?.ariaRowCount === "5001"`) })
	x.read("lr 0.003", ".analysis:not([open]) > summary")
}
