package table

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/analysis"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
)

// logged holds a run's values by metric and step. NaN is a step without a value.
type logged map[string][]float64

// study is a list of runs and the Source of their data.
type study struct {
	runs     []*fsm.Experiment
	settings map[uint64][]fsm.Param
	values   map[uint64]logged
	setups   map[uint64]api.Setup
	offline  uint64 // a run whose files cannot be read
}

func summarize(name string, values []float64) fsm.Metric {
	values = slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	return fsm.Metric{Name: name, Last: fsm.Real(values[len(values)-1]), Min: fsm.Real(slices.Min(values)), Max: fsm.Real(slices.Max(values))}
}

// add adds a completed run. settings alternates keys and values.
func (s *study) add(values logged, settings ...any) *fsm.Experiment {
	if s.runs == nil {
		s.settings = map[uint64][]fsm.Param{}
		s.values = map[uint64]logged{}
	}
	e := &fsm.Experiment{ID: uint64(len(s.runs) + 1), Batch: 1, Project: "p", Status: fsm.Completed, Results: &fsm.Results{}}
	for name, list := range values {
		e.Results.Metrics = append(e.Results.Metrics, summarize(name, list))
	}
	slices.SortFunc(e.Results.Metrics, func(a, b fsm.Metric) int { return strings.Compare(a.Name, b.Name) })
	e.Results.Metrics = e.Results.Metrics[:min(len(values), fsm.MaxMetrics)]
	for pair := range slices.Chunk(settings, 2) {
		s.settings[e.ID] = append(s.settings[e.ID], fsm.Param{Key: fmt.Sprint(pair[0]), Value: []byte(strconv.Quote(fmt.Sprint(pair[1])))})
	}
	s.runs = append(s.runs, e)
	s.values[e.ID] = values
	return e
}

func (s *study) Settings(_ *present.Presenter, runs []*fsm.Experiment) (all [][]fsm.Param) {
	for _, e := range runs {
		all = append(all, s.settings[e.ID])
	}
	return all
}

func (s *study) Setups(_ context.Context, _ *present.Presenter, runs []*fsm.Experiment) (all []api.Setup) {
	for _, e := range runs {
		all = append(all, s.setups[e.ID])
	}
	return all
}

func (s *study) Rows(_ context.Context, _ fsm.View, runs []*fsm.Experiment, r *api.Ranking) map[*fsm.Experiment]*curves.ResultRow {
	rows := map[*fsm.Experiment]*curves.ResultRow{}
	for _, e := range runs {
		if e.ID == s.offline {
			continue
		}
		result := analysis.ResultOf(e, r)
		step := slices.Index(s.values[e.ID][result.Metric], result.Value)
		rows[e] = &curves.ResultRow{Values: map[string]float64{}}
		for name, list := range s.values[e.ID] {
			if len(list) == 1 && name == "test_acc" {
				rows[e].Values[name] = list[0]
				rows[e].Final = []string{name}
			} else if !math.IsNaN(list[step]) {
				rows[e].Values[name] = list[step]
			}
		}
	}
	return rows
}

func (s *study) Summaries(_ context.Context, _ *present.Presenter, runs []*fsm.Experiment) [][]api.MetricSeries {
	all := make([][]api.MetricSeries, len(runs))
	for i, e := range runs {
		for name, list := range s.values[e.ID] {
			m := summarize(name, list)
			all[i] = append(all[i], api.MetricSeries{Key: name, Last: api.Number(m.Last), Least: api.Number(m.Min), Most: api.Number(m.Max)})
		}
	}
	return all
}

func (s *study) build(t testing.TB, o api.TableOptions) (api.MeanTable, error) {
	return Build(t.Context(), s, present.New(fsm.New().View()), s.runs, &api.Ranking{Metric: "val_f1", Goal: "max"}, o)
}

// check compares the Markdown of a table, or the error, with the wanted parts.
func (s *study) check(t *testing.T, o api.TableOptions, wants ...string) {
	t.Helper()
	table, err := s.build(t, o)
	got := markdown(&table, message.English)
	if invalid, is := errors.AsType[*OptionError](err); is {
		got = invalid.Option + ": " + invalid.Error()
	}
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("%+v: no %q in\n%s", o, want, got)
		}
	}
}

// overfitting returns three seeds of two models. wide has the highest test score at some step, but
// deep is better where validation would stop it.
func overfitting() *study {
	s := &study{}
	for seed, d := range []float64{-0.01, 0, 0.01} {
		s.add(logged{"val_f1": {0.5, 0.9 + d, 0.6}, "test_f1": {0.4, 0.6 + d, 0.95}, "val_loss": {3, 2, 1.5}, "train_loss": {3, 2, 1}, "speed": {9, 8, 7}},
			"model.arch", "wide", "seed", seed, "out_dir", fmt.Sprint("w", seed), "lr", "1e-3")
		s.add(logged{"val_f1": {0.5, 0.6, 0.8 + d}, "test_f1": {0.4, 0.5, 0.7 + 2*d}, "val_loss": {3, 1, 2}, "train_loss": {3, 2, 1}, "speed": {3, 2, 1}},
			"model.arch", "deep", "seed", seed, "out_dir", fmt.Sprint("d", seed), "lr", "0.001")
	}
	return s
}

func TestDefaultTable(t *testing.T) {
	overfitting().check(t, api.TableOptions{}, `| model.arch | n | val_f1 ↑ | test_f1 ↑ | val_loss ↓ |
|:---|---:|---:|---:|---:|
| deep | 3 | 0.800 ± 0.010 | **0.700 ± 0.020** | **2.00 ± 0.00** |
| wide | 3 | **0.900 ± 0.010** | 0.600 ± 0.010 | **2.00 ± 0.00** |

Mean ± sample standard deviation of n runs, over seed. Values at the step with the highest val_f1.
`)
}

// PyTorch's quick start evaluates only on its test set.
func TestChoiceOnTestData(t *testing.T) {
	s := &study{}
	s.add(logged{"test_acc": {0.4, 0.5, 0.6}}, "seed", 1)
	if table, err := s.build(t, api.TableOptions{Goal: "test_acc"}); err != nil || len(table.Notes) > 0 {
		t.Errorf("the last values have the notes %q, %v", table.Notes, err)
	}
	s.add(logged{"test_acc": {0.4, 0.7, 0.6}}, "seed", 2)
	s.check(t, api.TableOptions{Goal: "test_acc"}, "chosen on test data")
}

func TestOptions(t *testing.T) {
	s := overfitting()
	test := []string{"test_f1"}
	s.check(t, api.TableOptions{Metrics: test, At: "last"}, "| wide | 3 | **0.950 ± 0.000** |", "Last value")
	s.check(t, api.TableOptions{Metrics: []string{"val_loss, speed"}, At: "each"}, "| min.val_loss ↓ | last.speed |", "| deep | 3 | **1.00 ± 0.00** | 1.00 ± 0.00 |", "different steps")
	s.check(t, api.TableOptions{Metrics: []string{"max.test_f1", "speed:max"}}, "| wide | 3 | **0.950 ± 0.000** | **8.00 ± 0.00** |")
	s.check(t, api.TableOptions{Metrics: test, Rank: "val_loss"}, "| deep | 3 | 0.500 ± 0.000 |", "lowest val_loss")
	s.check(t, api.TableOptions{Metrics: []string{"test/f1"}, Percent: true, Digits: new(1), Sort: "test_f1"}, "test_f1 (%) ↑", "| deep | 3 | **70.0 ± 2.0** |")
	s.check(t, api.TableOptions{Sort: "val_f1"}, "---:|\n| wide")
	s.check(t, api.TableOptions{By: []string{"ARCH,lr"}}, "| model.arch | lr | n |", "| deep | 0.001 | 3 |")
	s.check(t, api.TableOptions{By: []string{"seed"}}, "| 0 | 2 |", "Rows also average over model.arch")
	s.check(t, api.TableOptions{By: []string{"none"}}, "\n| 6 | 0.850 ± 0.055 |")
	s.check(t, api.TableOptions{By: []string{"project", "out-dir"}}, "| p | d0 | 1 | 0.790 |", "Every row has one run")

	s.check(t, api.TableOptions{By: []string{"wd"}}, "by: ", "model.arch, seed, out_dir, lr, name")
	s.check(t, api.TableOptions{Metrics: []string{"mAP"}}, "metric: ", "speed, test_f1, train_loss, val_f1, val_loss")
	s.check(t, api.TableOptions{Rank: "speed"}, "rank: ", "min or max")
	s.check(t, api.TableOptions{At: "first"}, "at: ", "best, last, each")
	s.check(t, api.TableOptions{Include: []string{"diverged"}}, "include: ")
	s.check(t, api.TableOptions{Sort: "speed"}, "sort: ", "val_f1, test_f1")
}

func TestNothingIsAveragedOrOmittedSilently(t *testing.T) {
	s := &study{offline: 3}
	add := func(f1, test float64) *fsm.Experiment {
		return s.add(logged{"val_f1": {f1, 0}, "test_f1": {test, 0.99}, "loss": {2, 1}}, "seed", len(s.runs))
	}
	add(0.5, 0.4)
	add(0.6, math.NaN())
	add(0.7, 0.9)
	add(1, 1).Status = fsm.Failed
	add(1, 1).Results.Metrics[0].Diverged = new(7.0)
	add(1, 1).Status = fsm.Running
	add(1, 1).Status = fsm.Cancelled
	add(1, 1).Results = nil
	s.check(t, api.TableOptions{},
		"| 3 (1 failed, 1 diverged, 1 cancelled, 1 unfinished, 1 without a result) | 0.600 ± 0.100 | 0.400 (n=1) |",
		"Not averaged (failed): #4.", "Not averaged (diverged): #5.", "Not averaged (unfinished): #6.",
		"test_f1 was not logged at the best step in #2;", "test_f1 is unknown for #3:")
	s.check(t, api.TableOptions{Include: []string{"failed"}}, "| 4 (incl. 1 failed, ", "| 0.700 ± 0.216 |", "Averaged although failed: #4.")
	s.add(logged{"val_f1": {0.5}}, "seed", 0)
	s.check(t, api.TableOptions{}, "same settings and seed, such as #1, #9;", "test_f1 was not logged in #9.")
	add(1, 1).Invalid = message.Plain("no kernel")
	s.check(t, api.TableOptions{Include: []string{"failed"}}, "| 5 (incl. 1 failed, ", "Not averaged (not valid on its GPU): #10.")
}

func TestMixedSetupsAreVisibleInEveryFormat(t *testing.T) {
	s := overfitting() // the odd IDs are one row, and the even IDs the other
	s.setups = map[uint64]api.Setup{
		1: {"code": "a", "data": "x"}, 3: {"code": "a", "data": "x"}, 5: {"code": "b", "data": "y"},
		2: {"code": "c", "packages": "p"}, 4: {"code": "c", "packages": "?q"}, 6: {"code": "c", "packages": "p"},
	}
	s.check(t, api.TableOptions{}, "| deep | 3 |", "different code and data, such as #1 and #5", "cvlab diff 1 5", "packages could not be compared, such as #2 and #4")
	table, err := s.build(t, api.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{markdown(&table, message.English), latex(&table, message.English), spreadsheet(&table, message.English)} {
		if strings.Count(text, "3 (different code and data)") != 1 {
			t.Errorf("exactly one row should be marked in\n%s", text)
		}
	}
	if table, _ = s.build(t, api.TableOptions{By: []string{"arch", "seed"}}); strings.Contains(markdown(&table, message.English), "cvlab diff") {
		t.Errorf("nothing is averaged, but the notes are %q", table.Notes)
	}
}

func TestFinalTestResult(t *testing.T) {
	s := &study{}
	s.add(logged{"val_f1": {0.1, 0.9, 0.5}, "test_acc": {0.8}})
	s.check(t, api.TableOptions{}, "| 1 | 0.900 | 0.800 |", "test_acc is the final value in #1:")
}

func TestNames(t *testing.T) {
	s := &study{}
	s.add(logged{"val_f1": {1}, "train/loss": {1}, "val/loss": {2}}, "seed", 1)
	s.add(logged{"val_f1": {1}, "train/loss": {3}, "eval_loss": {4}}, "seed", 2)
	s.check(t, api.TableOptions{Metrics: []string{"val/loss"}}, "| 2 | 3.00 ± 1.41 |")
	s.check(t, api.TableOptions{Metrics: []string{"loss"}}, "| n | train/loss ↓ | val/loss ↓ |")

	many := logged{"val_f1": {0.9, 0.1}, "zebra_iou": {0.3, 0.8}}
	for i := range fsm.MaxMetrics {
		many[fmt.Sprint("x", i)] = []float64{0, 0}
	}
	s = &study{}
	s.add(many)
	s.check(t, api.TableOptions{Metrics: []string{"zebra_iou", "last.zebra_iou"}}, "| 1 | 0.300 | 0.800 |")
}

func TestDigits(t *testing.T) {
	for want, values := range map[string][]float64{
		"**0.71234** 0.71231":       {0.71234, 0.71231},
		"**0.300** **0.300** 0.100": {0.3, math.Nextafter(0.3, 1), 0.1},
		"**76.13** 9.50":            {76.13, 9.5},
		"**0.9500** 0.0512":         {0.95, 0.0512},
		"**3.00e-05** 1.00e-06":     {3e-5, 1e-6},
		"**0.00** -12.50":           {0, -12.5},
		"**1.00e+300** -1.00e+300":  {1e300, -1e300},
		"**12346** 2000":            {12345.6, 2000},
	} {
		s := &study{}
		for i, v := range values {
			s.add(logged{"val_f1": {v}}, "k", i)
		}
		for i, text := range strings.Fields(want)[:len(values)] {
			s.check(t, api.TableOptions{}, fmt.Sprintf("| %d | 1 | %s |", i, text))
		}
	}
}

// awkward returns a table whose labels are special in some format.
func awkward(t *testing.T, labels ...string) *api.MeanTable {
	s := &study{}
	for i, label := range labels {
		for seed := range 2 {
			s.add(logged{"val_f1": {float64(i+seed) - 2}, "@top_1%_err": {1e-7 * float64(1+i+seed)}}, "=k_&", label, "seed", seed)
		}
	}
	s.runs[0].Status = fsm.Failed
	table, err := s.build(t, api.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return &table
}

func TestMarkdownEscapes(t *testing.T) {
	got := markdown(awkward(t, "a|b\n*c* <i> _d_ e_f [g](h) \\", "z"), message.English)
	if want := `| a\|b \*c\* \<i\> \_d\_ e_f \[g\](h) \\ |`; !strings.Contains(got, want) {
		t.Errorf("no %s in\n%s", want, got)
	}
}

func TestCSV(t *testing.T) {
	text, hasBOM := strings.CutPrefix(spreadsheet(awkward(t, "-0.5", " =1+1", "-2+3", "가, \"나\""), message.English), "\uFEFF")
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || !hasBOM {
		t.Fatal(err, hasBOM)
	}
	var got []string
	for _, record := range records {
		got = append(got, strings.Join(record[:6], ";"))
	}
	want := []string{
		"'=k_&;n;val_f1_mean;val_f1_std;val_f1_n;val_f1_best",
		"-0.5;1;-1;;1;false",
		"' =1+1;2;-0.5;0.707106781186548;2;false",
		"'-2+3;2;0.5;0.707106781186548;2;false",
		"가, \"나\";2;1.5;0.707106781186548;2;true",
	}
	if !slices.Equal(got, want) || records[0][6] != "'@top_1%_err_mean" || !strings.Contains(text, "highest val_f1.\",2,1 (1 failed)\n") {
		t.Errorf("got\n%s", text)
	}
}

func TestLaTeX(t *testing.T) {
	got := latex(awkward(t, `[a] \input{x} 5% β`, "한글\n--x"), message.English)
	for _, want := range []string{
		"% \\usepackage{booktabs}\n% \\usepackage{kotex}\n% Not averaged (failed): #1.\n",
		"\\begin{tabular}{lrrr}\n\\toprule\n=k\\_\\& & n & val\\_f1 $\\uparrow$ & @top\\_1\\%\\_err $\\downarrow$ \\\\\n\\midrule\n",
		`{[}a{]} \textbackslash{}input\{x\} 5\% $\beta$ & 1 (1 failed) & $-1.000$ & $\mathbf{2.00{\times}10^{-7}}$ \\`,
		`한글 -{}-{}x & 2 & $\mathbf{-0.500 \pm 0.707}$`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
}

func TestLaTeXCompiles(t *testing.T) {
	// TeX is too large to require on every machine, so only the nightly run installs it.
	pdflatex, err := exec.LookPath("pdflatex")
	if err != nil {
		t.Skip("needs pdflatex with booktabs (texlive-latex-recommended)")
	}
	labels := []string{`\end{tabular}`, "^^M%", "a\n\n\\par", "αβγδεζηθικλμνξπρστυφχψω ΓΔΘΛΞΠΣΦΨΩ ±×≤≥≈∞→µ−… e\u0301ü"}
	for c := byte(' '); c <= '~'; c++ {
		labels = append(labels, string(c)+"x"+string(c))
	}
	dir := t.TempDir()
	document := "\\documentclass{article}\\usepackage{booktabs}\\begin{document}\n" + latex(awkward(t, labels...), message.English) + "\\end{document}\n"
	if err := os.WriteFile(filepath.Join(dir, "paper.tex"), []byte(document), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), pdflatex, "-halt-on-error", "-no-shell-escape", "-interaction=nonstopmode", "paper.tex")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "TEXMFVAR="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// BenchmarkBuild groups 10,000 runs into 2,000 rows and renders them.
func BenchmarkBuild(b *testing.B) {
	s := &study{}
	for i := range 10_000 {
		v := math.Sin(float64(i))
		s.add(logged{"val_f1": {v, 0.5}, "test_f1": {v, v}, "val_loss": {1, 2}, "train_loss": {2, 1}}, "lr", i/250, "wd", i/5%50, "seed", i%5)
	}
	for b.Loop() {
		table, err := s.build(b, api.TableOptions{})
		if err != nil || len(table.Rows) != 2000 || latex(&table, message.English) == "" {
			b.Fatal(err, len(table.Rows))
		}
	}
}
