package health

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// child starts a process that runs until the test ends.
func child(t *testing.T, env ...string) int {
	t.Helper()
	cmd := exec.Command("cat")
	cmd.Env = append([]string{"STARTED=yes"}, env...)
	input, err := cmd.StdinPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(input.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	})
	fixture.Until(t, "its environment", func() bool { return proc.Of(cmd.Process.Pid).Getenv("STARTED") != "" })
	return cmd.Process.Pid
}

func markOf(nonce string) string { return supervisor.MarkVariable + "=" + supervisor.Mark(nonce) }

func TestOwnersOfProcesses(t *testing.T) {
	above, marked := fsm.Token{Index: 1}, fsm.Token{Index: 2}
	o := Owners{marked: {Nonce: "n", Supervisor: supervisor.Proc{PID: -1}}}
	want := func(what string, pid int, token fsm.Token, visible bool) {
		t.Helper()
		if got, seen := o.of(pid); got != token || seen != visible {
			t.Errorf("%s is of %v, visible %t; want %v, %t", what, got, seen, token, visible)
		}
	}
	want("a process in Docker", child(t, markOf("n")), marked, true)
	want("a foreign process", child(t, "CVLAB_FENCE_TOKEN="+marked.String()), fsm.Token{}, true)
	want("a process of another namespace", 1<<30, fsm.Token{}, false)
	o[above] = supervisor.Life{Supervisor: supervisor.Proc{PID: os.Getppid()}}
	want("a grandchild with another's mark", child(t, markOf("n")), above, true)
}

func TestGPUUse(t *testing.T) {
	const own, neighbours, foreign, unseen = 1, 2, 3, 4
	holders := []*fsm.Attempt{{Token: fsm.Token{Index: own}}, {Token: fsm.Token{Index: neighbours}}}
	owner := func(pid int) (fsm.Token, bool) { return fsm.Token{Index: uint64(pid)}, pid != unseen }
	for name, c := range map[string]struct {
		holders   int
		processes []gpu.Process
		want      uint64
	}{
		"its processes add up":     {2, []gpu.Process{{PID: own, MemoryUsed: 1}, {PID: neighbours, MemoryUsed: 8}, {PID: own, MemoryUsed: 2}}, 3},
		"no figure, alone":         {1, []gpu.Process{{PID: own}}, 100},
		"no figure, a neighbour":   {2, []gpu.Process{{PID: own}}, 0},
		"no figure, a foreigner":   {1, []gpu.Process{{PID: own}, {PID: foreign}}, 0},
		"a node in a container":    {1, []gpu.Process{{PID: unseen, MemoryUsed: 90}}, 100},
		"the run before has ended": {1, []gpu.Process{{PID: unseen, Name: "python", MemoryUsed: 90}}, 0},
		"it has no process yet":    {1, nil, 0},
	} {
		if got := useOf(gpu.GPU{MemoryUsed: 100, Processes: c.processes}, holders[:c.holders], owner).bytes[holders[0].Token]; got != c.want {
			t.Errorf("%s: %d bytes, want %d", name, got, c.want)
		}
	}
}

func TestSharesAreEnforced(t *testing.T) {
	f := fixture.NewReplica(t)
	f.Must(&fsm.SetScheduling{Packing: new(true)})
	running := Owners{}
	var open []*fsm.Attempt
	var pids []int
	join := func() fsm.Token {
		id := f.Must(&fsm.Submit{Spec: fsm.Spec{Project: "p", Command: []string{"train"}, Device: fsm.Device{Kind: fsm.DeviceCPU}}}).Experiments[0]
		token := f.Must(&fsm.Assign{Experiment: id, Node: fixture.NodeA, GPUs: []string{"GPU-a0"}, Share: 4}).Token
		running[token] = supervisor.Life{Nonce: token.String(), Supervisor: supervisor.Proc{PID: -1}}
		open, pids = append(open, f.View().Attempt(token)), append(pids, child(t, markOf(token.String())))
		return token
	}
	var killed []string
	var refusal error
	m := &GPUMemory{State: f.State, Owners: func() Owners { return running }, Logger: fixture.Quiet(), Kill: func(_ context.Context, token, _ string) error {
		killed = append(killed, token)
		return refusal
	}}
	look := func(what string, state gpu.State, used []uint64, want ...string) gpu.Reading {
		t.Helper()
		g := gpu.GPU{UUID: "GPU-a0", State: state}
		for i, bytes := range used {
			g.Processes = append(g.Processes, gpu.Process{PID: pids[i], MemoryUsed: bytes})
		}
		r := gpu.Reading{GPUs: []gpu.GPU{g}}
		killed = nil
		if m.look(t.Context(), r); !slices.Equal(killed, want) {
			t.Errorf("%s: killed %v, want %v", what, killed, want)
		}
		return r
	}
	first := join()
	look("alone above its share", gpu.OK, []uint64{20})
	second := join()
	r := look("both at their shares", gpu.OK, []uint64{4, 4})
	if unassigned := OnWrongGPU(r, open, func(pid int) uint64 { return open[slices.Index(pids, pid)].Experiment }); unassigned != nil {
		t.Errorf("neighbors use the wrong GPU: %v", unassigned)
	}
	pids = append(pids, child(t))
	r = look("a foreign process", gpu.OK, []uint64{4, 4, 15})
	report := NewReport(r, &Outside{Open: func() []*fsm.Attempt { return open }, Owners: m.Owners})
	if got := report.GPUs[0].Foreign; len(got) != 1 || got[0].PID != pids[2] {
		t.Errorf("foreign are %v, want %d", got, pids[2])
	}
	look("old values", gpu.Suspect, []uint64{30, 4})
	refusal = errors.New("no answer")
	look("both above", gpu.OK, []uint64{5, 9}, second.String())
	refusal = nil
	look("the next try", gpu.OK, []uint64{5, 9}, second.String())
	look("beside one that is dying", gpu.OK, []uint64{5})
	f.Must(&fsm.Finish{Token: second, Node: fixture.NodeA, Class: fsm.ClassGPUOOM})
	look("alone again", gpu.OK, []uint64{5})
	if m.Peak(first) != 20 || m.Peak(second) != 0 {
		t.Errorf("the peaks are %d and %d, want 20 and none", m.Peak(first), m.Peak(second))
	}
}

func TestUnifiedMemoryIsTheRunsOwn(t *testing.T) {
	f := fixture.NewReplica(t)
	token := f.Assign(fixture.NodeA, "GPU-a0").Token
	running := Owners{token: {Nonce: "n", Supervisor: supervisor.Proc{PID: -1}}}
	m := &GPUMemory{State: f.State, Owners: func() Owners { return running }}
	processes := []gpu.Process{{PID: child(t, markOf("n")), MemoryUsed: 5}, {PID: child(t), MemoryUsed: 70}}
	for shared, want := range map[bool]uint64{true: 5, false: 0} {
		m.look(t.Context(), gpu.Reading{GPUs: []gpu.GPU{{UUID: "GPU-a0", State: gpu.OK, SharedMemory: shared, Processes: processes}}})
		if got := m.Unified(token); got != want {
			t.Errorf("with shared memory %t: got %d, want %d", shared, got, want)
		}
	}
}

// A run that was too short for its load to be counted still reports a peak.
func TestPeakIsReportedWithoutALoad(t *testing.T) {
	l := &GPULoads{Peak: func(fsm.Token) uint64 { return 5 }}
	if got := l.Of(fsm.Token{Index: 1}); got == nil || got.Memory != 5 {
		t.Errorf("the load is %+v, want a peak of 5", got)
	}
}

func TestPretendedMemoryIsAPlainFile(t *testing.T) {
	good := filepath.Join(t.TempDir(), pretendFile)
	if err := os.WriteFile(good, []byte("6GiB\n"), 0o600); err != nil || pretendedIn(filepath.Dir(good)) != 6<<30 {
		t.Fatalf("6GiB was not read: %v", err)
	}
	for name, put := range map[string]func(string) error{
		"a link":  func(file string) error { return os.Symlink(good, file) },
		"a FIFO":  func(file string) error { return syscall.Mkfifo(file, 0o600) },
		"no size": func(file string) error { return os.WriteFile(file, []byte("much"), 0o600) },
	} {
		dir := t.TempDir()
		if err := put(filepath.Join(dir, pretendFile)); err != nil || pretendedIn(dir) != 0 {
			t.Errorf("%s was read: %v", name, err)
		}
	}
}
