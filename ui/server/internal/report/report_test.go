package report

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
)

// sweepState returns a state with ana's sweep over four learning rates (IDs 1 to 4), of which the
// third is the best and the fourth has diverged, and bob's experiment 5 in a private project.
func sweepState(t testing.TB) fsm.View { return stateWith(t, 0) }

// stateWith is like sweepState, but adds a sweep with the given number of finished experiments in
// the project large.
func stateWith(t testing.TB, more int) fsm.View {
	state := fsm.New()
	index := uint64(0)
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	apply := func(by string, c fsm.Command) fsm.Result {
		index++
		now = now.Add(time.Minute)
		data, err := fsm.Encode(fsm.Entry{By: by, At: now, Command: c})
		if err != nil {
			t.Fatal(err)
		}
		r, err := state.Apply(index, data)
		if err != nil || r.Refused() {
			t.Fatal(c.Kind(), err, r.Message)
		}
		return r
	}
	cpu := fsm.Device{Kind: fsm.DeviceCPU}
	apply("root", &fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: fsm.Node{ID: "a", Name: "gpu1", CPUSlots: 4}})
	apply("ana", &fsm.Submit{Spec: fsm.Spec{
		Project: "고양이 #1", Name: "<b>{{lr}}", Config: "lr: [0.1, 0.01, 0.001, 1]\nmodel: {depth: 18}\n", Command: []string{"true"}, Device: cpu,
		Axes: []fsm.Axis{{Key: "lr", Values: []json.RawMessage{[]byte("0.1"), []byte("0.01"), []byte("0.001"), []byte("1")}}},
	}})
	apply("bob", &fsm.Submit{Spec: fsm.Spec{Project: "secret", Name: "canary", Command: []string{"true"}, Device: cpu}})
	apply("bob", &fsm.SetReaders{Project: "secret"})
	bests := []float64{0.7, 0.8, 0.9, math.NaN(), 0.99}
	seeds := fsm.Axis{Key: "seed"}
	for i := range more {
		bests, seeds.Values = append(bests, math.Sin(float64(i))), append(seeds.Values, fmt.Append(nil, i))
	}
	if more > 0 {
		apply("ana", &fsm.Submit{Spec: fsm.Spec{Project: "large", Config: "seed: 0\n", Command: []string{"true"}, Device: cpu, Axes: []fsm.Axis{seeds}}})
	}
	for i, best := range bests {
		var diverged *float64
		if math.IsNaN(best) {
			diverged = new(50.0)
		}
		token := apply("a", &fsm.Assign{Experiment: uint64(i + 1), Node: "a"}).Token
		apply("a", &fsm.Start{Token: token, Node: "a", BootID: "boot"})
		apply("a", &fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted, Results: &fsm.Results{Metrics: []fsm.Metric{
			{Name: "val/acc", Last: fsm.Real(best - 0.05), Min: 0, Max: fsm.Real(best)},
			{Name: "val/loss", Last: fsm.Real(best), Min: fsm.Real(best), Max: 3, Diverged: diverged},
			{Name: "speed", Last: fsm.Real(i), Min: fsm.Real(i), Max: fsm.Real(i)},
		}}})
	}
	return state.View()
}

// files returns the same curve and images for every experiment, except that the second one's
// machine is unreachable.
type files struct{}

func (files) Series(_ context.Context, e *fsm.Experiment, _ []string, _ int, _ float64) ([]api.MetricSeries, error) {
	if e.ID == 2 {
		return nil, errors.New("no answer")
	}
	return []api.MetricSeries{{Key: "val/acc", Steps: []api.Number{0, 50, 100}, Values: []api.Number{0, api.Number(math.NaN()), 1}}}, nil
}

func (files) Pictures(context.Context, *fsm.Experiment) (series [][]api.MediaFile, _ message.Message) {
	var samples []api.MediaFile
	for _, step := range []int{2, 9, 10} {
		for _, name := range []string{"cat", "dog"} {
			samples = append(samples, api.MediaFile{Path: fmt.Sprintf("samples/%s_%d.png", name, step), Step: float64(step), Sample: name})
		}
	}
	return [][]api.MediaFile{samples, {{Path: "plots/pr [all].png"}}}, message.Message{}
}

func (files) Picture(_ context.Context, _ *fsm.Experiment, _ int, file string) ([]byte, string, error) {
	return []byte(file), "image/png", nil
}

func (files) Settings(p *present.Presenter, runs []*fsm.Experiment) [][]fsm.Param {
	return p.Parameters(runs)
}

func (files) Presenter(_ context.Context, v fsm.View) *present.Presenter { return present.New(v) }

// Rows returns a loss that is not the run's best. speed was not logged at that step.
func (files) Rows(_ context.Context, _ fsm.View, runs []*fsm.Experiment, _ *api.Ranking) map[*fsm.Experiment]*curves.ResultRow {
	rows := map[*fsm.Experiment]*curves.ResultRow{}
	for _, e := range runs {
		rows[e] = &curves.ResultRow{Values: map[string]float64{"val/loss": 2 - float64(e.ID)/10}}
	}
	return rows
}

func (files) Setups(_ context.Context, _ *present.Presenter, runs []*fsm.Experiment) []api.Setup {
	return make([]api.Setup, len(runs))
}

func (files) Summaries(context.Context, *present.Presenter, []*fsm.Experiment) [][]api.MetricSeries {
	return nil
}

func fence(kind, lines string) string {
	return "```" + kind + "\n" + strings.ReplaceAll(lines, "; ", "\n") + "\n```\n"
}

func contentOf(t testing.TB, v fsm.View, text string) api.ReportContent {
	t.Helper()
	c, err := Reader{View: v, Source: files{}, Tables: files{}}.Content(t.Context(), text, "ana")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestBlocksShowTheBestFirst(t *testing.T) {
	v := sweepState(t).For("ana")
	for options, want := range map[string]string{
		"sweep: 2":                                    "[3 2 1 4] [4 runs, by highest val/acc]",
		"project: '고양이 #1'; top: 2":                   "[3 2] [Top 2 of 4 runs, by highest val/acc]",
		"sweep: #1; rank: loss":                       "[1 2 3 4] [4 runs, by lowest loss]",
		"sweep: 1; rank: speed; goal: MAX; top: 1":    "[3] [Top 1 of 4 runs, by highest speed]",
		"search: user:me lr<0.05":                     "[3 2] [2 runs, by highest val/acc]",
		"runs: [#1, 3 - 5]; search: lr<1; # a remark": "[3 1] [2 runs, by highest val/acc 1 run in a private project is hidden]",
		"runs: 5":         "[] [1 run in a private project is hidden]",
		"project: secret": "[] [No matching runs yet]",
		"search: canary":  "[] [No matching runs yet]",
	} {
		c := contentOf(t, v, fence("pictures", options))
		ids := []uint64{}
		for _, run := range c.Blocks[0].Runs {
			ids = append(ids, run.ID)
		}
		if got := fmt.Sprint(ids, c.Blocks[0].Notes); got != want || len(c.Problems) > 0 {
			t.Errorf("%s: got %s %v, want %s", options, got, c.Problems, want)
		}
	}
	if c := contentOf(t, sweepState(t).For("bob"), fence("table", "runs: 1, 5")); c.Blocks[0].Runs[0].Name != "canary" || !slices.Equal(c.PrivateProjects, []string{"secret"}) {
		t.Errorf("a reader of the private project gets %+v", c)
	}
}

// BenchmarkContent renders a report with three blocks over a project of 5,000 experiments.
func BenchmarkContent(b *testing.B) {
	v := stateWith(b, 5000)
	text := fence("chart", "project: large") + fence("table", "project: large") + fence("pictures", "project: large")
	for b.Loop() {
		if c := contentOf(b, v, text); c.Blocks[1].Total != 5000 {
			b.Fatal(c.Problems)
		}
	}
}

func TestColumns(t *testing.T) {
	for options, want := range map[string]string{
		"runs: 2-4": "val/acc 0.9000* 0.8000 – | val/loss 1.700* 1.800 – | lr 0.001 0.01 1 | Status completed completed completed | Duration 0:01:00 0:01:00 0:01:00",
		"runs: 2-3; columns: name, last.acc, depth, speed, user": "last.val/acc 0.8500* 0.7500 | depth 18 18 | speed – – | Owner ana ana",
		"runs: 2-3; columns: min.loss, results/val/acc":          "min.val/loss 0.9000 0.8000* | val/acc 0.9000* 0.8000",
		"runs: 2-3; at: each; columns: loss, speed":              "min.val/loss 0.9000 0.8000* | last.speed 2.000 1.000",
		"runs: 2-3; at: last; columns: acc":                      "val/acc 0.8500* 0.7500",
	} {
		b := contentOf(t, sweepState(t), fence("table", options)).Blocks[0]
		var columns []string
		for i, c := range b.Columns {
			for _, run := range b.Runs {
				c.Title += " " + run.Cells[i].Text
				if run.Cells[i].Best {
					c.Title += "*"
				}
			}
			columns = append(columns, c.Title)
		}
		if got := strings.Join(columns, " | "); got != want {
			t.Errorf("%s:\ngot  %s %v\nwant %s", options, got, b.Problems, want)
		}
	}
}

func TestTablesSayWhatTheyShow(t *testing.T) {
	for options, wants := range map[string][]string{
		"sweep: 1; columns: acc, speed": {
			"Values at the step with the highest val/acc.", "speed was not logged at the best step in #1, #2, #3;", `#4</span></a> <span class="mark">diverged`,
		},
		"sweep: 1; at: last": {"Last value of each metric."},
		"sweep: 1; by: auto": {`<th scope="row">0.001</th><td>1</td><td class="metric"><strong>0.900</strong>`, "0 (1 diverged)"},
		"sweep: 1; by: none; columns: acc; percent: yes; digits: 1": {"val/acc (%) ↑", "3 (1 diverged)", "80.0 ± 10.0", "Rows also average over lr"},
		"sweep: 1; by: lr; top: 1":                                  {"<tbody><tr><th scope=\"row\">0.001</th>", "Top 1 of 4 rows."},
		"sweep: 1; by: project":                                     {"고양이 #1"},
	} {
		page := exported(t, sweepState(t), fence("table", options), message.English)
		for _, want := range wants {
			if !strings.Contains(page, want) {
				t.Errorf("%s: no %q in %s", options, want, page[strings.Index(page, "<main>"):])
			}
		}
	}
}

func TestAnExperimentKeepsItsColour(t *testing.T) {
	blocks := contentOf(t, sweepState(t), fence("chart", "sweep: 1")+fence("chart", "runs: 3, 5; metrics: loss")).Blocks
	if got := fmt.Sprint(blocks[0].Metrics, blocks[1].Metrics, blocks[0].Runs[0].Color, blocks[1].Runs[0].Color, blocks[1].Runs[1].Color); got != "[val/acc val/loss] [val/loss] 2 0 2" {
		t.Errorf("metrics and colours: %s", got)
	}
}

func TestMistakesHaveTheirLines(t *testing.T) {
	v := sweepState(t).For("ana")
	for text, want := range map[string]string{
		fence("chart", "sweep: 1; metric: loss"):                                      "5 did you mean metrics?",
		fence("chart", "sweep: 1; columns: lr"):                                       "5 unknown option columns in a chart block",
		fence("chart", "sweep: 1; metrics: mAP"):                                      "5 choose from speed, val/acc, val/loss",
		fence("chart", "sweep: 1; ; smoothing: 1"):                                    "6 from 0 to 0.999",
		fence("Table", "sweep: 1; sweep: 2"):                                          "5 already set",
		fence("table", "sweep: 1; columns: lr, wd"):                                   "5 no metric or setting wd",
		fence("table", "sweep: 1; rank: speed"):                                       "5 add goal: min or goal: max",
		fence("table", "sweep: 1; by: wd"):                                            "5 no setting wd",
		fence("table", "sweep: 1; by: lr; columns: mAP"):                              "6 choose from speed, val/acc, val/loss",
		fence("table", "sweep: 1; digits: 2"):                                         "5 by: auto",
		fence("table", "top: 5"):                                                      "3 selects no runs",
		fence("table", "runs: 1, 77"):                                                 "4 run 77 not found",
		fence("table", "runs: 1-999999999999"):                                        "4 at most 10000",
		fence("table", "search: ended>soon"):                                          "4 soon",
		fence("pictures", "runs: 1; files: a["):                                       "5 invalid file pattern",
		"```table\nruns: 1\n\nSome text\n":                                            "6 close the block with a line of three backticks",
		"- a\n\n  ```table\n  runs: x\n  ```\n":                                       "6 not a run ID or range",
		"one\ntwo ![x](https://example.org/x.png)":                                    "4 cannot load external images",
		"<<<<<<< ana\na\n=======\nb\n>>>>>>> bob\n":                                   "3 two users edited these lines",
		strings.Repeat("> ", 100_000):                                                 "3 too complex",
		strings.Repeat("|a", 60_000) + "\n" + strings.Repeat("|-", 60_000) + "\nb":    "5 too complex",
		"[a]: /" + strings.Repeat("x", 200_000) + "\n\n" + strings.Repeat("[a] ", 50): "5 too complex",
	} {
		line, words, _ := strings.Cut(want, " ")
		problems := contentOf(t, v, "## 결과\n\n"+text).Problems
		if len(problems) != 1 || fmt.Sprint(problems[0].Line) != line || !strings.Contains(problems[0].Message, words) {
			t.Errorf("%.60q: got %v, want line %s", text, problems, want)
		}
	}
}

func TestPicturesAreTheNewestThatMatch(t *testing.T) {
	v := sweepState(t)
	for pattern, want := range map[string]string{
		"":               "samples/cat_9.png samples/cat_10.png samples/dog_10.png",
		"dog_*":          "samples/dog_2.png samples/dog_9.png samples/dog_10.png",
		"./plots/":       "plots/pr [all].png",
		"pr [all].png":   "plots/pr [all].png",
		"samples/*.jpeg": "No image matches samples/*.jpeg; this run has images such as samples/dog_10.png",
	} {
		found := Reader{View: v, Source: files{}}.Pictures(t.Context(), []*fsm.Experiment{v.Experiment(1)}, pattern, 3)[0]
		got := found.Note
		for _, f := range found.Pictures {
			got += " " + f.Path
		}
		if strings.TrimSpace(got) != want {
			t.Errorf("%q: got %s, want %s", pattern, got, want)
		}
	}
}

// exported returns an exported file after checking that it cannot run scripts or fetch anything.
func exported(t testing.TB, v fsm.View, text string, l message.Language) string {
	t.Helper()
	page, err := Reader{View: v, Source: files{}, Tables: files{}}.Export(t.Context(), &fsm.Report{ID: 3, Title: "</title><script>", Text: text}, ExportOptions{Language: l, Origin: "https://lab"})
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(page, "</head>")
	d := xml.NewDecoder(strings.NewReader("<html>" + strings.Map(func(r rune) rune { return min(max(r, ' '), '~') }, body)))
	d.Strict = false
	d.AutoClose = xml.HTMLAutoClose
	allowed := strings.Fields("html body header main h1 h2 h3 h4 h5 h6 p a em strong del code pre ul ol li blockquote hr br img table thead tbody tr th td div span figure figcaption svg path text title")
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) {
			return page
		} else if err != nil {
			t.Fatalf("%v in %s", err, body)
		}
		e, _ := token.(xml.StartElement)
		if e.Name.Local != "" && !slices.Contains(allowed, e.Name.Local) {
			t.Fatalf("%q gives the element %s", text, e.Name.Local)
		}
		for _, a := range e.Attr {
			name := a.Name.Local
			value := strings.ToLower(a.Value)
			web := strings.HasPrefix(value, "http") || strings.HasPrefix(value, "mailto:") || strings.HasPrefix(value, "#")
			fetches := name == "src" && !strings.HasPrefix(value, "data:image/")
			hasOtherScheme := name == "href" && !web
			if strings.HasPrefix(name, "on") || name == "style" || fetches || hasOtherScheme {
				t.Fatalf("%q gives %s=%q", text, name, a.Value)
			}
		}
	}
}

func TestExport(t *testing.T) {
	text := "# One\n#### Two\n- [x] [done](/runs/1) <img src=x onerror=alert(1)> [no](javascript:alert(1)) ![a](1/a%20b.png) ![hidden](5/a.png)\n\n" +
		fence("chart", "runs: 1-2, 5; metrics: acc") + fence("table", "sweep: 1") + fence("pictures", "runs: 3") + fence("table", "runs: x")
	for l, wants := range map[message.Language][]string{
		message.English: {
			`<h2 id="section-one">One</h2>`, `<h3 id="section-two">`, `☑`, `href="https://lab/runs/1"`, `&lt;img src=x`, `&lt;b&gt;0.1`, `<strong>0.9000</strong>`,
			`base64,YSBiLnBuZw==`, `samples/cat_10.png`, `Could not load the curves of &lt;b&gt;0.01`, `Line 16: `,
			// A line across the missing value; points at the axis ends.
			`d="M56.0 210.5h0L464.0 19.5"`, `>0.8</text>`,
		},
		message.Korean: {`lang="ko"`, "<th>실험</th>", "<td>완료</td>", "val/acc 높은 순", ">스텝<", "비공개 프로젝트의 실험 1개"},
	} {
		page := exported(t, sweepState(t).For("ana"), text, l)
		for _, want := range wants {
			if !strings.Contains(page, want) {
				t.Errorf("%s: the file lacks %s", l, want)
			}
		}
		if strings.Contains(page, "canary") || strings.Contains(page, "<script") || strings.Count(page, "<img ") != 2 {
			t.Errorf("%s: the file has too much: %s", l, page)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, text := range []string{
		"\x00\x1b[0m &#1; \xff \uFFFE ]]> <!-- a", "[a](//example.org) [b](/\\example.org) <javascript:x> [c](data:text/html,x) www.example.org a@b.org",
		"![a](data:image/png;base64,AA==) ![b](data:text/html,x) ![c](1/../a.png) ![*x* \"y\"](1/a.png \"t\")", "| a | b |\n|:-|-:|\n| ~~c~~ |\n\n---\n3. x",
		fence("chart", "sweep: 1; log: xy; x: time"), fence("chart", "runs: 1; x: epoch; title: \"<x>\""), fence("table", "runs: 1; columns: \"a, b"), "```a\"onload=\"x\n```",
	} {
		f.Add(text)
	}
	v := sweepState(f).For("ana")
	f.Fuzz(func(t *testing.T, text string) {
		text = Normalize(text)
		for _, p := range contentOf(t, v, text).Problems {
			if p.Line < 1 || p.Line > strings.Count(text, "\n")+1 {
				t.Errorf("%q has no line %d", text, p.Line)
			}
		}
		exported(t, v, text, message.English)
	})
}

// For any values, a chart has ticks on both axes and only finite coordinates.
func TestChartsOfAnyValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := &api.ReportBlock{LogX: rapid.Bool().Draw(t, "log x"), LogY: rapid.Bool().Draw(t, "log y"), X: rapid.SampledFrom([]string{"step", "time"}).Draw(t, "x")}
		var c curve
		for i, y := range rapid.SliceOfN(rapid.Float64(), 1, 5).Draw(t, "values") {
			c.points = append(c.points, point{float64(i * rapid.IntRange(1, 1e6).Draw(t, "step")), y})
		}
		svg := drawChart(b, "loss", "step", []curve{c})
		isFinite := !strings.Contains(svg, "NaN") && !strings.Contains(svg, "Inf")
		if svg != "" && (!isFinite || !strings.Contains(svg, `"end"`) || strings.Count(svg, `"middle"`) < 2) {
			t.Fatal(svg)
		}
	})
}

func TestMerge(t *testing.T) {
	lines := func(s string) string { return strings.ReplaceAll(s, ",", "\n") }
	for _, c := range [][4]string{
		{"a,b,c", "A,b,c", "a,b,C,d", "A,b,C,d,"},
		{"a,b,c", "a,B,c", "a,B,c", "a,B,c,"},
		{"a,b,c", "A,b,c", "a,B,c", "A,B,c,"},
		{"a,b,c", "a,c", "a,B,c", "a,<<<<<<< ana,=======,B,>>>>>>> bob,c,"},
		{"a", "a,mine", "a,theirs", "a,<<<<<<< ana,mine,=======,theirs,>>>>>>> bob,"},
	} {
		if got, n := Merge(lines(c[0]), Edit{"ana", lines(c[1])}, Edit{"bob", lines(c[2])}); got != lines(c[3]) || n != len(conflictLines(got)) {
			t.Errorf("%q: got %q with %d conflicts", c, got, n)
		}
	}
	// The merge preserves every line that either side added and every line that both retained.
	rapid.Check(t, func(t *rapid.T) {
		var base string
		var sides [2]string
		var must []string
		for i := range rapid.IntRange(0, 12).Draw(t, "lines") {
			line := fmt.Sprintf("line %d\n", i)
			kept := 0
			base += line
			for side := range sides {
				if rapid.IntRange(0, 3).Draw(t, "adds") == 0 {
					must = append(must, fmt.Sprintf("new %d of %d\n", i, side))
					sides[side] += must[len(must)-1]
				}
				if rapid.IntRange(0, 3).Draw(t, "keeps") > 0 {
					sides[side] += line
					kept++
				}
			}
			if kept == 2 {
				must = append(must, line)
			}
		}
		merged, _ := Merge(base, Edit{"ana", sides[0]}, Edit{"bob", sides[1]})
		for _, line := range must {
			if !strings.Contains(merged, line) {
				t.Fatalf("%q is lost in %q", line, merged)
			}
		}
		if alone, n := Merge(base, Edit{"ana", sides[0]}, Edit{"bob", base}); alone != sides[0] || n > 0 {
			t.Fatalf("an edit of one side became %q", alone)
		}
	})
}

func TestExportedEpochsAreWholeNumbers(t *testing.T) {
	svg := drawChart(&api.ReportBlock{X: "epoch"}, "loss", "epoch", []curve{{points: []point{{1, 100}, {3, 900}}}})
	for label, want := range map[string]bool{"1": true, "2": true, "2.5": false, "3": true} {
		if got := strings.Contains(svg, ">"+label+"</text>"); got != want {
			t.Errorf("tick at %s: %t, want %t", label, got, want)
		}
	}
}
