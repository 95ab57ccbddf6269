package health

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/gpu"
)

// noPID is above the kernel's highest process ID.
const noPID = 1<<22 + 1

// watched is one GPU under fake time.
type watched struct {
	*Outside
	t       *testing.T
	now     time.Time
	gpu     gpu.GPU
	holders []*fsm.Attempt
	running Owners
}

func newWatched(t *testing.T) *watched {
	w := &watched{t: t, now: time.Unix(1e9, 0), gpu: gpu.GPU{UUID: "GPU-a0", State: gpu.OK}}
	w.Outside = &Outside{Open: func() []*fsm.Attempt { return w.holders }, Owners: func() Owners { return w.running }}
	return w
}

func process(user string, megabytes uint64) gpu.Process {
	return gpu.Process{PID: noPID + int(user[0]), Name: "python", User: user, MemoryUsed: megabytes * mib, Simulated: true}
}

func (w *watched) hold() {
	token := fsm.Token{Index: 1}
	w.holders = []*fsm.Attempt{{Token: token, GPUs: []string{w.gpu.UUID}}}
	w.running = Owners{token: {Nonce: "n", Supervisor: supervisor.Proc{PID: -1}}}
}

func (w *watched) reading() gpu.Reading { return gpu.Reading{GPUs: []gpu.GPU{w.gpu}, Taken: w.now} }

// pass takes a reading every second, and checks the last report: whether a foreign process matters,
// who has computed, and for how many more seconds that counts after their exit.
func (w *watched) pass(d time.Duration, load int, processes []gpu.Process, want string) {
	w.t.Helper()
	w.gpu.Utilization = load
	w.gpu.Processes = processes
	var b GPUReport
	for range d / time.Second {
		w.now = w.now.Add(time.Second)
		b = NewReport(w.reading(), w.Outside).GPUs[0]
	}
	var got []string
	if b.foreign() {
		got = append(got, "foreign")
	}
	if o := b.Outside; o != nil {
		got = append(got, fmt.Sprint(o.Accounts, " ", o.Left))
		if o.use().Guessed {
			got = append(got, "guessed")
		}
	}
	if text := strings.Join(got, " "); text != want {
		w.t.Errorf("after %v at %d%%: got %q, want %q", d, load, text, want)
	}
}

func (w *watched) wantUsed(want ...fsm.OutsideTime) {
	w.t.Helper()
	if diff := cmp.Diff(want, w.takeUsed()); diff != "" {
		w.t.Error(diff)
	}
}

func TestOutsideWorkKeepsAGPUForTenMinutes(t *testing.T) {
	w := newWatched(t)
	bob := []gpu.Process{process("bob", 11000)}
	w.pass(time.Minute, 0, bob, "foreign") // it has not computed yet
	w.pass(time.Minute, 100, bob, "foreign [bob] 0")
	w.pass(time.Minute, 0, nil, "[bob] 540")
	w.wantUsed(fsm.OutsideTime{Account: "bob", GPUTime: 60_000})
	w.pass(9*time.Minute-time.Second, 0, nil, "[bob] 1")
	w.pass(time.Second, 0, nil, "")

	w.pass(time.Second, 100, bob, "foreign [bob] 0")
	w.pass(time.Hour, 0, bob, "foreign")
	w.wantUsed(fsm.OutsideTime{Account: "bob", GPUTime: 600_000})
}

func TestWhoComputes(t *testing.T) {
	desktop := process("gdm", 176)
	desktop.Name = "gnome-remote-de"
	busy := process("cy", 600)
	busy.Utilization = 80
	for name, c := range map[string]struct {
		load      int
		sampled   bool
		processes []gpu.Process
		want      string
	}{
		"a small idle process":        {0, false, []gpu.Process{process("bob", 642)}, ""},
		"a busy desktop":              {60, false, []gpu.Process{desktop}, ""},
		"a small model":               {60, false, []gpu.Process{desktop, process("bob", 700)}, "foreign [bob] 0 guessed"},
		"a notebook and a training":   {99, false, []gpu.Process{process("cy", 600), process("bob", 9000)}, "foreign [bob] 0 guessed"},
		"samples override that guess": {99, true, []gpu.Process{busy, process("bob", 9000)}, "foreign [cy] 0"},
		"an invisible owner":          {99, false, []gpu.Process{{PID: noPID, MemoryUsed: 9 << 30}}, "foreign [] 0"},
		"a process that has exited":   {99, false, []gpu.Process{{PID: noPID, Name: "python", User: "ana", MemoryUsed: 9 << 30}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t)
			w.gpu.ProcessLoads = c.sampled
			w.pass(time.Second, c.load, c.processes, c.want)
		})
	}
}

func TestUsersShareTheTimeOfAGPU(t *testing.T) {
	w := newWatched(t)
	w.pass(11*time.Second, 100, []gpu.Process{process("bob", 9000), process("cy", 2000)}, "foreign [bob cy] 0 guessed")
	w.wantUsed(fsm.OutsideTime{Account: "bob", GPUTime: 5000}, fsm.OutsideTime{Account: "cy", GPUTime: 5000})
}

func TestTheLoadOfARunIsNotOutsideWork(t *testing.T) {
	w := newWatched(t)
	notebook := process("bob", 3000)
	own := gpu.Process{PID: child(t, markOf("n")), Name: "python", User: "ana", MemoryUsed: 9 << 30}
	unseen := gpu.Process{PID: noPID, MemoryUsed: 2 << 30} // as a node in a container sees a run's
	w.pass(time.Second, 0, []gpu.Process{notebook}, "foreign")
	w.hold()
	w.pass(time.Minute, 95, []gpu.Process{own, unseen, notebook}, "foreign")
	w.holders, w.running = nil, nil
	w.pass(2*time.Second, 95, []gpu.Process{own, unseen, notebook}, "foreign") // the figures lag
	w.pass(time.Minute, 0, []gpu.Process{notebook}, "foreign")
	w.wantUsed()

	w.hold()
	notebook.MemoryUsed *= 2
	w.pass(time.Second, 95, []gpu.Process{own, notebook}, "foreign [bob] 0 guessed")
}

func TestCrowding(t *testing.T) {
	w := newWatched(t)
	w.hold()
	start := w.now
	want := func(start time.Time, want string) {
		t.Helper()
		got := w.Crowding(w.reading(), []string{w.gpu.UUID}, start, w.now)
		if got.IsZero() != (want == "") || !strings.Contains(got.String(), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	w.pass(time.Second, 90, []gpu.Process{process("cy", 600)}, "")
	want(start, "")
	w.pass(time.Second, 90, []gpu.Process{process("bob", 11264)}, "foreign [bob] 0 guessed")
	w.pass(5*time.Second, 0, nil, "[bob] 595 guessed") // both ran out of memory
	want(start, "of bob outside the queue (11 GiB)")
	want(w.now.Add(-time.Second), "")
	w.pass(time.Minute, 90, nil, "[bob] 535 guessed")
	want(start, "")
}

func TestOutsideTimeIsCommittedInFewEntries(t *testing.T) {
	f := fixture.EmptyReplica(t)
	f.Must(&fsm.Found{Version: fsm.Newest, Cluster: "c", Name: "lab", Node: fixture.Machine(fixture.NodeA, "a")})
	synctest.Test(t, func(t *testing.T) {
		w := newWatched(t)
		entries := 0
		u := &OutsideUsage{Self: fixture.NodeA, Outside: w.Outside, Logger: fixture.Quiet()}
		u.Commit = func(_ context.Context, e fsm.Entry) (fsm.Result, error) {
			entries++
			return f.ApplyEntry(e), nil
		}
		ctx, cancel := context.WithCancel(t.Context())
		wait := fixture.Go(func() { _ = u.Run(ctx) })
		for range 3601 {
			w.pass(time.Second, 100, []gpu.Process{process("bob", 9000)}, "foreign [bob] 0")
			<-time.After(time.Second)
		}
		<-time.After(time.Hour)
		cancel()
		wait()
		var total fsm.Millis
		f.View().Usage(0, time.Now(), func(_ fsm.UsageKey, u fsm.Used) { total += u.Outside })
		if total != 3600_000 || entries > 70 {
			t.Errorf("an hour counts as %d ms, in %d entries", total, entries)
		}
	})
}
