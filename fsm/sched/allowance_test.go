package sched_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// For any running and pending work, no user or project is assigned more GPUs than its limit allows,
// and the plan is final unless it reorders the queue. Work that started before a limit was set
// continues.
func TestPlansKeepToLimits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		subjects := []fsm.Subject{{}, {User: "ana"}, {User: "bob"}, {Project: "p"}, {Project: "default"}}
		for _, s := range subjects {
			if most := int64(rapid.IntRange(-2, 6).Draw(t, "limit of "+s.User+s.Project)); most >= fsm.Unlimited {
				w.do(&fsm.SetLimit{Limit: fsm.Limit{Subject: s, GPUs: &most}})
			}
		}
		for _, by := range []string{"ana", "bob"} {
			w.by = by
			spec := drawSpec(t, w)
			spec.Project = rapid.SampledFrom([]string{"p", ""}).Draw(t, "project")
			w.try(&fsm.Submit{Spec: spec}) // rejected if it could never start
		}
		before := w.state.View().GPUsInUse()
		queue := w.state.View().Queue()
		w.carry(sched.Make(w.input()).Assignments)
		view := w.state.View()
		for s, used := range view.GPUsInUse() {
			if in := view.LimitsOf(s); used > before[s] && !in.GPUs.Allows(used) {
				t.Fatalf("%+v uses %d GPUs after %d, and may use %d", s, used, before[s], in.GPUs.Most)
			}
		}
		// A start raises its user's usage, so another user's experiment may now precede a claim.
		place := map[uint64]int{}
		for i, q := range queue {
			place[q.ID] = i
		}
		sameOrder := slices.IsSortedFunc(view.Queue(), func(a, b *fsm.Queued) int { return place[a.ID] - place[b.ID] })
		if again := sched.Make(w.input()); sameOrder && len(again.Assignments) != 0 {
			t.Fatalf("the same moment gives %+v more", again.Assignments)
		}
	})
}

// A large experiment eventually starts, even though its user always has small ones that would use
// up the limit first.
func TestLargeOneIsNotStarvedByALimit(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 8, "RTX 4090", 24*gib))
	most := int64(4)
	w.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: &most}})
	w.submit(gpus(1), 3)
	w.carry(sched.Make(w.input()).Assignments)
	large := w.submit(gpus(4), 1)[0]
	for round := range 10 {
		w.submit(gpus(1), 2)
		w.carry(sched.Make(w.input()).Assignments)
		if w.state.View().Experiment(large).Status == fsm.Running {
			return
		}
		for a := range w.state.View().Open("") {
			w.end(a.Experiment, fsm.ClassCompleted)
			break
		}
		if round == 9 {
			t.Error(sched.Reason(w.input(), large))
		}
	}
}

// A preview counts the user's current usage and reports which limit the remaining experiments wait
// for.
func TestPreviewKnowsLimits(t *testing.T) {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 8, "RTX 4090", 24*gib))
	most := int64(3)
	w.do(&fsm.SetLimit{Limit: fsm.Limit{GPUs: &most}})
	w.submit(gpus(1), 1)
	w.carry(sched.Make(w.input()).Assignments)
	spec := gpus(1)
	for _, c := range []struct {
		user string
		want string
	}{
		{"ana", "2 of 5 now; 3 would wait: GPU limit reached: ana is using 3 of 3 GPUs (the per-user limit)"},
		{"bob", "3 of 5 now; 2 would wait: GPU limit reached: bob is using 3 of 3 GPUs (the per-user limit)"},
	} {
		f := sched.Preview(w.input(), c.user, &spec, 5)
		if got := fmt.Sprintf("%d of 5 now; %s", f.Now, f.Waiting); got != c.want {
			t.Errorf("%s: %s, want %s", c.user, got, c.want)
		}
	}
}
