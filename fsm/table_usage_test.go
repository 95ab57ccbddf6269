package fsm_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
)

// summed sums usage by key, omitting keys without usage.
func summed(v fsm.View, now time.Time) map[fsm.UsageKey]fsm.Used {
	all := map[fsm.UsageKey]fsm.Used{}
	v.Usage(0, now, func(k fsm.UsageKey, u fsm.Used) {
		sum := all[k]
		sum.Add(u)
		all[k] = sum
	})
	return all
}

// usage lists the usage by day.
func usage(v fsm.View, now time.Time) string {
	all := summed(v, now)
	var lines []string
	for _, k := range slices.SortedFunc(maps.Keys(all), func(a, b fsm.UsageKey) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) }) {
		u := all[k]
		span := func(m fsm.Millis) string {
			if m == 0 {
				return ""
			}
			return (time.Duration(m) * time.Millisecond).String()
		}
		line := fmt.Sprintf("%s %s %s %s%s", k.Day.Begin().Format(time.DateOnly), k.User, k.Project, k.Node,
			flags("runs", u.Runs, "starts", u.Starts, "waited", span(u.Waited), "GPUs", span(u.GPUTime), "measured", span(u.Measured), "idle", span(u.Idle)))
		for _, class := range slices.Sorted(maps.Keys(u.Ended)) {
			line += fmt.Sprintf(", %d %s", u.Ended[class], class)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

// Usage from before Version6 is known after the upgrade, and nothing is counted twice.
func TestUsageBeforeTheUpgrade(t *testing.T) {
	l := foundedAs(t, 5)
	s := sweep(3)
	s.Retries = 1
	l.ok(&fsm.Submit{Spec: s})
	l.now = l.now.Add(time.Hour)
	first := l.run(1, "a", "a-0", "a-1")
	l.now = l.now.Add(30 * time.Hour)
	l.ok(&fsm.Finish{Token: first, Node: "a", Class: fsm.ClassUserError})
	l.now = l.now.Add(time.Hour)
	l.run(1, "a", "a-0")
	l.run(2, "a", "a-1")
	l.now = l.now.Add(time.Minute)
	before := summed(l.state.View(), l.now)
	now := l.now
	if len(before) == 0 {
		t.Fatal("version 5 tells nothing of its attempts")
	}
	l.ok(&fsm.Raise{Version: 6})
	if diff := cmp.Diff(before, summed(l.state.View(), now)); diff != "" {
		t.Errorf("the upgrade has changed the past (-before +after):\n%s", diff)
	}
	l.now = l.now.Add(time.Hour)
	third := l.state.View().UsedBy(l.experiment(3), l.now)
	if want := fsm.Millis((33*time.Hour + time.Minute).Milliseconds()); third.Waited != want {
		t.Errorf("what waits since before the upgrade has waited %d ms, want %d", third.Waited, want)
	}
	l.ok(&fsm.Finish{Token: l.experiment(1).Token, Node: "a", Class: fsm.ClassCompleted})
	one := l.state.View().UsedBy(l.experiment(1), l.now)
	if want := fsm.Millis((60*time.Hour + 61*time.Minute).Milliseconds()); one.GPUTime != want || one.Starts != 2 {
		t.Errorf("after its second attempt it has used %+v, want %d ms of GPUs", one, want)
	}
}

// A dependent experiment's wait starts when its dependency ends.
func TestWaitingBeginsWithTheTurn(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.submit(1)
	s := sweep(1)
	s.After = []uint64{1}
	l.ok(&fsm.Submit{Spec: s})
	token := l.run(1, "a", "a-0")
	l.now = l.now.Add(10 * time.Hour)
	if u := l.state.View().UsedBy(l.experiment(2), l.now); u.Waited != 0 {
		t.Errorf("it has waited %d ms while the other one runs", u.Waited)
	}
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
	l.now = l.now.Add(time.Minute)
	if u := l.state.View().UsedBy(l.experiment(2), l.now); u.Waited != 60_000 {
		t.Errorf("it has waited %d ms after the other one's end, want 60000", u.Waited)
	}
	l.run(2, "a", "a-0")
	if u := l.state.View().UsedBy(l.experiment(2), l.now.Add(time.Hour)); u.Waited != 60_000 {
		t.Errorf("it had waited %d ms when it started, want 60000", u.Waited)
	}
}

// When a state that was years ahead is set back, its usage moves back to today as well.
func TestUsageOfAWrongClock(t *testing.T) {
	l := foundedAs(t, fsm.Newest)
	l.submit(1)
	today := l.now
	l.now = l.now.Add(1000 * 24 * time.Hour)
	token := l.run(1, "a", "a-0")
	l.now = l.now.Add(36 * time.Hour)
	l.ok(&fsm.Finish{Token: token, Node: "a", Class: fsm.ClassCompleted})
	l.now = today.Add(time.Minute)
	l.ok(&fsm.SetClock{})
	var gpus fsm.Millis
	for k, u := range summed(l.state.View(), l.now) {
		if gpus += u.GPUTime; k.Day > fsm.DayOf(l.now) {
			t.Errorf("something was used on %s, which is to come", k.Day.Begin())
		}
	}
	if want := fsm.Millis((36 * time.Hour).Milliseconds()); gpus != want {
		t.Errorf("%d ms of GPUs, want %d", gpus, want)
	}
}

// usage checks that the stored usage matches the attempts, to the millisecond.
func (w *witness) usage(v fsm.View) {
	now := v.Time().Add(time.Hour)
	var want, got fsm.Used
	for e := range v.Experiments() {
		for a := range v.Attempts(e.ID) {
			if a.StartedAt.IsZero() || (e.Origin != "" && a.Number == 1) {
				continue
			}
			want.Starts++
			for _, p := range a.Parts() {
				end := p.EndedAt
				if p.Open() {
					end = now
				}
				want.GPUTime += fsm.Millis(end.Sub(a.StartedAt).Milliseconds()) * fsm.Millis(len(p.GPUs))
			}
		}
	}
	for k, u := range summed(v, now) {
		if got.Add(u); u.Idle > u.Measured || u.Measured > u.GPUTime || u.Idle < 0 {
			w.failf("%+v: idle for longer than measured, or measured for longer than held: %+v", k, u)
		}
	}
	if got.Starts != want.Starts || got.GPUTime != want.GPUTime {
		w.failf("the state says %d starts and %d ms of GPUs, its attempts say %d and %d", got.Starts, got.GPUTime, want.Starts, want.GPUTime)
	}
}
