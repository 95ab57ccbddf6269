//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

const mebibyte = 1 << 20

// memoryLab is a machine with two GPUs and 512 MiB for runs, which are short from 448 MiB. Its jobs
// allocate fixed amounts, so they are harmless even if nothing stops them.
type memoryLab struct{ *sharedLab }

func newMemoryLab(t *testing.T, polling bool, shm string) memoryLab {
	t.Helper()
	lab := nodetest.Start(t, 1, func(_ int, o *node.Options) {
		o.SimulatedGPUs = 2
		o.RunMemory = 512 * mebibyte
		o.NoCgroups = polling
		o.ShmDir = shm
	})
	return memoryLab{&sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}}
}

// withAndWithoutCgroups runs a test with this machine's memory controller, and with polling.
func withAndWithoutCgroups(t *testing.T, test func(t *testing.T, polling bool)) {
	t.Run("cgroups", func(t *testing.T) {
		if !cgroup.Detect(os.Getpid()).Memory {
			needs.Missing(t, "a memory cgroup that this user may divide")
		}
		test(t, false)
	})
	t.Run("polling", func(t *testing.T) { test(t, true) })
}

// python returns a script that runs code, in which wait is the counterpart of await.
func (l memoryLab) python(code string) string {
	l.t.Helper()
	return "exec " + needs.Python(l.t, "mmap") + ` -c 'import mmap, os, time
gates, me = os.environ["GATES"], os.environ["CVLAB_EXPERIMENT"]
attempt = os.environ["CVLAB_ATTEMPT"]
def wait(name):
    open(f"{gates}/at-{me}-{attempt}", "w").close()
    while os.path.isdir(gates) and not os.path.exists(f"{gates}/{me}-{name}"):
        time.sleep(0.05)
def take(mib):
    return b"x" * (mib << 20)
` + code + "'"
}

// awaitUsage waits until the figures that the API shows for a running experiment satisfy holds.
func (l memoryLab) awaitUsage(id uint64, what string, holds func(*api.Resources) bool) {
	l.t.Helper()
	until(l.t, what, func(ctx context.Context) bool {
		d, err := l.Client().Get(ctx, id)
		if err != nil || len(d.Attempts) == 0 {
			return false
		}
		r := d.Attempts[len(d.Attempts)-1].Resources
		return r != nil && r.Memory != nil && holds(r)
	})
}

func (l memoryLab) wantFirstEnd(id uint64, class fsm.Class, phrases ...string) *fsm.Attempt {
	l.t.Helper()
	a := l.firstEnded(id)
	for _, phrase := range phrases {
		if a.Class != class || !strings.Contains(a.Message.String(), phrase) {
			l.t.Fatalf("experiment %d ended as %q: %s; want %q: %s", id, a.Class, a.Message, class, phrase)
		}
	}
	return a
}

// The innocent run has the largest process, and it is the one that grows last.
func TestRunFurthestOverItsMemoryShareIsStopped(t *testing.T) {
	needs.Slow(t)
	withAndWithoutCgroups(t, func(t *testing.T, polling bool) {
		l := newMemoryLab(t, polling, "")
		innocent := l.start("ana", l.python(`wait("grow"); model = take(150); wait("end")`), api.AddRequest{})
		careless := l.start("bob", l.python(`print(os.getpid())
for _ in range(12):
    if os.fork() == 0:
        batch = take(24)
        break
wait("end")`), api.AddRequest{})

		// It may exceed its share while there is room, but the kernel would pick it first.
		l.awaitUsage(careless, "all workers", func(r *api.Resources) bool { return *r.Memory > 288*mebibyte && r.MemoryShare == 256*mebibyte })
		score, err := os.ReadFile("/proc/" + strings.TrimSpace(l.Output(careless)) + "/oom_score_adj")
		if err != nil || string(score) != "1000\n" {
			t.Errorf("its OOM score is %q: %v", score, err)
		}

		l.open(innocent, "grow")
		a := l.wantFirstEnd(careless, fsm.ClassHostOOM, "furthest over its share, with a peak of", "share of 256 MiB", "--memory")
		if a.Usage == nil || a.Usage.PeakMemory < 288*mebibyte {
			t.Errorf("its usage is %+v", a.Usage)
		}
		l.awaitUsage(innocent, "the model", func(r *api.Resources) bool { return r.PeakMemory >= 150*mebibyte })
		if u := l.complete(innocent)[0].Usage; u == nil || u.PeakMemory < 150*mebibyte || u.CPUTime == 0 || u.ShareMemory != 256*mebibyte {
			t.Errorf("the innocent run's usage is %+v", u)
		}
	})
}

func TestMemoryIsALimitButPageCacheIsFree(t *testing.T) {
	needs.Slow(t)
	withAndWithoutCgroups(t, func(t *testing.T, polling bool) {
		l := newMemoryLab(t, polling, "")
		limited := api.AddRequest{}
		limited.Memory = "64MiB"
		reader := l.start("ana", l.python(`with open("sparse", "w+b") as f:
    f.truncate(160 << 20)
    while f.read(1 << 20):
        pass
wait("end")
os.remove("sparse")`), limited)
		leaking := l.submit("bob", l.python(`leak = take(96); wait("end")`), limited)
		l.wantFirstEnd(leaking, fsm.ClassHostOOM, "more than its 64 MiB", "--memory")
		l.awaitUsage(reader, "a sample", func(r *api.Resources) bool { return *r.Memory > 0 })
		l.complete(reader)
	})
}

func TestUnifiedGPUMemoryCountsTowardTheLimit(t *testing.T) {
	file := filepath.Join(t.TempDir(), "gpus.json")
	if err := os.WriteFile(file, []byte(`{"gpus": [{"index": 0, "shared_memory": true}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	lab := nodetest.Start(t, 1, func(_ int, o *node.Options) { o.SimulatedFile = file })
	l := &sharedLab{Node: lab.Nodes[0], t: t, gates: t.TempDir()}
	limited := api.AddRequest{}
	limited.Memory = "256MiB"
	if a := l.firstEnded(l.submit("ana", "use 1GiB; await end", limited)); a.Class != fsm.ClassHostOOM || !strings.Contains(a.Message.String(), "more than its 256 MiB") {
		t.Errorf("the attempt ended as %s: %s", a.Class, a.Message)
	}
}

func TestRunThatFillsSharedMemoryIsStopped(t *testing.T) {
	needs.Root(t)
	withAndWithoutCgroups(t, func(t *testing.T, polling bool) {
		shm := t.TempDir()
		needs.Disk(t, shm, "size=64m")
		l := newMemoryLab(t, polling, shm)
		mapper := func(name string, mib int) string {
			return l.python(fmt.Sprintf(`wait("map" + attempt)
f = open("%s/%s", "w+b"); f.truncate(%d << 20)
m = mmap.mmap(f.fileno(), 0); m.write(take(%[3]d)); wait("end")`, shm, name, mib))
		}
		innocent := l.start("ana", mapper("small", 2), api.AddRequest{})
		careless := l.submit("bob", fmt.Sprintf(`mkdir %s/cache; exec 3> %[1]s/cache/data; head -c %d /dev/zero >&3; await end`, shm, 58*mebibyte), api.AddRequest{})
		l.wantFirstEnd(careless, fsm.ClassHostOOM, "/dev/shm was full", "its share is 32 MiB")

		// Its directory remains, so a run that needs more than the rest fails.
		victim := l.start("ana", mapper("large", 16), api.AddRequest{})
		l.open(innocent, "map1")
		l.complete(innocent)
		l.open(victim, "map1")
		l.wantFirstEnd(victim, fsm.ClassNeighbor, fmt.Sprintf("/dev/shm was full: run %d of bob", careless))
		if err := os.RemoveAll(filepath.Join(shm, "cache")); err != nil {
			t.Fatal(err)
		}
		l.open(victim, "map2")
		l.complete(victim, fsm.ClassNeighbor)
		if e := l.View().Experiment(victim); e.Failures != 0 {
			t.Errorf("the victim has used %d retries", e.Failures)
		}
	})
}

func TestMemoryReservationsNeverOverlap(t *testing.T) {
	l := newMemoryLab(t, false, "")
	most := api.AddRequest{}
	most.Memory = "308MiB"
	first := l.start("ana", "await end", most)
	second := l.submit("bob", "await end", most)
	until(t, "an explanation", func(ctx context.Context) bool {
		why, err := l.Client().Why(ctx, second)
		return err == nil && strings.Contains(fmt.Sprintf("%+v", why), "308 MiB")
	})
	l.complete(l.start("ana", "await end", api.AddRequest{})) // it reserves nothing
	earlier := l.complete(first)[0]
	l.wantAfter(l.complete(second)[0], earlier)
}

func TestThreadsDefaultToTheShare(t *testing.T) {
	t.Setenv("OMP_NUM_THREADS", "")
	t.Setenv("MKL_NUM_THREADS", "")
	l := newMemoryLab(t, false, "")
	cores := l.View().Node(l.ID()).Capacity.CPUs
	for gpus, threads := range map[int]int{1: max(1, cores/2), 2: cores} {
		id := l.submit("ana", `echo $OMP_NUM_THREADS $MKL_NUM_THREADS`, api.AddRequest{GPUs: &gpus})
		l.complete(id)
		if got, want := l.Output(id), fmt.Sprintln(threads, threads); got != want {
			t.Errorf("with %d GPUs: got %q, want %q", gpus, got, want)
		}
	}
}

// Both runs are pinned to one core, so their ratio does not depend on the machine's other load.
func TestCPUIsDividedByShare(t *testing.T) {
	if !cgroup.Detect(os.Getpid()).CPU {
		needs.Missing(t, "a CPU cgroup that this user may divide")
	}
	needs.Program(t, "taskset", "util-linux")
	l := newMemoryLab(t, false, "")
	// Each process prints the CPU time that it used while the file "busy" existed.
	busy := func(processes int) string {
		return l.python(fmt.Sprintf(`os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])
go, release = os.pipe()
for _ in range(%d):
    if os.fork() == 0:
        os.close(release); os.read(go, 1)
        began = time.process_time()
        while os.path.exists(f"{gates}/busy"):
            pass
        os.write(1, b"%%f " %% (time.process_time() - began))
        os._exit(0)
open(f"{gates}/at-{me}-1", "w").close()
while os.path.isdir(gates) and not os.path.exists(f"{gates}/busy"):
    time.sleep(0.005)
os.close(release)
for _ in range(%[1]d):
    os.wait()`, processes))
	}
	one, many := l.start("ana", busy(1), api.AddRequest{}), l.start("bob", busy(16), api.AddRequest{})
	gate := filepath.Join(l.gates, "busy")
	if err := os.WriteFile(gate, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	l.awaitUsage(many, "some CPU time", func(r *api.Resources) bool { return r.CPUSeconds >= 1 && r.PeakCPUs > 0 })
	if err := os.Remove(gate); err != nil {
		t.Fatal(err)
	}
	seconds := func(id uint64) (sum float64) {
		l.complete(id)
		for word := range strings.FieldsSeq(l.Output(id)) {
			n, err := strconv.ParseFloat(word, 64)
			if err != nil {
				t.Fatal(err)
			}
			sum += n
		}
		return sum
	}
	if a, b := seconds(one), seconds(many); a < 0.4*(a+b) || b == 0 {
		t.Errorf("one process got %.2f s and sixteen got %.2f s; want at least 40 %% for the one", a, b)
	}
}
