package sched_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
)

const (
	noKernel  = "RuntimeError: CUDA error: no kernel image is available for execution on the device"
	noLibrary = "ImportError: libGL.so.1: cannot open shared object file: No such file or directory"
)

// mixedLab returns a cluster of machines gpu1, gpu2 and so on, each given by the compute
// capabilities of its GPUs. All have the environment "env", which was read on a machine without
// GPUs.
func mixedLab(t *testing.T, built fsm.Platform, machines ...string) *world {
	w := newWorld(t)
	w.join(fsm.Node{ID: "login", Name: "login"})
	w.addEnvironment(scenarioTree{Name: "env", GiB: 1, On: "login", Platform: built})
	w.now = w.now.Add(time.Second)
	for i, machine := range machines {
		capabilities := strings.Fields(machine)
		n := gpuNode(fmt.Sprint("gpu", i+1), len(capabilities), "", 24*gib)
		for j, c := range capabilities {
			n.GPUs[j].Name = "Model " + c
			n.GPUs[j].Capability = c
		}
		w.join(n)
		w.complete(sched.Copy{Tree: "env", Node: n.ID})
	}
	return w
}

// behavior says how an attempt ends on a GPU. The zero Finish is success.
type behavior func(a *fsm.Attempt, g fsm.GPU) fsm.Finish

func failure(text string, kind fsm.Mismatch) fsm.Finish {
	return fsm.Finish{Class: fsm.ClassUserError, Message: message.Plain(text), Mismatch: kind, ExitCode: new(1)}
}

func withoutKernelsFor(capabilities ...string) behavior {
	return func(_ *fsm.Attempt, g fsm.GPU) fsm.Finish {
		if slices.Contains(capabilities, g.Capability) {
			return failure(noKernel, fsm.MismatchKernels)
		}
		return fsm.Finish{}
	}
}

// runAll ends the oldest attempt and plans again, until nothing runs. It returns the number of
// failed attempts.
func (w *world) runAll(run behavior) (failed int) {
	w.t.Helper()
	for range 200 {
		for p := w.plan(); len(p.Excuses)+len(p.GiveUps)+len(p.Releases) > 0; p = w.plan() {
			for _, x := range p.Excuses {
				w.do(&fsm.Excuse{Node: x.Node, Experiments: x.Experiments})
			}
			for _, c := range p.GiveUps {
				w.do(&c)
			}
			if len(p.Releases) > 0 {
				w.do(&fsm.Release{Experiments: p.Releases})
			}
		}
		w.settle()
		open := slices.Collect(w.state.View().Open(""))
		if len(open) == 0 {
			return failed
		}
		a := slices.MinFunc(open, func(a, b *fsm.Attempt) int { return int(a.Token.Index) - int(b.Token.Index) })
		w.now = w.now.Add(time.Second)
		for _, p := range a.Parts() {
			finish := fsm.Finish{Class: fsm.ClassCompleted}
			for _, g := range w.state.View().Node(p.Node).GPUs {
				if f := run(a, g); slices.Contains(p.GPUs, g.UUID) && f.Class != "" {
					finish = f
				}
			}
			finish.Token = a.Token
			finish.Node = p.Node
			if finish.Class != fsm.ClassCompleted {
				failed++
			}
			w.do(&finish)
		}
	}
	w.t.Fatalf("the experiments do not end")
	return failed
}

func (w *world) wantStatuses(want map[fsm.Status]int) {
	w.t.Helper()
	got := map[fsm.Status]int{}
	for e := range w.state.View().Experiments() {
		got[e.Status]++
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		w.t.Fatalf("the experiments are %v, want %v", got, want)
	}
}

func (w *world) wantMessage(id uint64, part string) {
	w.t.Helper()
	if got := w.state.View().Experiment(id).Message.String(); !strings.Contains(got, part) {
		w.t.Fatalf("experiment %d says %q, want %q in it", id, got, part)
	}
}

func wantFailedAttempts(t *testing.T, got, want int) {
	t.Helper()
	if got != want {
		t.Fatalf("%d attempts failed, want %d", got, want)
	}
}

func TestSweepsCompleteBesideUnsuitableGPUs(t *testing.T) {
	const oneOfFour = "12.0 8.6 8.6 8.6"
	for _, tt := range []struct {
		name     string
		built    fsm.Platform
		machines []string
		spec     fsm.Spec
		uses     []string
		failed   int
	}{
		{"known targets", fsm.Platform{CUDA: "12.8", Targets: "sm_80 sm_90"}, []string{oneOfFour}, gpus(1), []string{"env"}, 0},
		{"an old CUDA", fsm.Platform{CUDA: "12.4"}, []string{oneOfFour}, gpus(1), []string{"env"}, 0},
		{"an extension", fsm.Platform{CUDA: "12.8", Targets: "sm_80 sm_120"}, []string{oneOfFour}, gpus(1), []string{"env"}, 1},
		{"no snapshot", fsm.Platform{}, []string{oneOfFour}, gpus(1), nil, 1},
		{"two GPUs for each run", fsm.Platform{}, []string{oneOfFour}, gpus(2), []string{"env"}, 1},
		{"a gang", fsm.Platform{}, []string{"12.0 8.6", "8.6"}, gang(2, 1), []string{"env"}, 1},
		{"the model on another machine", fsm.Platform{}, []string{"12.0", "12.0", "8.6"}, fsm.Spec{Device: gpus(1).Device, MaxParallel: 1}, []string{"env"}, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := mixedLab(t, tt.built, tt.machines...)
			w.submit(w.using(tt.spec, tt.uses...), 20)
			wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), tt.failed)
			w.wantStatuses(map[fsm.Status]int{fsm.Completed: 20})
		})
	}
}

func TestHowAvoidanceEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(w *world, next *fsm.Spec)
		failed int
	}{
		"another submission still avoids": {func(*world, *fsm.Spec) {}, 0},
		"a new snapshot": {func(w *world, next *fsm.Spec) {
			w.addEnvironment(scenarioTree{Name: "new", On: "gpu1"})
			*next = w.using(gpus(1), "new")
		}, 1},
		"machine resume": {func(w *world, _ *fsm.Spec) { w.do(&fsm.Drain{Node: "gpu1"}) }, 1},
		"a day":          {func(w *world, _ *fsm.Spec) { w.now = w.now.Add(24 * time.Hour) }, 1},
		"naming the GPU": {func(_ *world, next *fsm.Spec) {
			next.Device.Node = "gpu1"
			next.Device.Indexes = []int{0}
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := mixedLab(t, fsm.Platform{}, "12.0 8.6")
			next := w.using(gpus(1), "env")
			w.submit(next, 1)
			wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), 1)
			tt.change(w, &next)
			w.submit(next, 1)
			wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), tt.failed)
		})
	}
}

func TestRunsFailIfNothingSuits(t *testing.T) {
	w := mixedLab(t, fsm.Platform{CUDA: "12.4"}, "12.0 12.0 12.0 12.0")
	w.submit(w.using(gpus(1), "env"), 6)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), 6)
	w.wantStatuses(map[fsm.Status]int{fsm.Failed: 6})
	w.wantMessage(6, noKernel+"; no other GPU or machine suits this run")

	// Neither a retry nor another program in the environment is refused.
	w.do(&fsm.Retry{Experiments: []uint64{1}})
	w.submit(w.using(gpus(1), "env"), 1)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor()), 0)
	w.wantStatuses(map[fsm.Status]int{fsm.Failed: 5, fsm.Completed: 2})
}

func TestAGuessGivesWayBeforeARunFails(t *testing.T) {
	w := mixedLab(t, fsm.Platform{CUDA: "12.4"}, "12.0 8.6")
	w.submit(w.using(gpus(1), "env"), 1)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("8.6")), 1)
	w.wantStatuses(map[fsm.Status]int{fsm.Completed: 1})
}

func TestARunWaitsForADrainedMachineThatSuits(t *testing.T) {
	w := mixedLab(t, fsm.Platform{}, "12.0", "8.6")
	w.do(&fsm.Drain{Node: "gpu2", On: true})
	w.submit(w.using(gpus(1), "env"), 1)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), 1)
	w.wantStatuses(map[fsm.Status]int{fsm.Pending: 1})
	w.do(&fsm.Remove{Node: "gpu2"})
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("12.0")), 0)
	w.wantStatuses(map[fsm.Status]int{fsm.Failed: 1})
}

func TestAMissingLibraryExcludesTheMachine(t *testing.T) {
	run := func(a *fsm.Attempt, _ fsm.GPU) fsm.Finish {
		if a.Node == "gpu3" {
			return fsm.Finish{}
		}
		return failure(noLibrary, fsm.MismatchLibrary)
	}
	spec := fsm.Spec{Device: gpus(1).Device, MaxParallel: 1}
	w := mixedLab(t, fsm.Platform{}, "8.6 8.9", "8.6", "8.6")
	w.submit(w.using(spec, "env"), 5)
	wantFailedAttempts(t, w.runAll(run), 2)
	w.wantStatuses(map[fsm.Status]int{fsm.Completed: 5})

	w.do(&fsm.Drain{Node: "gpu3", On: true})
	id := w.submit(w.using(spec, "env"), 1)[0]
	if got := sched.Why(w.input(), id).Nodes[0].Sentence.In(message.English); !strings.Contains(got, "or compiler") {
		t.Errorf("the reason for gpu1 is %q", got)
	}

	// An image brings its own libraries.
	w = mixedLab(t, fsm.Platform{}, "8.6", "8.6", "8.6")
	spec.Image = "pytorch/pytorch"
	spec.Command = []string{"python", "train.py"}
	w.submit(spec, 1)
	wantFailedAttempts(t, w.runAll(run), 1)
	w.wantStatuses(map[fsm.Status]int{fsm.Failed: 1})
}

func TestTheSameMismatchOnUnlikeMachinesIsThePrograms(t *testing.T) {
	w := mixedLab(t, fsm.Platform{}, "7.0", "8.0", "8.6", "9.0")
	w.submit(w.using(gpus(1), "env"), 1)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("7.0", "8.0", "8.6", "9.0")), 2)
	w.wantMessage(1, "this happened on gpu1 and gpu2")

	// The machine on which the environment was built is still tried.
	w = mixedLab(t, fsm.Platform{}, "7.0", "8.0", "8.6")
	w.do(&fsm.RegisterTree{Tree: w.state.View().Tree("env").TreeInfo, Node: "gpu3", Home: "/home/ana"})
	w.submit(w.using(gpus(1), "env"), 1)
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("7.0", "8.0")), 2)
	w.wantStatuses(map[fsm.Status]int{fsm.Completed: 1})
}

func TestALongRunSurvivesMeetingMismatchesAgain(t *testing.T) {
	w := mixedLab(t, fsm.Platform{}, "7.0", "12.0", "8.6")
	w.submit(w.using(gpus(1), "env"), 1)
	run := func(node string, length time.Duration, finish fsm.Finish) {
		if p := w.plan(); len(p.GiveUps) > 0 {
			t.Fatalf("the run is given up: %s", p.GiveUps[0].Reason)
		}
		finish.Token = w.do(&fsm.Assign{Experiment: 1, Node: node, GPUs: []string{node + "-0"}}).Token
		finish.Node = node
		w.start(w.current(1))
		w.now = w.now.Add(length)
		w.do(&finish)
	}
	for range 4 {
		run("gpu3", 25*time.Hour, fsm.Finish{Class: fsm.ClassPreempted})
		run("gpu1", time.Second, failure(noKernel, fsm.MismatchKernels))
		run("gpu2", time.Second, failure(noKernel, fsm.MismatchKernels))
	}
	wantFailedAttempts(t, w.runAll(withoutKernelsFor("7.0", "12.0")), 0)
	w.wantStatuses(map[fsm.Status]int{fsm.Completed: 1})
}

func typo(a *fsm.Attempt, _ fsm.GPU) fsm.Finish {
	return failure(fmt.Sprintf("train.py: error: unrecognized arguments: --learning_rat=%g", 1e-5*float64(a.Experiment*a.Experiment)), "")
}

func TestATypoCostsOneAttemptForEachRun(t *testing.T) {
	for name, resume := range map[string]func(w *world, held []uint64){
		"released": func(w *world, held []uint64) { w.do(&fsm.Release{Experiments: held}) },
		"expired":  func(w *world, _ []uint64) { w.now = w.now.Add(w.plan().Wake) },
	} {
		t.Run(name, func(t *testing.T) {
			// The first machine gets all runs until it looks faulty.
			w := mixedLab(t, fsm.Platform{}, "8.6 8.6", "8.6 8.6")
			for _, uuid := range []string{"gpu2-0", "gpu2-1"} {
				w.card(uuid, func(h *sched.GPUHealth) { h.MemoryUsed = 2 * gib })
			}
			w.submit(fsm.Spec{Device: gpus(1).Device, MaxParallel: 2}, 8)
			wantFailedAttempts(t, w.runAll(typo), 6)
			w.wantStatuses(map[fsm.Status]int{fsm.Failed: 6, fsm.Held: 2})
			w.wantMessage(8, "the sweep fails on gpu1 and gpu2 with: train.py: error")
			resume(w, []uint64{7, 8})
			wantFailedAttempts(t, w.runAll(typo), 2)
			w.wantStatuses(map[fsm.Status]int{fsm.Failed: 8})
		})
	}
}

func TestASweepThatMayWorkIsNotHeld(t *testing.T) {
	for name, tt := range map[string]struct {
		run    behavior
		failed int
	}{
		"after a success": {func(a *fsm.Attempt, g fsm.GPU) fsm.Finish {
			return map[uint64]fsm.Finish{2: typo(a, g), 3: typo(a, g)}[a.Experiment]
		}, 2},
		"after different errors": {func(a *fsm.Attempt, g fsm.GPU) fsm.Finish {
			return map[uint64]fsm.Finish{1: typo(a, g), 2: failure("KeyError: 'lr'", "")}[a.Experiment]
		}, 2},
		"once a slower run succeeds": {func(a *fsm.Attempt, g fsm.GPU) fsm.Finish {
			return map[uint64]fsm.Finish{1: typo(a, g), 2: typo(a, g)}[a.Experiment]
		}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			w := mixedLab(t, fsm.Platform{}, "8.6", "8.6", "8.6")
			w.submit(gpus(1), 8)
			wantFailedAttempts(t, w.runAll(tt.run), tt.failed)
			w.wantStatuses(map[fsm.Status]int{fsm.Failed: 2, fsm.Completed: 6})
			if halted := w.state.View().Batch(1).Halted; halted != strings.HasPrefix(name, "once") {
				t.Errorf("halted is %v", halted)
			}
		})
	}
}

func TestRunsOfABrokenMachineAreRepeatedOnceTheProgramWorks(t *testing.T) {
	w := mixedLab(t, fsm.Platform{}, "8.6 8.6 8.6", "8.6")
	w.submit(gpus(1), 10)
	w.runAll(func(a *fsm.Attempt, _ fsm.GPU) fsm.Finish {
		return map[string]fsm.Finish{"gpu1": failure("FileNotFoundError: /data", "")}[a.Node]
	})
	w.wantStatuses(map[fsm.Status]int{fsm.Completed: 10})
}

func TestWhichGPUsAnEnvironmentIsBuiltFor(t *testing.T) {
	all := []string{"3.7", "6.1", "7.0", "7.5", "8.0", "8.9", "9.0", "10.0", "10.3", "12.0", "12.1"}
	for built, want := range map[fsm.Platform]string{
		{CUDA: "10.2"}: "3.7 6.1 7.0 7.5",
		{CUDA: "11.3"}: "3.7 6.1 7.0 7.5 8.0 8.9",
		{CUDA: "12.4"}: "6.1 7.0 7.5 8.0 8.9 9.0",
		{CUDA: "13.0"}: "7.5 8.0 8.9 9.0 10.0 10.3 12.0 12.1",
		{CUDA: "12.8", Targets: "sm_75 sm_86 sm_120"}:   "7.5 8.9 12.0 12.1",
		{CUDA: "12.4", Targets: "sm_70 compute_90"}:     "7.0 7.5 9.0",
		{CUDA: "10.2", Targets: "sm_37 compute_37"}:     "3.7",
		{CUDA: "13.0", Targets: "compute_100f sm_120a"}: "10.0 10.3 12.0",
		{}: strings.Join(all, " "),
	} {
		w := mixedLab(t, built, strings.Join(all, " "))
		w.submit(w.using(gpus(1), "env"), len(all))
		var got []string
		for _, a := range w.plan().Assignments {
			i := slices.IndexFunc(w.state.View().Node("gpu1").GPUs, func(g fsm.GPU) bool { return g.UUID == a.GPUs[0] })
			got = append(got, all[i])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v runs on %v, want %s", built, got, want)
		}
	}
}

func TestBlamingOneOfSeveralModelsIsLabelledAGuess(t *testing.T) {
	for machine, guessed := range map[string]bool{"12.0 12.0": false, "12.0 8.6": true} {
		w := mixedLab(t, fsm.Platform{}, machine)
		spec := fsm.Spec{Device: fsm.Device{Kind: fsm.DeviceGPU, Count: 2}}
		id := w.submit(spec, 1)[0]
		w.settle()
		a := w.current(id)
		finish := failure(noKernel, fsm.MismatchKernels)
		w.join(gpuNode("other", 2, "RTX 3090", 24*gib))
		w.submit(spec, 1)
		w.settle()
		finish.Token = a.Token
		finish.Node = a.Node
		w.do(&finish)
		reason := sched.Reasons(w.input(), []uint64{id})[id].String()
		if !strings.Contains(reason, "no kernels for Model 12.0") || strings.Contains(reason, "a guess") != guessed {
			t.Errorf("with GPUs %s: %s", machine, reason)
		}
	}
}

// invalidate reports an experiment's attempt as invalid, and rejects it if other hardware may run
// it, as a worker does. It reports whether the attempt was rejected.
func (w *world) invalidate(id uint64) bool {
	w.t.Helper()
	a := w.current(id)
	why := message.Plain(noKernel)
	w.do(&fsm.Observe{Token: a.Token, Node: a.Node, Mismatch: fsm.MismatchKernels, Invalid: why})
	if !sched.HasOtherHardware(w.state.View(), w.current(id)) {
		return false
	}
	w.do(&fsm.Observe{Token: a.Token, Node: a.Node, Rejected: why})
	w.end(id, fsm.ClassPreempted)
	return true
}

func TestAnInvalidAttemptMovesToOtherHardware(t *testing.T) {
	for machines, want := range map[string]string{
		"12.0":           "gpu1-0",
		"12.0,12.0":      "gpu1-0",
		"12.0 12.0 8.6":  "gpu1-0 gpu1-2",
		"12.0,12.0,8.6":  "gpu1-0 gpu3-0",
		"12.0,8.6,8.6,7": "gpu1-0 gpu2-0 gpu4-0",
	} {
		w := mixedLab(t, fsm.Platform{}, strings.Split(machines, ",")...)
		id := w.submit(w.using(gpus(1), "env"), 1)[0]
		var got []string
		for moved := true; moved && len(got) < 5; moved = w.invalidate(id) {
			w.settle()
			got = append(got, w.current(id).GPUs...)
		}
		if strings.Join(got, " ") != want || !w.current(id).Open() {
			t.Errorf("with GPUs %s it ran on %v, want %s", machines, got, want)
		}
	}
}

func TestAnExpiredMismatchLeavesOtherHardware(t *testing.T) {
	w := mixedLab(t, fsm.Platform{}, "12.0", "8.6")
	id := w.submit(w.using(gpus(1), "env"), 1)[0]
	w.settle()
	w.invalidate(id)
	w.settle()
	w.now = w.now.Add(25 * time.Hour)
	if !w.invalidate(id) {
		t.Fatal("gpu1 is still avoided after a day")
	}
	if w.settle(); w.current(id).Node != "gpu1" || w.invalidate(id) {
		t.Errorf("it should stay on gpu1, which has rejected it before: %+v", w.current(id))
	}
}
