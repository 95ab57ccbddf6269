package server

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/metrics"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// writtenRuns serves the metrics of attempts from files that a test writes.
type writtenRuns struct {
	curves.Charts
	t    *testing.T
	dirs map[fsm.Token]string
}

func (w writtenRuns) write(token fsm.Token, name, text string) {
	w.t.Helper()
	if w.dirs[token] == "" {
		w.dirs[token] = w.t.TempDir()
	}
	if err := os.WriteFile(filepath.Join(w.dirs[token], name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w writtenRuns) Metrics(ctx context.Context, q curves.MetricsRequest) (curves.Curves, error) {
	if w.dirs[q.Attempt.Token] == "" {
		return curves.Curves{}, fmt.Errorf("read: %w", fs.ErrNotExist)
	}
	run, err := metrics.Open(metrics.Dir(w.dirs[q.Attempt.Token]), w.t.TempDir())
	if err == nil {
		_, err = run.Update(ctx, time.Unix(0, 0), true)
	}
	if err != nil {
		return curves.Curves{}, err
	}
	return curves.ReadSeries(run, q)
}

// table returns rows for the steps from..to, inclusive, with a decreasing loss and an accuracy that
// is good at only one step.
func table(from, to int, good float64) string {
	text := strings.Builder{}
	text.WriteString("step,loss,val_acc\n")
	for i := from; i <= to; i++ {
		acc := ""
		if i%2 == 0 {
			acc = "0.5"
		}
		if float64(i) == good {
			acc = "0.9"
		}
		fmt.Fprintf(&text, "%d,%d,%s\n", i, 100-i, acc)
	}
	return text.String()
}

// An interrupted run has the same curve as an uninterrupted one, regardless of repeated steps.
func TestInterruptedRunsHaveOneCurve(t *testing.T) {
	l := newLab(t)
	runs := writtenRuns{t: t, dirs: map[fsm.Token]string{}}
	id := l.submit("ana", fsm.Spec{Retries: 5, Device: fsm.Device{Kind: fsm.DeviceCPU}})
	attempt := func(resumed *fsm.Resumed) *fsm.Attempt {
		t.Helper()
		token := l.apply(&fsm.Assign{Experiment: id, Node: nodeA}).Token
		l.apply(&fsm.Start{Token: token, Node: nodeA, BootID: "b", Resumed: resumed})
		return l.state.View().Attempt(token)
	}
	lost := func(a *fsm.Attempt) {
		t.Helper()
		l.apply(&fsm.Finish{Token: a.Token, Node: nodeA, Class: fsm.ClassPreempted})
	}
	show := func(a *fsm.Attempt, keys ...string) (string, []int) {
		t.Helper()
		q := curves.MetricsRequest{Attempt: a, Keys: keys, From: math.Inf(-1), To: math.Inf(1), Points: 1000}
		got, from, err := curves.Joined(t.Context(), runs, l.state.View(), q)
		if err != nil {
			t.Fatal(err)
		}
		var b strings.Builder
		for _, s := range got.Series {
			fmt.Fprintf(&b, "%s: %d values from %v to %v, least %v at %v, most %v at %v, last %v;", s.Key, s.Count, s.FirstStep, s.LastStep, s.Least, s.LeastStep, s.Most, s.MostStep, s.Last)
			for i := range s.Steps {
				if i > 0 && s.Steps[i] <= s.Steps[i-1] {
					fmt.Fprintf(&b, " goes back to %v", s.Steps[i])
				}
			}
			fmt.Fprintf(&b, " %d points\n", len(s.Steps))
		}
		return b.String(), from
	}
	want := func(name string, a *fsm.Attempt, text string, from ...int) {
		t.Helper()
		got, of := show(a)
		if diff := cmp.Diff(text, got); diff != "" || !cmp.Equal(of, from) {
			t.Errorf("%s, of attempts %v (-want +got)\n%s", name, of, diff)
		}
	}

	first := attempt(nil)
	runs.write(first.Token, "a.csv", table(1, 26, 5))
	whole := "loss: 26 values from 1 to 26, least 74 at 26, most 99 at 1, last 74; 26 points\nval_acc: 14 values from 2 to 26, least 0.5 at 2, most 0.9 at 5, last 0.5; 14 points\n"
	want("the first", first, whole, 1)
	l.apply(&fsm.Publish{Token: first.Token, Node: nodeA, Seq: 1, Path: "a", Files: 1, Size: 1, Digest: strings.Repeat("a", 64)})
	lost(first)

	second := attempt(&fsm.Resumed{Token: first.Token, Seq: 1})
	runs.write(second.Token, "note", "")
	want("before the second wrote anything", second, whole, 1+1, 1)
	runs.write(second.Token, "a.csv", table(21, 21, 0))
	want("one step after it, the accuracy is cut beside the loss", second,
		"loss: 21 values from 1 to 21, least 79 at 21, most 99 at 1, last 79; 21 points\nval_acc: 11 values from 2 to 20, least 0.5 at 2, most 0.9 at 5, last 0.5; 11 points\n", 2, 1)
	if got, _ := show(second, "val_acc"); !strings.HasPrefix(got, "val_acc: 11 values") {
		t.Errorf("asked for one: %s", got)
	}
	runs.write(second.Token, "a.csv", table(21, 40, 0))
	want("the second", second, "loss: 40 values from 1 to 40, least 60 at 40, most 99 at 1, last 60; 40 points\nval_acc: 21 values from 2 to 40, least 0.5 at 2, most 0.9 at 5, last 0.5; 21 points\n", 2, 1)
	lost(second)

	// The third attempt could read only the first attempt's checkpoint.
	third := attempt(&fsm.Resumed{Token: first.Token, Seq: 1})
	runs.write(third.Token, "a.csv", table(21, 22, 0))
	want("the third", third, "loss: 22 values from 1 to 22, least 78 at 22, most 99 at 1, last 78; 22 points\nval_acc: 12 values from 2 to 22, least 0.5 at 2, most 0.9 at 5, last 0.5; 12 points\n", 3, 1)
	lost(third)

	// The fourth attempt started from scratch. The fifth used its own checkpoints, unknown to
	// cvlab.
	fourth := attempt(nil)
	runs.write(fourth.Token, "a.csv", table(1, 10, 0))
	want("a new beginning", fourth, "loss: 10 values from 1 to 10, least 90 at 10, most 99 at 1, last 90; 10 points\nval_acc: 5 values from 2 to 10, least 0.5 at 2, most 0.5 at 2, last 0.5; 5 points\n", 4)
	lost(fourth)
	fifth := attempt(nil)
	runs.write(fifth.Token, "a.csv", table(9, 12, 0))
	want("its own checkpoints", fifth, "loss: 12 values from 1 to 12, least 88 at 12, most 99 at 1, last 88; 12 points\nval_acc: 6 values from 2 to 12, least 0.5 at 2, most 0.5 at 2, last 0.5; 6 points\n", 5, 4)
}

// For any number of values and any interruption point, a chart has the requested number of points,
// every peak, and the moving average of the entire series.
func TestJoinedChartsAreLikeWholeOnes(t *testing.T) {
	const n, cut = 5000, 3210
	rows := func(from, to int) string {
		text := strings.Builder{}
		text.WriteString("step,loss\n")
		for i := from; i <= to; i++ {
			fmt.Fprintf(&text, "%d,%v\n", i, math.Sin(float64(i)/300)+float64(i%700/699))
		}
		return text.String()
	}
	runs := writtenRuns{t: t, dirs: map[fsm.Token]string{}}
	token := func(i uint64) fsm.Token { return fsm.Token{RecoveryEpoch: 1, Index: i} }
	runs.write(token(1), "a.csv", rows(1, n))
	runs.write(token(2), "a.csv", rows(1, cut+100))
	runs.write(token(3), "a.csv", rows(cut, n))
	for _, q := range []curves.MetricsRequest{
		{From: math.Inf(-1), To: math.Inf(1), Points: 20_000, Smoothing: 0.99}, {From: math.Inf(-1), To: math.Inf(1), Points: 300, Smoothing: 0.9}, {From: cut - 50, To: cut + 50, Points: 300, Smoothing: 0.9},
	} {
		ask := func(i uint64, before *metrics.Cut) api.MetricSeries {
			t.Helper()
			one := q
			one.Attempt, one.Before = &fsm.Attempt{Token: token(i)}, before
			got, err := runs.Metrics(t.Context(), one)
			if err != nil || len(got.Series) != 1 {
				t.Fatal(got, err)
			}
			return got.Series[0]
		}
		whole, late := ask(1, nil), ask(3, nil)
		joined := curves.Join([]api.MetricSeries{ask(2, &metrics.Cut{Steps: map[string]float64{"loss": cut}, Resumed: true})}, []api.MetricSeries{late}, q)[0]
		if len(joined.Steps) > q.Points || joined.Count != n || joined.Most != whole.Most || joined.MostStep != whole.MostStep || joined.Least != whole.Least {
			t.Errorf("%d points of %d, most %v at %v; want %v at %v", len(joined.Steps), joined.Count, joined.Most, joined.MostStep, whole.Most, whole.MostStep)
		}
		at := map[api.Number]api.Number{}
		for i, s := range whole.Steps {
			at[s] = whole.Smooth[i]
		}
		compared := 0
		for i, s := range joined.Steps {
			if exact, is := at[s]; is {
				compared++
				if math.Abs(float64(exact-joined.Smooth[i])) > 0.02 {
					t.Errorf("the mean at %v is %v, want %v", s, joined.Smooth[i], exact)
				}
			}
		}
		if compared == 0 {
			t.Error("no step in common")
		}
	}
}
