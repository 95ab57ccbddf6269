package results

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics"
	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/pick"
	"github.com/deveronica/cvlab/ui/runaccess"
)

var programCount = flag.Int("programs", needs.Rounds(60), "number of programs that TestInterruptionsChangeNothing simulates")

// runDirs serves the directories of attempts, as the archive does.
type runDirs struct {
	runaccess.Store
	root    string
	failing map[int]error // by attempt
}

func (d runDirs) of(run runs.Ref) string {
	return filepath.Join(d.root, fmt.Sprint(run.Experiment), fmt.Sprint(run.Attempt))
}

func (d runDirs) Open(ctx context.Context, run runs.Ref, name string) (*runs.Reader, error) {
	if err := d.failing[run.Attempt]; err != nil {
		return nil, err
	}
	return metrics.Dir(d.of(run)).Open(ctx, name)
}

func (d runDirs) List(_ context.Context, run runs.Ref, _ string, _ int) (page runs.Page, err error) {
	if err := d.failing[run.Attempt]; err != nil {
		return page, err
	}
	err = fs.WalkDir(os.DirFS(d.of(run)), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		page.Files = append(page.Files, runs.File{Path: name, Size: info.Size(), Modified: info.ModTime()})
		return err
	})
	return page, err
}

// machine runs simulated programs under a real state, and reads them as a node does.
type machine struct {
	*fixture.Replica
	t      *testing.T
	now    time.Time
	dirs   runDirs
	gate   *runaccess.Gate
	charts *Charts
	// plainBefore is the step before which report ignores values, or nil.
	plainBefore *float64
}

var simulationStart = time.Date(2025, 3, 1, 0, 0, 0, 0, time.UTC)

func newMachine(t *testing.T) *machine { return newMachineAt(t, fsm.Newest) }

func newMachineAt(t *testing.T, version int) *machine {
	m := &machine{Replica: fixture.EmptyReplica(t), t: t, now: simulationStart, dirs: runDirs{root: t.TempDir(), failing: map[int]error{}}}
	m.commit(&fsm.Found{Version: version, Cluster: "c", Name: "lab", Node: fixture.Machine(fixture.NodeA, "a")})
	m.gate = runaccess.New(m.dirs, nil, m.View, nil)
	m.charts = &Charts{
		Self: fixture.NodeA, Member: replicaMember{state: m.State}, Files: m.gate.Shared(), RunsDir: m.dirs.root, CacheDir: t.TempDir(), Logger: fixture.Quiet(),
		Masks:  m.gate.Masks,
		Commit: func(_ context.Context, e fsm.Entry) (fsm.Result, error) { return m.commit(e.Command), nil },
	}
	return m
}

func (m *machine) commit(c fsm.Command) fsm.Result {
	m.t.Helper()
	r := m.ApplyEntry(fsm.Entry{By: "ana", At: m.now.UTC(), Command: c})
	if r.Refused() {
		m.t.Fatal(c.Kind(), r.Message)
	}
	return r
}

// train runs a program, which is killed after each of the numbers of lines, and returns its run.
func (m *machine) train(p program, kills []int) *fsm.Experiment {
	id := m.submit()
	files := map[string]simFile{}
	previous := fsm.Token{}
	for i, left := range append(kills, 1<<30) {
		m.now = m.now.Add(time.Minute)
		token := m.commit(&fsm.Assign{Experiment: id, Node: fixture.NodeA}).Token
		start := &fsm.Start{Token: token, Node: fixture.NodeA, BootID: "b"}
		if newest := m.inherit(files); !newest.IsZero() {
			start.Restored = &fsm.Restored{Token: previous, At: newest.UTC()}
		}
		m.commit(start)
		run := &process{program: p, number: i + 1, now: m.now, files: files, left: left}
		offered := files["last.pt"].modified
		if offered.IsZero() {
			offered = files["best.pt"].modified
		}
		finished := run.run()
		m.now = run.now
		previous = token
		m.store(m.View().Attempt(token), files)
		if p.Hooks && run.steps > 0 && !offered.IsZero() {
			m.commit(&fsm.Observe{Token: token, Node: fixture.NodeA, Takeover: &fsm.Takeover{Loaded: !run.loadedAt.IsZero(), At: offered.UTC()}})
		}
		end := &fsm.Finish{Token: token, Node: fixture.NodeA, Class: fsm.ClassPreempted}
		if finished {
			end.Class = fsm.ClassCompleted
			end.ExitCode = new(0)
		}
		if finished || left%2 == 0 { // otherwise its machine has died
			end.Results = m.charts.Final(m.t.Context(), token, end.Class)
		}
		if m.commit(end); finished {
			break
		}
	}
	return m.View().Experiment(id)
}

// inherit turns the files of an attempt into those with which the next one starts, and returns the
// time of the newest.
func (m *machine) inherit(files map[string]simFile) (newest time.Time) {
	maps.DeleteFunc(files, func(name string, _ simFile) bool { return runs.Bookkeeping(name) })
	in := runs.Inputs{Files: map[string]runs.Input{}}
	for name, f := range files {
		input := runs.Input{Origin: runs.FromAttempt, Size: int64(len(f.data)), Modified: f.modified}
		if formats.Holds(name) {
			fixture.Must(m.t, metrics.Fingerprint(name, bytes.NewReader(f.data), &input, true))
		}
		if in.Files[name] = input; f.modified.After(newest) {
			newest = f.modified
		}
	}
	var manifest bytes.Buffer
	fixture.Must(m.t, in.Write(&manifest))
	files[runs.InputsFile] = simFile{manifest.Bytes(), m.now}
	return newest
}

func (m *machine) store(a *fsm.Attempt, files map[string]simFile) {
	for name, f := range files {
		name = filepath.Join(m.dirs.of(runs.Of(a)), name)
		fixture.Must(m.t, os.MkdirAll(filepath.Dir(name), 0o700))
		fixture.Must(m.t, os.WriteFile(name, f.data, 0o600))
		fixture.Must(m.t, os.Chtimes(name, f.modified, f.modified))
	}
}

// report is what cvlab says about a run.
type report struct {
	Curves                map[string]string
	Rewound               bool
	Gap                   string
	Result, Step, BestHas float64
	claims                bool // that the best checkpoint has the result
}

func (m *machine) report(e *fsm.Experiment, withValues bool) (r report) {
	q := curves.Everything(m.View().Attempt(e.Token))
	q.Points = 1000
	got, err := curves.Joined(m.t.Context(), m.charts, q)
	fixture.Must(m.t, err)
	for _, note := range got.Notes {
		if gap, _, _ := strings.Cut(note.Text, ":"); strings.Contains(gap, "has a gap") {
			r.Gap = gap
		}
	}
	o, err := m.charts.openAttempt(q.Attempt)
	fixture.Must(m.t, err)
	h, err := o.run.History()
	fixture.Must(m.t, err)
	r.Rewound = h.Rewound
	r.Curves = map[string]string{}
	for _, s := range got.Series {
		if !slices.IsSorted(s.Steps) {
			m.t.Errorf("the steps of %s go back: %v", s.Key, s.Steps)
		}
		// A first attempt takes plain names before its first position for settings. One that starts
		// over unobserved may read them.
		for m.plainBefore != nil && len(s.Steps) > 0 && float64(s.Steps[0]) < *m.plainBefore {
			s.Steps = s.Steps[1:]
			s.Values = s.Values[1:]
		}
		if s.Key == "test_acc" { // the step of a final test means nothing
			s.Steps = nil
		}
		if r.Curves[s.Key] = fmt.Sprint(s.Steps); withValues && s.Key != "epoch" {
			r.Curves[s.Key] += fmt.Sprint(s.Values)
		}
	}
	goal := "val_acc"
	if r.Curves["val/acc"] != "" {
		goal = "val/acc"
	}
	row := curves.Stored(e, goal, fsm.Max)
	if row == nil {
		m.t.Fatalf("no result in %+v; curves: %v", e.Results, r.Curves)
	}
	r.Result = row.Values[goal]
	r.Step = row.Step
	picker := pick.Picker{View: m.View(), Charts: m.charts, Files: m.gate.ForUser("ana", false)}
	name, attempt, why, err := picker.Best(m.t.Context(), e, &api.Ranking{Metric: goal, Goal: "max"})
	if err != nil {
		m.t.Fatalf("%v; curves: %v", err, r.Curves)
	}
	if attempt == 0 {
		attempt = e.Attempts
	}
	var state saved
	data, err := os.ReadFile(filepath.Join(m.dirs.of(runs.Ref{Experiment: e.ID, Attempt: attempt}), name))
	fixture.Must(m.t, err)
	fixture.Must(m.t, json.Unmarshal(data, &state))
	r.BestHas = state.Score
	r.claims = slices.ContainsFunc(why, func(m message.Message) bool {
		return strings.HasPrefix(m.Code(), "pick.at_") || m.Code() == "pick.of_attempt"
	}) && !slices.ContainsFunc(why, func(m message.Message) bool { return m.Code() == "pick.score_unknown" })
	return r
}

// A program that is killed at any line, up to three times, has the curves, the result and the best
// checkpoint of its undisturbed run. If it is not deterministic, the checkpoint has what is
// claimed.
func TestInterruptionsChangeNothing(t *testing.T) {
	for seed := range uint64(*programCount) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(66, seed))
			p := newProgram(random)
			m := newMachine(t)
			if p.Plain {
				m.plainBefore = new(float64(p.Base))
			}
			var kills []int
			for range 1 + random.IntN(3) {
				kills = append(kills, random.IntN(p.Epochs*(p.Batches+3)*2/3))
			}
			defer func() {
				if t.Failed() {
					t.Logf("killed after %v lines: %+v", kills, p)
				}
			}()
			want, got := m.report(m.train(p, nil), !p.Noisy), m.report(m.train(p, kills), !p.Noisy)
			if want.BestHas != want.Result || (got.claims && got.BestHas != got.Result) {
				t.Errorf("a best checkpoint lacks its result: %+v undisturbed, %+v interrupted", want, got)
			}
			if p.Rechecks == "loaded" { // with no training left, that evaluation passes for a final test
				delete(got.Curves, "val_loss")
			}
			// One similar score cannot prove a start from the beginning, so the earlier one may
			// stay.
			if hasOnlyScores := p.Counter == "rows" && p.Loss == "never" && !p.Hooks; hasOnlyScores && p.Noisy {
				if strings.Count(got.Curves["val_acc"], " ") >= strings.Count(want.Curves["val_acc"], " ") {
					want.Curves = got.Curves
				}
			}
			if p.Noisy {
				want = report{Curves: want.Curves, Result: got.Result, Step: got.Step, BestHas: got.BestHas}
			}
			// If it is killed before it copies such a save to best.pt, only the hooks know its
			// score.
			if p.SavesFirst && !p.Hooks && !got.claims {
				want.BestHas = got.BestHas
			}
			if want.claims = got.claims; !cmp.Equal(want, got, cmp.AllowUnexported(report{})) {
				t.Errorf("(-undisturbed +interrupted)\n%s", cmp.Diff(want, got, cmp.AllowUnexported(report{})))
			}
		})
	}
}

func TestAnInterruptedEvaluationIsNamed(t *testing.T) {
	for _, format := range []string{"printed", "csv", "jsonl", "events"} {
		m := newMachine(t)
		p := peaksEarly(true)
		p.Format = format
		p.Files = "new"
		p.SavesFirst = true
		p.DiesEvaluating = 3
		e := m.train(p, []int{1000})
		if caveats := m.View().Attempt(e.Token).Caveats; !strings.Contains(message.All(caveats).String(), "gap at step 3") {
			t.Errorf("%s: the caveats are %v", format, caveats)
		}
		got := m.report(e, false)
		if got.Gap != "val_acc has a gap at step 3" || got.Curves["val_acc"] != "[1 2 4 5 6]" || got.BestHas != 0.9 {
			t.Errorf("%s: %+v", format, got)
		}
	}
}

// The next attempt has nothing left to train, so no later value shows the gap.
func TestAnInterruptedLastEvaluationIsNamed(t *testing.T) {
	for _, format := range []string{"printed", "csv", "jsonl", "events"} {
		m := newMachine(t)
		p := peaksEarly(true)
		p.Format = format
		p.Files = "new"
		p.SavesFirst = true
		p.DiesEvaluating = 6
		e := m.train(p, []int{1000})
		if caveats := m.View().Attempt(e.Token).Caveats; !strings.Contains(message.All(caveats).String(), "gap at step 6") {
			t.Errorf("%s: the caveats are %v", format, caveats)
		}
		// No evaluation is due after 11 epochs.
		p.Epochs = 11
		p.EvalEvery = 4
		p.DiesEvaluating = 11
		p.scores = slices.Repeat(p.scores, 2)
		if got := m.report(m.train(p, []int{1000}), false); got.Gap != "" {
			t.Errorf("%s: %+v", format, got)
		}
	}
}

func TestAProgramThatCountsFromAnEarlierEpochIsNamed(t *testing.T) {
	for epochs, want := range map[int]bool{1: false, 3: true} {
		m := newMachine(t)
		p := peaksEarly(true)
		p.Rewinds = epochs
		if got := m.report(m.train(p, []int{21}), false); got.Rewound != want {
			t.Errorf("%d epochs earlier: %+v", epochs, got)
		}
	}
}

func TestRowsLostInABufferAreNamed(t *testing.T) {
	for format, counter := range map[string]string{"csv": "rows", "jsonl": "process", "events": "process"} {
		m := newMachine(t)
		p := peaksEarly(true)
		p.Format = format
		p.Counter = counter
		p.Files = "append"
		for _, p.Flushes = range []int{3, 1, -1} {
			if got := m.report(m.train(p, []int{17, 9}), false); got.Gap != "val_acc probably has a gap" {
				t.Errorf("%s, %d epochs flushed: %+v", format, p.Flushes, got)
			}
		}
	}
}

// The best epoch may be the one whose values the next attempt prints before it names any epoch.
func TestEpochsThatAreNamedAfterTheirValues(t *testing.T) {
	m := newMachine(t)
	p := peaksEarly(true)
	p.Counter = "rows"
	p.Batches = 3
	for _, p.EpochLast = range []string{"alone", "loss"} {
		want := m.report(m.train(p, nil), true)
		for kill := 7; kill < 36; kill += 4 {
			if diff := cmp.Diff(want, m.report(m.train(p, []int{kill}), true), cmp.AllowUnexported(report{})); diff != "" {
				t.Errorf("%s, killed after %d lines:\n%s", p.EpochLast, kill, diff)
			}
		}
	}
	p.EpochLast = "alone"
	p.SavesFirst = true
	p.DiesEvaluating = 3
	if got := m.report(m.train(p, []int{1000}), false); got.Gap != "val_acc has a gap at step 2" {
		t.Errorf("an interrupted evaluation: %+v", got)
	}
}

func TestAnInterruptedBarLeavesNoPoint(t *testing.T) {
	for _, hooks := range []bool{false, true} {
		m := newMachine(t)
		p := peaksEarly(hooks)
		p.Bar = true
		p.Batches = 3
		want := m.report(m.train(p, nil), true)
		if diff := cmp.Diff(want, m.report(m.train(p, []int{15}), true), cmp.AllowUnexported(report{})); diff != "" {
			t.Errorf("hooks %v:\n%s", hooks, diff)
		}
	}
}

func TestARewrittenSummaryHasOnlyItsLastRecord(t *testing.T) {
	for _, hooks := range []bool{false, true} {
		m := newMachine(t)
		p := peaksEarly(hooks)
		p.Summary = "metrics.json"
		for _, kills := range [][]int{nil, {10}, {10, 10}} {
			got := m.report(m.train(p, kills), true)
			if got.Curves["val_acc"] != "[1][0.6]" || (got.claims && got.BestHas != got.Result) {
				t.Errorf("hooks %v, killed after %v lines: %+v", hooks, kills, got)
			}
		}
		p.Summary = "best_metrics.json"
		if got := m.report(m.train(p, []int{10}), true); got.Result != 0.9 || got.BestHas != 0.9 {
			t.Errorf("hooks %v: %+v", hooks, got)
		}
	}
}

// Before it exits, timm lists the epochs of its own process, under names that make a likelier goal.
func TestASummaryOfTheLastAttemptIsNotTheResult(t *testing.T) {
	entry := func(epoch int, score float64) string {
		return fmt.Sprintf("{\n \"epoch\": %d,\n \"validation\": {\n  \"top1\": %.2f\n }\n},\n", epoch, score)
	}
	for kill, list := range map[int]string{17: entry(5, 0.7) + entry(6, 0.6), 21: entry(6, 0.6)} {
		m := newMachine(t)
		p := peaksEarly(true)
		p.Ends = list
		e := m.train(p, []int{kill})
		if summary := e.Results.Find("validation/top1"); summary == nil || summary.Pattern != fsm.Partial {
			t.Errorf("killed after %d lines: %+v", kill, e.Results.Metrics)
		}
		caveats := message.All(m.View().Attempt(e.Token).Caveats).String()
		if goal := fsm.GuessRanking(e.Results).Metric; goal != "val_acc" || !strings.Contains(caveats, "only attempt 2") {
			t.Errorf("the goal is %s, with the caveats: %s", goal, caveats)
		}
	}
}

func TestAGapDoesNotHideAPartialSeries(t *testing.T) {
	m := newMachine(t)
	p := peaksEarly(true)
	p.SavesFirst = true
	p.DiesEvaluating = 4
	p.Ends = "Epoch 5 val_top1: 0.7 val_top5: 0.7\nEpoch 6 val_top1: 0.6 val_top5: 0.65"
	e := m.train(p, []int{1000})
	caveats := message.All(m.View().Attempt(e.Token).Caveats).String()
	if !strings.Contains(caveats, "gap at step 4") || !strings.Contains(caveats, "val_top1, val_top5") {
		t.Errorf("the caveats are: %s", caveats)
	}
}

// The epoch of a loaded model is the position of a program that only evaluates it.
func TestARemarkPlacesOnlyAnEvaluation(t *testing.T) {
	m := newMachine(t)
	p := peaksEarly(true)
	p.Greets = "=> loaded model.pt (epoch 90)"
	p.Rechecks = "always"
	for epochs, want := range map[int]float64{0: 90, 6: 0} {
		p.Epochs = epochs
		e := m.train(p, nil)
		o, err := m.charts.openAttempt(m.View().Attempt(e.Token))
		fixture.Must(t, err)
		all := o.run.Series()
		if i := slices.IndexFunc(all, func(s metrics.Series) bool { return s.Key == "val_loss" }); i < 0 || all[i].All.From != want {
			t.Errorf("%d epochs: %+v", epochs, all)
		}
	}
}
