package results

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
)

// submit queues a run without starting it.
func (m *machine) submit() uint64 {
	return m.commit(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}}).Experiments[0]
}

// start starts the next attempt of a run.
func (m *machine) start(id uint64, resumed *fsm.Resumed) *fsm.Attempt {
	token := m.commit(&fsm.Assign{Experiment: id, Node: fixture.NodeA}).Token
	m.commit(&fsm.Start{Token: token, Node: fixture.NodeA, BootID: "b", Resumed: resumed})
	return m.View().Attempt(token)
}

// write writes a file of a running attempt, and lets the node see it.
func (m *machine) write(a *fsm.Attempt, name, text string) {
	m.now = m.now.Add(time.Millisecond)
	m.store(a, map[string]simFile{name: {[]byte(text), m.now}})
	o, err := m.charts.openAttempt(a)
	fixture.Must(m.t, err)
	_, err = o.run.Update(m.t.Context(), time.Now().Add(time.Hour), true)
	fixture.Must(m.t, err)
}

func (m *machine) publish(a *fsm.Attempt, seq uint64, written time.Time) {
	m.commit(&fsm.Publish{Token: a.Token, Node: fixture.NodeA, Seq: seq, Path: "a", Files: 1, Size: 1, Digest: strings.Repeat("a", 64), Written: written})
}

func (m *machine) interrupt(a *fsm.Attempt) {
	m.commit(&fsm.Finish{Token: a.Token, Node: fixture.NodeA, Class: fsm.ClassPreempted})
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
	m := newMachine(t)
	id := m.submit()
	show := func(a *fsm.Attempt, keys ...string) (string, []int) {
		t.Helper()
		q := curves.MetricsRequest{Attempt: a, Keys: keys, From: math.Inf(-1), To: math.Inf(1), Points: 1000}
		got, err := curves.Joined(t.Context(), m.charts, q)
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
		return b.String(), got.Attempts
	}
	want := func(name string, a *fsm.Attempt, text string, from ...int) {
		t.Helper()
		got, of := show(a)
		if diff := cmp.Diff(text, got); diff != "" || !cmp.Equal(of, from) {
			t.Errorf("%s, of attempts %v (-want +got)\n%s", name, of, diff)
		}
	}

	first := m.start(id, nil)
	m.write(first, "a.csv", table(1, 26, 5))
	whole := "loss: 26 values from 1 to 26, least 74 at 26, most 99 at 1, last 74; 26 points\nval_acc: 14 values from 2 to 26, least 0.5 at 2, most 0.9 at 5, last 0.5; 14 points\n"
	want("the first", first, whole, 1)
	m.publish(first, 1, time.Time{})
	m.interrupt(first)

	second := m.start(id, &fsm.Resumed{Token: first.Token, Seq: 1})
	m.write(second, "note", "")
	want("before the second wrote anything", second, whole, 1+1, 1)
	m.write(second, "a.csv", table(21, 21, 0))
	want("one step after it, the accuracy is cut beside the loss", second,
		"loss: 21 values from 1 to 21, least 79 at 21, most 99 at 1, last 79; 21 points\nval_acc: 11 values from 2 to 20, least 0.5 at 2, most 0.9 at 5, last 0.5; 11 points\n", 2, 1)
	if got, _ := show(second, "val_acc"); !strings.HasPrefix(got, "val_acc: 11 values") {
		t.Errorf("asked for one: %s", got)
	}
	m.write(second, "a.csv", table(21, 40, 0))
	want("the second", second, "loss: 40 values from 1 to 40, least 60 at 40, most 99 at 1, last 60; 40 points\nval_acc: 21 values from 2 to 40, least 0.5 at 2, most 0.9 at 5, last 0.5; 21 points\n", 2, 1)
	m.interrupt(second)

	// The third attempt could read only the first attempt's checkpoint.
	third := m.start(id, &fsm.Resumed{Token: first.Token, Seq: 1})
	m.write(third, "a.csv", table(21, 22, 0))
	want("the third", third, "loss: 22 values from 1 to 22, least 78 at 22, most 99 at 1, last 78; 22 points\nval_acc: 12 values from 2 to 22, least 0.5 at 2, most 0.9 at 5, last 0.5; 12 points\n", 3, 1)
	m.interrupt(third)

	// The fourth attempt started from scratch. The fifth used its own checkpoints, unknown to
	// cvlab.
	fourth := m.start(id, nil)
	m.write(fourth, "a.csv", table(1, 10, 0))
	want("a new beginning", fourth, "loss: 10 values from 1 to 10, least 90 at 10, most 99 at 1, last 90; 10 points\nval_acc: 5 values from 2 to 10, least 0.5 at 2, most 0.5 at 2, last 0.5; 5 points\n", 4)
	m.interrupt(fourth)
	fifth := m.start(id, nil)
	m.write(fifth, "a.csv", table(9, 12, 0))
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
	m, undisturbed := attempts(t, map[string]string{"a.csv": rows(1, n)})
	id := m.submit()
	first := m.start(id, nil)
	m.write(first, "a.csv", rows(1, cut+100))
	m.interrupt(first)
	// It counts from the beginning for its first row, as after an evaluation of the loaded model.
	second := m.start(id, nil)
	m.write(second, "a.csv", strings.Replace(rows(cut, n), "\n", "\n0,9\n", 1))
	for _, q := range []curves.MetricsRequest{
		{From: math.Inf(-1), To: math.Inf(1), Points: 20_000, Smoothing: 0.99}, {From: math.Inf(-1), To: math.Inf(1), Points: 300, Smoothing: 0.9}, {From: cut - 50, To: cut + 50, Points: 300, Smoothing: 0.9},
	} {
		ask := func(token fsm.Token) api.MetricSeries {
			t.Helper()
			q.Attempt = m.View().Attempt(token)
			got, err := curves.Joined(t.Context(), m.charts, q)
			if err != nil || len(got.Series) != 1 {
				t.Fatal(got, err)
			}
			return got.Series[0]
		}
		whole, joined := ask(undisturbed.Token), ask(second.Token)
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
