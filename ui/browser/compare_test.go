//go:build full

package browser

import (
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// paint is a script that counts the pixels of each line's colour on the first chart, by the line's place among the colours.
const paint = `(() => {
	const canvas = document.querySelector(".plot canvas");
	const probe = document.body.appendChild(document.createElement("i"));
	const copy = new OffscreenCanvas(canvas.width, canvas.height).getContext("2d", { willReadFrequently: true });
	copy.drawImage(canvas, 0, 0);
	const data = copy.getImageData(0, 0, canvas.width, canvas.height).data;
	const counts = [];
	for (let c = 0; c < 8; c++) {
		probe.style.color = "var(--line-" + c + ")";
		const [r, g, b] = getComputedStyle(probe).color.match(/\d+/g).map(Number);
		let n = 0;
		for (let i = 0; i < data.length; i += 4) if (data[i] === r && data[i + 1] === g && data[i + 2] === b && data[i + 3] === 255) n++;
		counts.push(n);
	}
	probe.remove();
	return counts;
})()`

// hover moves the pointer over an element, to a part of its width and height.
func (x *tab) hover(selector string, across, down float64) {
	x.t.Helper()
	x.see(selector)
	at := eval[[]float64](x, fmt.Sprintf(`(() => { const e = document.querySelector(%s); e.scrollIntoView({ block: "nearest" }); const r = e.getBoundingClientRect(); return [r.x + r.width * %v, r.y + r.height * %v] })()`, quoted(selector), across, down))
	x.mouse(input.DispatchMouseEventTypeMouseMoved, at[0], at[1])
}

func (x *tab) mouse(what input.DispatchMouseEventType, left, top float64) {
	x.t.Helper()
	x.do(func(ctx context.Context) error {
		p := input.DispatchMouseEventParams{Type: what, X: left, Y: top, Button: input.MouseButtonNone}
		if what != input.DispatchMouseEventTypeMouseMoved {
			p.Button, p.ClickCount = input.MouseButtonLeft, 1
		}
		_, err := chromedp.Call(ctx, input.DispatchMouseEvent, p)
		return err
	})
}

func TestCompareTwelveRuns(t *testing.T) {
	l := study(t)
	x := l.open("/compare?id=13,14,17,18,21,22,25,26,29,30,31,32")
	x.read("Compare 12 runs", "h1")
	x.until(`document.querySelectorAll(".runs > table tbody tr").length === 12`)
	// Only what differs is a column; what is the same is folded away.
	x.until(`[...document.querySelectorAll(".runs > table th")].map((e) => e.innerText.trim()).join("|").includes("val_acc (max)|lr|wd|seed|")`)
	if head := eval[string](x, `document.querySelector(".runs thead").innerText`); strings.Contains(head, "image") || strings.Contains(head, "epochs") || strings.Contains(head, "command") {
		t.Errorf("columns %q: what all have alike tells nothing", head)
	}
	x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "12"`)
	x.until(`document.querySelectorAll(".runs .swatch").length === 12 && !document.querySelector(".legend.names")`)

	// At first, the y axis hides nothing. The choice to fit the best runs is in the URL.
	const low = `Number(document.querySelector(".plot .u-over").dataset.low)`
	x.until(low + ` < 0.2`)
	x.click(".viewbar button", "Fit best")
	x.until(low + ` > 0.6 && location.search.includes("y=best")`)
	x.pictures("compare")
	x.click(".chart .unfocus")
	x.until(low + ` < 0.2 && !location.search.includes("y=best")`)
	x.until(paint + `.every((n) => n > 30)`) // eight colours, each seen

	// A row under the pointer leaves only its own line in full colour, and a line under the pointer marks its row.
	x.hover(`tr[data-run="26"] td`, 0.5, 0.5)
	x.until(`document.querySelector("tr.lit").dataset.run === "26"`)
	x.until(paint + `.every((n, i) => i === 7 ? n > 30 : n === 0)`)
	x.hover(".plot .u-over", 0.6, 0.14)
	x.until(`/^Step [\d,]+\n.*#\d+ vit_[\d.]+_/s.test(document.querySelector(".tip")?.innerText)`)
	x.until(`document.querySelector(".tip .lit span").innerText.startsWith("#" + document.querySelector("tr.lit").dataset.run + " ")`)
	x.until(`[...document.querySelectorAll(".plot .u-cursor-x")].length >= 2`)

	// In full screen, the chart fills the window, names all its lines, and colors them by a hyperparameter.
	x.click(".chart .expand")
	x.until(`document.querySelector("dialog .u-over").clientWidth > innerWidth - 150 && document.querySelectorAll("dialog .legend.names li").length === 12`)
	x.read("#13 vit_0.001_0 seed=1", ".legend.names li")
	x.choose("dialog [name=color]", "lr")
	x.read("0.0001 0.0003 0.001", "dialog .coloring .legend")
	x.until(`new Set([...document.querySelectorAll("dialog .legend.names line")].map((e) => e.style.stroke)).size === 3`)
	x.pictures("compare-full")
	eval[bool](x, axe+"; true")
	x.examine(looks()[0])
	x.press("Escape")
	x.until(`!document.querySelector("dialog") && ` + paint + `.every((n, i) => i < 3 ? n > 30 : n === 0)`)

	// Epochs are whole numbers even where there is room for more marks.
	x.goTo("/compare?id=13,14&x=epoch&zoom=1_4")
	x.until(`document.querySelector(".plot .canvas").dataset.marks === "1 2 3 4"`)
	x.choose(".viewbar select", "step")

	// Means of groups say of how many runs they are.
	x.goTo("/compare?id=13,14,17,18,21,22,25,26,29,30,31,32&group=lr")
	x.read("lr 0.0003 n = 4", ".legend li")
	x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "3"`)
	x.picture("compare-twelve")
	x.goTo("/compare?id=13,21,29&group=lr")
	x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "3"`)
	for _, theme := range []string{"light", "dark"} {
		x.dress(look{"en", theme, 1280})
		x.until(paint + `.slice(0, 3).every((n) => n > 100)`)
	}
}

func TestCompareCodeAndPackages(t *testing.T) {
	l := newLab(t)
	for i, version := range []string{"1.0", "2.0", "2.0"} {
		made, err := spec.Make(spec.Request{Config: fmt.Sprintf("project: augs\nlr: %d\nseed: %d\ncvlab: {command: python train.py}\n", 1+i/2, i)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		made.Spec.Code, made.Spec.Rerun = version, uint64(i)
		id := l.apply("minji", &fsm.Submit{Spec: made.Spec}).Experiments[0]
		token := l.plan()[0]
		l.change(func() {
			l.files[token] = map[string]written{runs.Packages: {data: "augs==" + version + "\nnumpy==2.1\n"}}
		})
		l.measure(token, 10, time.Now().Add(-time.Hour), []string{"val_acc"}, func(_, step int) float64 { return 0.09*float64(step) + 0.02*float64(i%2) })
		l.apply("machinery", &fsm.Measure{Node: l.Leader, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
		l.finish(id, fsm.ClassCompleted, 0, "")
	}
	x := l.open("/projects/augs?group=lr")
	x.unfoldAnalysis()
	x.read("different code and packages", ".winner")
	x.read("2 different code and packages", ".table tbody tr")
	x.read("combine runs with different code and packages", ".mixed")
	x.pictures("project-mixed")
	x.click(".mixed a")
	differences := func() {
		t.Helper()
		x.read("augs 1.0 2.0", "[data-part=packages] tbody tr")
		x.read("-scale = 1.0", "[data-part=code] .removed")
		x.read("+scale = 2.0", "[data-part=code] .added")
	}
	differences()
	x.pictures("compare-code")
	x.goTo("/compare?id=1,2,3&group=lr")
	x.read("Compare #1 and #2", ".mixed")
	x.read("#1 #2, #3", "[data-part=packages] thead")

	// A rerun is compared with its original, and another run shows what it used.
	x.goTo("/runs/2?tab=config")
	differences()
	x.pictures("config-code")
	x.accessible()
	x.goTo("/runs/1?tab=config")
	x.read("4f2c81d (main)", "[data-part=code]")
	x.read("numpy", "[data-part=packages]")
	x.pictures("config-used")
}

func TestChartSettingsSurvive(t *testing.T) {
	l := study(t)
	x := l.open("/compare?id=31,32")
	x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "2"`)
	x.click("button", "Log Y")
	x.steps(chromedp.Focus(`input[type="range"]`))
	for range 30 {
		x.press("ArrowUp")
	}
	x.until(`/smooth=0\.5/.test(location.search) && document.querySelector(".plot .u-over").dataset.smooth === "true"`)
	box := eval[[]float64](x, `(() => { const r = document.querySelector(".plot .u-over").getBoundingClientRect(); return [r.x, r.y, r.width, r.height] })()`)
	x.mouse(input.DispatchMouseEventTypeMouseMoved, box[0]+box[2]/4, box[1]+40)
	x.mouse(input.DispatchMouseEventTypeMousePressed, box[0]+box[2]/4, box[1]+40)
	x.mouse(input.DispatchMouseEventTypeMouseMoved, box[0]+box[2]/2, box[1]+60)
	x.mouse(input.DispatchMouseEventTypeMouseReleased, box[0]+box[2]/2, box[1]+60)
	x.until(`location.search.includes("zoom=")`)
	same := `(() => { const o = document.querySelector(".plot .u-over").dataset; return o.from + " " + o.to })()`
	x.until(`document.querySelector(".plot .u-over").dataset.from > 100`)
	zoom := eval[string](x, same)

	x.reload()
	x.until(`document.querySelector(".plot .u-over")?.dataset.lines === "2"`)
	x.until(`document.querySelector('.flips [aria-pressed="true"]').innerText === "Log Y" && document.querySelector('input[type="range"]').value > 25`)
	if got := eval[string](x, same); got != zoom {
		t.Errorf("after a reload the chart shows %s, not %s", got, zoom)
	}
	// More of a run that goes on changes the lines and nothing else.
	token := l.state.View().Experiment(32).Token
	l.measure(token, 6000, time.Now().Add(-6*time.Hour), []string{"val_acc"}, func(_, step int) float64 { return 1 + math.Sin(float64(step)/50) })
	x.until(`[...document.querySelectorAll("output, .chart")].length && performance.getEntriesByType("resource").filter((r) => r.name.includes("key=val_acc")).length >= 2`)
	x.until(same + `=== ` + quoted(zoom))
	x.click("button", "Reset zoom")
	x.until(`document.querySelector(".plot .u-over").dataset.to === "6000"`)

	// What is seen can be taken along.
	eval[bool](x, `window.saved = [], window.make = URL.createObjectURL, URL.createObjectURL = (b) => (saved.push(b.type + (b.size > 3000 ? " full" : " empty")), make.call(URL, b)), true`)
	for _, kind := range []string{"PNG", "CSV"} {
		x.click(`.chart button[aria-haspopup="menu"]`)
		x.click(".menu button", kind)
	}
	x.until(`saved.sort().join() === "image/png full,text/csv full"`)

	// The keyboard moves the crosshair, and it says where it is.
	x.steps(chromedp.Focus(".plot .u-over"))
	x.press("Home", "ArrowUp")
	x.until(`/^Step \d.*: #31 .* \d/.test(document.activeElement.getAttribute("aria-valuetext"))`)
}

// The moving mean at a step is the same however much of the series is drawn.
func TestSmoothingDoesNotDependOnTheView(t *testing.T) {
	l := newLab(t)
	ids := l.submit("minji", "project: long\ncvlab: {command: train}\n", spec.Request{})
	l.measure(l.plan()[0], 100_000, time.Now(), []string{"loss"}, func(_, step int) float64 { return math.Sin(float64(step)/900) + float64(step*7919%100)/50 })
	x := l.open(fmt.Sprintf("/compare?id=%d", ids[0]))
	shared := eval[[]float64](x, `Promise.all(["points=300", "points=20000", "points=2000&from=40000&to=60000"].map((q) => fetch("/api/metrics?id=1&key=loss&smoothing=0.99&" + q).then((r) => r.json()))).then((all) => {
		const series = all.map((a) => a.runs[0].series[0]).map((s) => new Map(s.steps.map((step, i) => [step, s.smooth[i]])));
		let common = 0, worst = 0;
		for (const [step, v] of series[0]) for (const other of series.slice(1)) if (other.has(step)) { common++; worst = Math.max(worst, Math.abs(other.get(step) - v)); }
		return [common, worst];
	})`)
	if shared[0] < 50 || shared[1] > 1e-9 {
		t.Errorf("at %v common steps the mean differs by up to %v", shared[0], shared[1])
	}
}

func TestManyRunsAreCounted(t *testing.T) {
	l := newLab(t)
	ids := l.submit("minji", "project: wide\nseed: ["+joined(340)+"]\ncvlab: {command: train}\n", spec.Request{})
	x := l.open("/projects/wide")
	x.click("footer button", "Compare 100")
	x.read(fmt.Sprintf("Showing the latest 100 of %d", len(ids)))
}

func joined(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%d, ", i+1)
	}
	return strings.TrimSuffix(b.String(), ", ")
}

func TestProjects(t *testing.T) {
	l := study(t)
	x := l.open("/projects")
	x.read("0.91", "tr")
	x.click("a", "vit-small")
	x.read("best val_acc", ".sum")
	x.until(`document.querySelector(".table table")?.ariaRowCount === "25"`)
	x.pictures("project-all")

	// A search narrows the list, and everything chosen is in the address.
	x.click(`.sieve input[type="search"]`)
	x.write("lr=0.0003 val_acc>0.5")
	x.until(`document.querySelectorAll("tbody tr:not(.gap)").length === 8`)
	x.reload()
	x.until(`document.querySelectorAll("tbody tr:not(.gap)").length === 8`)

	// Marking a part of an axis leaves the other runs out of the table.
	x.goTo("/projects/vit-small?view=parallel")
	x.until(`document.querySelectorAll(".parallel .run").length === 24`)
	x.steps(chromedp.Focus(`[aria-label="lr, upper bound"]`))
	x.press("ArrowDown")
	x.until(`document.querySelectorAll(".parallel .run.out").length === 8`)
	x.read("Showing 16 of 24 runs")

	x.goTo("/projects/vit-small?group=lr")
	x.until(`document.querySelectorAll("tbody tr:not(.gap)").length === 3`)
	x.until(`document.querySelector("tbody tr:not(.gap)").innerText.trim().startsWith("0.0003") && document.querySelector("tbody").innerText.includes("±")`)
	x.pictures("groups")
}

// A project's name may be any text, and its forms change nothing unless they are edited.
func TestProjectWithASlash(t *testing.T) {
	const name = "연구/../50%2F a?b#c.v1"
	l := newLab(t)
	l.submit("minji", "project: "+quoted(name)+"\ncvlab: {command: train}\n", spec.Request{})
	l.submit("minji", "project: team/vision\ncvlab: {command: train}\n", spec.Request{})
	l.apply("minji", &fsm.SetProject{Name: name, Notes: new("첫 줄\nsecond line"), Tags: &[]string{"paper", "cvpr"}})
	x := l.open("/projects/team/vision") // as a user would type it
	x.read("team/vision", "h1")
	x.read("1 run", "footer")
	x.click(".rail a", "Projects")
	x.click("td a", "연구")
	x.read(name, "h1")
	x.reload()
	x.read("second line", ".remark")

	edit := func() {
		x.click(`.sieve button[aria-label="More"]`)
		x.click(".menu button", "Edit project")
	}
	edit()
	x.submitUntouched("pages/projects/menus.tsx", "dialog form")
	x.until(`!document.querySelector("dialog")`)
	edit()
	x.click("dialog textarea")
	x.write(" and more")
	x.click("dialog button.main")
	x.read("second line and more", ".remark")
}

// Names are text, whatever is in them.
func TestHostileNames(t *testing.T) {
	l := newLab(t)
	evil := `<img src=x onerror="window.broken=1"><script>window.broken=1</script>`
	ids := l.submit("minji", "project: "+quoted(evil)+"\nrun_name: "+quoted(evil)+"\n"+quoted(evil)+": [1, 2]\ncvlab: {command: train}\n", spec.Request{})
	tokens := l.plan()
	for _, token := range tokens {
		l.measure(token, 20, time.Now(), []string{strings.ReplaceAll(evil, `"`, "'"), "=cmd()"}, func(_, step int) float64 { return float64(step) })
		l.apply("machinery", &fsm.Measure{Node: l.Leader, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
	}
	x := l.open("/projects")
	x.read("<img src=x", "td")
	x.click("td a", "<img")
	x.read("<script>", "th")
	x.goTo(fmt.Sprintf("/compare?id=%d,%d", ids[0], ids[1]))
	x.read("<img src=x", ".chart h2")
	x.until(`document.querySelectorAll(".plot .u-over").length === 2`)
	if eval[bool](x, `"broken" in window`) {
		t.Error("a name was run")
	}
}

func TestFittedChartShowsAnEarlyBest(t *testing.T) {
	l := newLab(t)
	ids := l.submit("minji", "seed: [1, 2]\ncvlab: {command: python train.py}\n", spec.Request{})
	l.plan()
	overfitting := []float64{9, 2, 0.2, 0.5, 0.8, 1, 1.1, 1.2, 1.2, 1.3}
	for i, id := range ids {
		token := l.state.View().Experiment(id).Token
		l.measure(token, len(overfitting), time.Now().Add(-time.Hour), []string{"val_loss"},
			func(_, step int) float64 { return overfitting[step-1] + 0.1*float64(i) })
		l.apply("machinery", &fsm.Measure{Node: l.Leader, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
	}
	x := l.open(fmt.Sprintf("/compare?id=%d,%d&y=best", ids[0], ids[1]))
	x.see(".chart .unfocus")
	x.until(`Number(document.querySelector(".plot .u-over[data-lines='2']").dataset.low) < 0.2`)
}
