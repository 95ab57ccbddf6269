package sched_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
)

// drawRunsWithInputs makes a small cluster with datasets, an environment, and a queue that uses
// them. If healthy is set, every machine can get every tree.
func drawRunsWithInputs(t *rapid.T, healthy bool) *world {
	w := newWorld(t)
	var nodes []string
	for i := range rapid.IntRange(2, 4).Draw(t, "nodes") {
		n := gpuNode(fmt.Sprintf("n%d", i), rapid.IntRange(1, 3).Draw(t, "gpus"), "RTX 4090", 24*gib)
		if !healthy {
			n.Platform.Arch = rapid.SampledFrom([]string{"", "amd64", "amd64", "arm64"}).Draw(t, "arch")
		}
		w.join(n)
		nodes = append(nodes, n.ID)
		if healthy {
			continue
		}
		w.drawHealth(t, n)
		h := w.health[n.ID]
		h.Inputs = scenarioInputs{
			RoomGiB:     new(rapid.SampledFrom([]int64{0, 6, 60, 2000}).Draw(t, "room")),
			Directories: rapid.MapOf(rapid.Just("/local"), rapid.Bool()).Draw(t, "directories"),
		}.inputStatus()
		w.health[n.ID] = h
	}
	node := rapid.SampledFrom(nodes)
	trees := []string{"cats", "pets", "torch"}
	for _, name := range trees[:2] {
		w.addDataset(scenarioTree{Name: name, GiB: rapid.SampledFrom([]uint64{0, 5, 50, 500}).Draw(t, "size"), On: node.Draw(t, "holder")})
	}
	w.addEnvironment(scenarioTree{Name: "torch", GiB: 5, On: node.Draw(t, "holder"), Platform: fsm.Platform{Arch: "amd64"}})
	for range rapid.IntRange(1, 8).Draw(t, "submissions") {
		s := gang(rapid.SampledFrom([]int{1, 1, 1, 2}).Draw(t, "machines"), rapid.SampledFrom([]int{0, 1, 1, 1}).Draw(t, "count"))
		if !healthy {
			s = drawSpec(t, w)
			if rapid.IntRange(0, 5).Draw(t, "local") == 0 {
				s.LocalData = []string{"/local"}
			}
		}
		s.TimeLimit = fsm.Duration(rapid.SampledFrom([]time.Duration{0, time.Minute, 10 * time.Hour}).Draw(t, "limit"))
		uses := slices.DeleteFunc(slices.Clone(trees), func(name string) bool {
			return !rapid.Bool().Draw(t, "uses") || w.state.View().Tree(name) == nil
		})
		w.submit(w.using(s, uses...), rapid.SampledFrom([]int{1, 1, 4}).Draw(t, "times"))
		w.now = w.now.Add(rapid.SampledFrom([]time.Duration{time.Second, time.Minute}).Draw(t, "later"))
		if healthy || rapid.Bool().Draw(t, "plan") {
			continue
		}
		w.order(w.plan())
		w.carryOut(t)
		for _, c := range w.wanted() {
			switch rapid.IntRange(0, 3).Draw(t, "copy") {
			case 0:
				w.complete(c)
			case 1:
				w.fail(c)
			}
		}
	}
	return w
}

// wanted returns the copies that the state asks for.
func (w *world) wanted() (list []sched.Copy) {
	for tree := range w.state.View().Trees() {
		for _, h := range tree.Holders {
			if h.State == fsm.HolderWanted {
				list = append(list, sched.Copy{Tree: tree.ID, Node: h.Node})
			}
		}
	}
	return list
}

func TestRunsStartOnlyWithTheirData(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawRunsWithInputs(t, false)
		view := w.state.View()
		plan := w.plan()
		for _, a := range plan.Assignments {
			spec := view.Spec(view.Experiment(a.Experiment))
			for _, s := range slots(a) {
				for _, in := range spec.On(view.Node(s.Node)).Inputs {
					if !view.Tree(in.Tree).CompleteOn(s.Node) {
						t.Fatalf("%+v starts without %s", a, in.Name())
					}
				}
				if len(spec.LocalData) > 0 && !w.health[s.Node].Inputs.Directories[sched.Directory{User: "ana", Path: "/local"}.Key()] {
					t.Fatalf("%+v starts without its directory", a)
				}
			}
		}
		w.carry(plan.Assignments)
	})
}

// A copy is asked for once, from a reachable holder, for a compatible machine that has room, and it
// is not called off while nothing changes.
func TestCopiesAreFeasibleAndStable(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawRunsWithInputs(t, false)
		var asked []sched.Copy
		for round := 0; ; round++ {
			view := w.state.View()
			plan := w.plan()
			if len(plan.Wanted)+len(plan.Unwanted) == 0 {
				break
			}
			for _, c := range plan.Wanted {
				tree := view.Tree(c.Tree)
				h := w.health[c.Node]
				online := func(h fsm.Holder) bool { return w.health[h.Node].Heard <= 3*time.Second }
				space := int64(tree.Bytes)
				for _, o := range distinctCopies(append(w.wanted(), plan.Wanted...)) {
					if o.Node == c.Node && o != c {
						space += int64(view.Tree(o.Tree).Bytes)
					}
				}
				switch {
				case slices.Contains(asked, c) || tree.CompleteOn(c.Node) || slices.Contains(w.wanted(), c):
					t.Fatalf("%+v is asked for again in round %d", c, round)
				case !slices.ContainsFunc(tree.Sources(), online) || h.Heard > 3*time.Second:
					t.Fatalf("%+v involves a machine that is offline", c)
				case tree.Kind == fsm.TreeEnvironment && view.Node(c.Node).Platform.Arch == "arm64":
					t.Fatalf("%+v goes to another architecture", c)
				case tree.Bytes > 0 && space > h.Inputs.Room:
					t.Fatalf("%+v needs %d bytes of %d", c, space, h.Inputs.Room)
				}
				asked = append(asked, c)
			}
			for _, c := range plan.Unwanted {
				if slices.Contains(asked, c) {
					t.Fatalf("%+v is called off in round %d, although nothing has changed", c, round)
				}
			}
			w.order(plan)
		}
	})
}

func distinctCopies(list []sched.Copy) (distinct []sched.Copy) {
	for _, c := range list {
		if !slices.Contains(distinct, c) {
			distinct = append(distinct, c)
		}
	}
	return distinct
}

// In a healthy lab every run starts with all its inputs, no machine receives a tree twice, and no
// copy is left at the end.
func TestEveryRunWithInputsStarts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawRunsWithInputs(t, true)
		for {
			w.settle()
			view := w.state.View()
			copies := w.wanted()
			open := slices.Collect(view.Open(""))
			for _, a := range open {
				for _, in := range view.Spec(view.Experiment(a.Experiment)).Inputs {
					for _, p := range a.Parts() {
						if !view.Tree(in.Tree).CompleteOn(p.Node) {
							t.Fatalf("experiment %d runs on %s without %s", a.Experiment, p.Node, in.Name())
						}
					}
				}
			}
			if len(view.Queue()) == 0 {
				if len(copies) > 0 {
					t.Fatalf("nothing waits, but %+v continue", copies)
				}
				return
			}
			if len(open)+len(copies) == 0 {
				t.Fatalf("nothing happens while experiments wait: %s", sched.Reason(w.input(), view.Queue()[0].ID))
			}
			w.now = w.now.Add(10 * time.Second)
			if i := rapid.IntRange(0, len(open)+len(copies)-1).Draw(t, "next"); i < len(open) {
				w.end(open[i].Experiment, fsm.ClassCompleted)
			} else {
				w.complete(copies[i-len(open)])
			}
		}
	})
}

// Runs that wait for a copy take nothing from the runs behind them.
func TestNoGPUWaitsForACopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.join(gpuNode("nas", 0, "", 0))
		cards := 0
		for i := range rapid.IntRange(1, 3).Draw(t, "nodes") {
			n := gpuNode(fmt.Sprintf("n%d", i), rapid.IntRange(1, 4).Draw(t, "gpus"), "RTX 4090", 24*gib)
			w.join(n)
			cards += len(n.GPUs)
		}
		w.addDataset(scenarioTree{Name: "pets", GiB: 50, On: "nas"})
		for range rapid.IntRange(1, 4).Draw(t, "submissions") {
			s := gang(rapid.IntRange(1, 2).Draw(t, "machines"), rapid.IntRange(1, 3).Draw(t, "count"))
			s.Priority = fsm.Priority(rapid.IntRange(0, 2).Draw(t, "priority"))
			w.submit(w.using(s, "pets"), 1)
		}
		w.settle()
		w.submit(gpus(1), cards)
		if p := w.plan(); len(p.Assignments) != cards || p.Promise != nil {
			t.Fatalf("%d GPUs are idle, but the plan is %+v", cards, p)
		}
	})
}

func TestEveryRunWithInputsHasAReason(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawRunsWithInputs(t, false)
		in := w.input()
		queue := in.View.Queue()
		if len(queue) == 0 {
			return
		}
		id := rapid.SampledFrom(queue).Draw(t, "experiment").ID
		one, two := decide(w, []uint64{id}), decide(w, []uint64{id})
		if diff := cmp.Diff(one, two); diff != "" {
			t.Fatal(diff)
		}
		why := one.Why[0]
		_, listed := sched.Copies(in, []uint64{id})[id]
		if why.Sentence.IsZero() || why.Sentence != one.Reasons[id] || listed != sched.IsCopying(why.Sentence) || listed != (why.Copying != nil) {
			t.Fatalf("the list says %q and has a copy: %t; why says %+v", one.Reasons[id], listed, why)
		}
	})
}

// holderAndIdle returns a lab of two machines with two GPUs each, of which gpu1 has a dataset.
func holderAndIdle(t fataler, size uint64) *world {
	w := newWorld(t)
	w.join(gpuNode("gpu1", 2, "RTX 4090", 24*gib))
	w.join(gpuNode("gpu2", 2, "RTX 4090", 24*gib))
	w.addDataset(scenarioTree{Name: "pets", GiB: size, On: "gpu1"})
	return w
}

// No single wait justifies the copy, but the sum of a long sweep's does.
func TestLongSweepOfShortRunsSpreads(t *testing.T) {
	for runs, copies := range map[int]int{20: 0, 1000: 1} {
		w := holderAndIdle(t, 500)
		s := w.using(gpus(1), "pets")
		s.TimeLimit = fsm.Duration(time.Minute)
		w.submit(s, runs)
		if got := w.plan().Wanted; len(got) != copies {
			t.Errorf("a sweep of %d runs causes the copies %+v, want %d", runs, got, copies)
		}
	}
}

func TestPreviewShowsCopies(t *testing.T) {
	w := holderAndIdle(t, 6)
	s := w.using(gpus(1), "pets")
	f := sched.Preview(w.input(), "ana", &s, 4)
	if want := "2 would wait for others to finish, or for a copy of dataset ana/pets to gpu2 (about 1m)"; f.Now != 2 || f.Waiting.String() != want {
		t.Errorf("%d would start and %q, want 2 and %q", f.Now, f.Waiting, want)
	}
	s.Device.Node = "gpu2"
	if got, want := sched.Preview(w.input(), "ana", &s, 1).Waiting.String(), "Waiting for a copy of dataset ana/pets to gpu2 (about 1m)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTimelineIncludesCopies(t *testing.T) {
	w := holderAndIdle(t, 100)
	w.submit(w.using(gpus(1), "pets"), 3)
	w.settle()
	want := w.now.Add(1024 * time.Second) // at the default rate
	if spans := sched.Predict(w.input()).GPUs["gpu2-0"]; len(spans) != 1 || spans[0].Experiment != 3 || !spans[0].From.Equal(want) {
		t.Errorf("the timeline is %+v, want experiment 3 from %s", spans, want)
	}
}

func TestUnchangedNoticesInputs(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world, *sched.InputStatus)
		same   bool
	}{
		"progress": {func(_ *world, x *sched.InputStatus) {
			x.Transfers = []sched.Transfer{{Tree: "pets", Done: 1, Total: 2}}
		}, true},
		"little room": {func(_ *world, x *sched.InputStatus) { x.Room -= mib }, true},
		"much room":   {func(_ *world, x *sched.InputStatus) { x.Room *= 2 }, false},
		"directory":   {func(_ *world, x *sched.InputStatus) { x.Directories = map[string]bool{"key": true} }, false},
		"complete":    {func(w *world, _ *sched.InputStatus) { w.complete(sched.Copy{Tree: "pets", Node: "gpu2"}) }, false},
		"failed":      {func(w *world, _ *sched.InputStatus) { w.fail(sched.Copy{Tree: "pets", Node: "gpu2"}) }, false},
	} {
		w := holderAndIdle(t, 5)
		h := w.health["gpu2"]
		h.Inputs = sched.InputStatus{Room: 100 * gib, RoomKnown: true}
		w.health["gpu2"] = h
		w.submit(w.using(gpus(1), "pets"), 3)
		w.settle()
		before := w.input()
		plan := w.plan()
		c.change(w, &h.Inputs)
		w.health = map[string]sched.Health{"gpu1": w.health["gpu1"], "gpu2": h}
		if got := sched.Unchanged(before, plan, w.input()); got != c.same {
			t.Errorf("%s: Unchanged is %t", name, got)
		}
	}
}

func TestALargeDatasetIsPreparedBeforeTheAssignment(t *testing.T) {
	w := holderAndIdle(t, 1)
	tree := scenarioTree{Name: "birds", GiB: 1}.info(fsm.TreeDataset)
	tree.Files = 20_000
	w.do(&fsm.AddDataset{Name: "birds", Node: "gpu1", Path: "/data/birds", Tree: tree})
	spec := w.using(gpus(1), "birds")
	if fit := sched.Preview(w.input(), "ana", &spec, 1); fit.Now != 1 {
		t.Errorf("the preview is %+v, want a start", fit)
	}
	id := w.submit(spec, 1)[0]
	report := func(user string) {
		h := w.health["gpu1"]
		h.Inputs.Directories = map[string]bool{sched.ViewKey(user, "birds"): true}
		w.health["gpu1"] = h
	}
	report("ben")
	if p := w.plan(); len(p.Assignments)+len(p.Wanted) > 0 {
		t.Errorf("got %+v, want neither an assignment nor a copy", p)
	}
	if got := sched.Why(w.input(), id).Sentence.String(); !strings.Contains(got, "waiting for gpu1 to prepare dataset ana/birds") {
		t.Errorf("the reason is %q", got)
	}
	report("ana")
	if got := w.plan().Assignments; len(got) != 1 || got[0].Node != "gpu1" {
		t.Errorf("got %+v, want an assignment to gpu1", got)
	}
}

func TestDirectoriesAreCheckedPerUser(t *testing.T) {
	w := holderAndIdle(t, 1)
	h := w.health["gpu2"]
	h.Inputs = scenarioInputs{Directories: map[string]bool{"/local": true}}.inputStatus()
	w.health["gpu2"] = h
	s := gpus(1)
	s.LocalData = []string{"/local"}
	for _, w.by = range []string{"ben", "ana"} {
		w.submit(s, 1)
	}
	if got := w.plan().Assignments; len(got) != 1 || got[0].Experiment != 2 || got[0].Node != "gpu2" {
		t.Errorf("got %+v, want only ana's experiment on gpu2", got)
	}
}

func TestARunWithoutAccessIsPassedOver(t *testing.T) {
	w := holderAndIdle(t, 1)
	name := fsm.DatasetName{Owner: "ana", Name: "pets"}
	w.do(&fsm.ShareDataset{Dataset: name, Lab: new(true)})
	s := w.using(gpus(1), "pets")
	for _, w.by = range []string{"ben", "ana"} {
		w.submit(s, 1)
	}
	w.do(&fsm.ShareDataset{Dataset: name, Private: true})
	if plan := w.plan(); len(plan.Assignments) != 1 || plan.Assignments[0].Experiment != 2 || len(plan.Wanted) > 0 {
		t.Errorf("got %+v, want only the start of ana's experiment", plan)
	}
	if why := sched.Why(w.input(), 1).Sentence; why.Code() != "data.unshared" {
		t.Errorf("the reason is %q", why)
	}
}

func BenchmarkMakeWithInputs(b *testing.B) {
	for _, batch := range []int{1, 10_000} {
		b.Run(fmt.Sprintf("batches of %d", batch), func(b *testing.B) {
			w := crowded(b, 0, 1)
			w.addDataset(scenarioTree{Name: "pets", GiB: 50, On: "gpu1"})
			for range 10_000 / batch {
				w.submit(w.using(gpus(1), "pets"), batch)
			}
			in := w.input()
			for b.Loop() {
				sched.Make(in)
			}
		})
	}
}
