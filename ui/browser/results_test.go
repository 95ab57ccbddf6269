//go:build full

package browser

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// fourEndings returns a lab with four runs. By the test accuracy at the best step, run 1 is ahead
// of run 2; by its own best or last value, it is behind. Run 3 diverges, and run 4 fails.
func fourEndings(t *testing.T) *lab {
	l := newLab(t)
	ids := l.submit("minji", "project: paper\nwidth: [1, 2, 3, 4]\ncvlab: {command: train}\n", spec.Request{})
	gpu := l.state.View().Node(l.Leader).GPUs[0].UUID
	for i, rows := range [][][]float64{
		{{0.51, 0.91, 0.41}, {0.82, 0.32, 0.73}, {0.63, 0.53, 0.61}},
		{{0.52, 0.92, 0.79}, {0.81, 0.33, 0.71}, {0.64, 0.24, 0.66}},
		{{0.99, 0.93, 0.42}, {0.11, 0.94, 0.12}, {0.11, 0.95, 0.12}},
		{{0.75, 0.44, 0.43}},
	} {
		token := l.apply("planner", &fsm.Assign{Experiment: ids[i], Node: l.Leader, GPUs: []string{gpu}}).Token
		l.apply("machinery", &fsm.Start{Token: token, Node: l.Leader, BootID: "boot"})
		l.measure(token, len(rows), time.Now(), []string{"val_acc", "val_loss", "test_acc"}, func(column, step int) float64 { return rows[step-1][column] })
		finish := &fsm.Finish{Token: token, Node: l.Leader, Class: fsm.ClassCompleted, ExitCode: new(0), Results: l.results(token)}
		for j := range finish.Results.Metrics {
			if m := &finish.Results.Metrics[j]; i == 2 && m.Name == "val_loss" {
				m.Last = fsm.Real(math.NaN())
				m.Diverged = new(2.0)
			}
		}
		if i == 3 {
			finish.Class = fsm.ClassUserError
			finish.ExitCode = new(1)
		}
		l.apply("machinery", finish)
	}
	return l
}

// column waits until the table column with this heading has these cells.
func (x *tab) column(table, heading string, cells ...string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`(at => at >= 0 && [...document.querySelectorAll(%[1]q + " tbody tr:not(.gap)")].map((r) => r.children[at].innerText.trim()).join("|") === %[3]q)(
		[...document.querySelectorAll(%[1]q + " thead th")].findIndex((h) => h.innerText.trim() === %[2]q))`, table, heading, strings.Join(cells, "|")))
}

func (x *tab) chooseValues(choice string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`(s => !!s && (s.value = %q, s.dispatchEvent(new Event("change"))))(document.querySelector('select[aria-label="Values shown"]'))`, choice))
}

// download clicks a menu item and returns the lines of the file that it saves.
func (x *tab) download(menu, item string) []string {
	x.t.Helper()
	eval[bool](x, `window.saved = null, URL.createObjectURL = (b) => (b.text().then((text) => (saved = text)), "#"), HTMLAnchorElement.prototype.click = () => {}, true`)
	x.click(menu)
	x.click(".menu button", item)
	x.until(`saved !== null`)
	return strings.Split(strings.TrimSpace(eval[string](x, `saved`)), "\r\n")
}

func TestTablesShowTheResultRow(t *testing.T) {
	x := fourEndings(t).open("/projects/paper?curves=no")
	x.column(".table", "val_acc (max)", "★ 0.8200", "0.8100", "0.7500 (failed)", "(diverged)")
	x.column(".table", "test_acc (at best)", "0.7300", "0.7100", "0.4300", "")
	x.column(".table", "Best step", "2", "2", "1", "")
	x.picture("result-row")
	file := x.download(`.sieve button[aria-label="More"]`, "Export CSV")
	if !strings.HasSuffix(file[0], "val_acc (max),Best step,test_acc (at best),val_loss (at best)") || !strings.HasSuffix(file[1], ",0.82,2,0.73,0.32") || !strings.Contains(file[4], ",completed,diverged,") {
		t.Errorf("the export is\n%s", strings.Join(file, "\n"))
	}

	x.chooseValues("last")
	x.column(".table", "test_acc (last)", "0.6100", "0.6600", "0.4300", "0.1200")
	x.chooseValues("best")
	x.column(".table", "test_acc (max)", "0.7300", "0.7900", "0.4300", "0.4200")
	x.read("val_loss (min)", ".table")
	x.press("v")
	x.column(".runs > table", "test_acc (max)", "0.7300", "0.7900", "0.4300", "0.4200")
	x.chooseValues("result")
	x.column(".runs > table", "test_acc (at best)", "0.7300", "0.7100", "0.4300", "")
	x.read("0.7500 (failed)", ".runs")

	x.goTo("/projects/paper?curves=no&group=width")
	x.read("1 diverged", ".table")
	x.read("1 failed", ".table")

	// A saved view names a metric as an earlier release did.
	x.goTo("/projects/paper?curves=no&columns=" + url.QueryEscape("last:results/test_acc") + "&sort=-last:results/test_acc")
	x.column(".table", "test_acc (last)", "0.6600", "0.6100", "0.4300", "0.1200")
	x.chooseValues("result")
	x.column(".table", "test_acc (at best)", "0.7100", "0.7300", "0.4300", "")

	// The direction of a chosen metric follows from its name.
	x.goTo("/projects/paper?curves=no")
	x.click(".sieve button", "Goal")
	x.click(".menu button", "val_loss")
	x.read("Goal: val_loss ↓", ".sieve")
	x.column(".table", "test_acc (at best)", "0.6600", "0.7300", "0.4300", "")
}

func TestRunShowsItsResultRow(t *testing.T) {
	x := fourEndings(t).open("/runs/2")
	x.read("step 2", ".about")
	x.read("test_acc 0.71", ".about")
	x.column(".results", "At best step", "0.81", "0.71", "0.33")
	x.column(".results", "Last", "0.64", "0.66", "0.24")
	x.read("Read from: metrics.csv", ".results")
	x.read("The goal val_acc is a guess", ".results")
	x.picture("run-result")
	x.chooseValues("last")
	x.read("test_acc 0.66", ".about")
	x.chooseValues("best")
	x.read("test_acc (max) 0.79", ".about")
	x.read("val_loss (min) 0.24", ".about")
	x.goTo("/runs/3")
	x.read("diverged", ".about")
	x.read("val_loss NaN", ".about")
}

func TestResultLeadsToItsLine(t *testing.T) {
	l := newLab(t)
	id := l.submit("minji", "project: gan\ncvlab: {command: train}\n", spec.Request{})[0]
	token := l.apply("planner", &fsm.Assign{Experiment: id, Node: l.Leader, GPUs: []string{l.state.View().Node(l.Leader).GPUs[0].UUID}}).Token
	l.apply("machinery", &fsm.Start{Token: token, Node: l.Leader, BootID: "boot"})
	const output = "starting\nepoch 1 d_loss=0.9\nepoch 2 d_loss=0.4 <b>\nepoch 3 d_loss=0.6\n"
	l.print(token, output)
	dir := t.TempDir()
	path := filepath.Join(dir, runs.Output)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(output), 0o600)); err != nil {
		t.Fatal(err)
	}
	l.measureDir(token, dir)
	l.apply("machinery", &fsm.Finish{Token: token, Node: l.Leader, Class: fsm.ClassCompleted, ExitCode: new(0), Results: l.results(token)})

	x := l.open("/projects/gan")
	x.read("The goal d_loss is a fallback", ".caveats")
	x.goTo("/runs/1")
	x.read("(training metric)", ".about")
	x.read("epoch 2 d_loss=0.4 <b>", ".results")
	x.accessible()
	x.picture("run-source")
	x.click(".results a", "line 3 of the log")
	x.read("d_loss=0.4", ".logline.chosen")
	x.goTo("/runs/1")
	x.read("Epoch", ".viewbar")
}

// The head of a running experiment follows its curves, although the stored summary is older.
func TestLiveValuesFollowTheChart(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "cvlab: {command: train}\n", spec.Request{})
	token := l.plan()[0]
	rising := func(column, step int) float64 { return float64(step) / float64(10+90*column) }
	l.measure(token, 3, time.Now(), []string{"val_acc", "test_acc"}, rising)
	l.apply("machinery", &fsm.Measure{Node: l.Leader, Runs: []fsm.Measured{{Token: token, Results: *l.results(token)}}})
	l.measure(token, 7, time.Now(), []string{"val_acc", "test_acc"}, rising)
	x := l.open("/runs/1")
	x.read("val_acc 0.7", ".about")
	x.column(".results", "At best step", "0.7", "0.07")
	x.column(".results", "Last", "0.7", "0.07")
}

func TestChartJoinsGapsAndExportsEveryValue(t *testing.T) {
	const steps = 45_000 // more than two responses hold
	l := newLab(t)
	l.submit("minji", "cvlab: {command: train}\nseed: [1, 2]\n", spec.Request{})
	tokens := l.plan()
	l.measure(tokens[0], steps, time.Now(), []string{"loss"}, func(_, step int) float64 { return float64(step) })
	sparse := curve("val_acc", 40, 0.1, 0.9)
	for i := range sparse.Values {
		if i%3 != 0 {
			sparse.Values[i] = api.Number(math.NaN())
		}
	}
	l.change(func() { l.series[tokens[1]] = []api.MetricSeries{sparse} })

	x := l.open("/runs/1")
	x.drawn(1)
	file := x.download(`.chart button[aria-haspopup="menu"]`, "CSV")
	if len(file) != steps+1 {
		t.Fatalf("the export has %d rows, want %d", len(file)-1, steps)
	}
	for i, row := range file[1:] {
		if cells := strings.Split(row, ","); cells[1] != strconv.Itoa(i+1) || cells[3] != cells[1] {
			t.Fatalf("row %d is %s", i+1, row)
		}
	}

	// The keyboard visits the drawn points, so the one before the last is three steps earlier.
	x.goTo("/runs/2")
	x.drawn(1)
	x.steps(chromedp.Focus(".u-over"))
	x.press("ArrowLeft")
	x.until(`document.querySelector(".u-over").ariaValueNow === "36" && !document.querySelector(".chart").innerText.includes("NaN")`)
}

// The y axis includes the worst run, even in a browser that has narrowed the range before.
func TestDefaultChartRangeHidesNoRun(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 6, 24*gib))
	l.submit("minji", "project: paper\nwidth: [1, 2, 3, 4, 5, 6]\ncvlab: {command: train}\n", spec.Request{})
	for i, token := range l.plan() {
		steps := 200
		level := 0.9
		if i == 0 {
			steps = 3
			level = 0.1
		}
		l.measure(token, steps, time.Now(), []string{"val_acc"}, func(_, step int) float64 { return level + float64(step)/1e4 })
		l.apply("machinery", &fsm.Finish{Token: token, Node: l.Leader, Class: fsm.ClassCompleted, ExitCode: new(0), Results: l.results(token)})
	}
	const low = `Number(document.querySelector(".u-over[data-lines='6']").dataset.low)`
	x := l.open("/projects/paper")
	x.until(low + ` <= 0.1`)
	for _, narrow := range []string{"Fit best", "Hide outliers"} {
		x.click(".viewbar button", narrow)
		x.until(low + ` > 0.5`)
		x.goTo("/projects/paper")
		x.until(low + ` <= 0.1`)
	}
	if eval[bool](x, `!!document.querySelector(".legend.names")`) {
		t.Error("a legend repeats the table")
	}
}
