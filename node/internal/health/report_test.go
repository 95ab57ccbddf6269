package health

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/api"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

// busyMachine is a reading with the longest figures a machine of n GPUs may have.
func busyMachine(n int) gpu.Reading {
	r := gpu.Reading{Host: gpu.Host{
		CPU: 100.0 / 3, Cores: 256, MemoryUsed: 2 << 40, MemoryTotal: 2<<40 + 1<<30, DiskFree: 99 << 40, DiskTotal: 100 << 40,
	}}
	for i := range n {
		r.GPUs = append(r.GPUs, gpu.GPU{
			UUID: fmt.Sprintf("GPU-%d", i), Index: i, Name: "NVIDIA H200", State: gpu.Suspect, MemoryUsed: 141 << 30, MemoryTotal: 143771 << 20,
			Utilization: 100, Temperature: 200.0 / 3, Power: 2099.0 / 3,
			Processes: []gpu.Process{
				{PID: noPID, Name: "python3", User: "ana", MemoryUsed: 70 << 30},
			},
		})
	}
	return r
}

// outsiders is a busy machine whose GPUs have more foreign processes than a report lists.
func outsiders(n int) gpu.Reading {
	r := busyMachine(n)
	for i := range r.GPUs {
		g := &r.GPUs[i]
		g.State, g.Processes[0].Simulated = gpu.OK, true
		for pid := range maxForeign {
			g.Processes = append(g.Processes, gpu.Process{PID: noPID + 1 + pid, User: "bob", MemoryUsed: 2 << 30, Simulated: true})
		}
	}
	return r
}

// all returns an Outside for a machine whose GPUs are all held, and none for one without runs.
func all() *Outside {
	a := &fsm.Attempt{Token: fsm.Token{Index: 1}}
	for _, g := range busyMachine(8).GPUs {
		a.GPUs = append(a.GPUs, g.UUID)
	}
	return &Outside{Open: func() []*fsm.Attempt { return []*fsm.Attempt{a} }, Owners: func() Owners { return nil }}
}

func none() *Outside {
	return &Outside{Open: func() []*fsm.Attempt { return nil }, Owners: func() Owners { return nil }}
}

func TestHealthReportFitsAPacket(t *testing.T) {
	data, err := NewReport(busyMachine(8), all()).Encode()
	if err != nil {
		t.Fatal(err)
	}
	if len(data) >= 1100 {
		t.Errorf("8 GPUs take %d bytes; a packet of gossip holds 1,100: %s", len(data), data)
	}
}

func TestHealthReportRoundTrip(t *testing.T) {
	for _, c := range []struct {
		name string
		b    Report
	}{
		{"nothing", NewReport(gpu.Reading{}, none())},
		{"experiments only", NewReport(busyMachine(8), all())},
		{"outsiders", NewReport(outsiders(2), none())},
		{"attempts", Report{NodeAlerts: NodeAlerts{
			Frozen:   []frozenReport{{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Since: 1767323045, Lease: 300}},
			Strays:   []orphanReport{{Token: fsm.Token{RecoveryEpoch: 1, Index: 9}, Experiment: 3, Reason: "why"}},
			Warnings: []string{"look"},
		}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			data, err := c.b.Encode()
			if err != nil {
				t.Fatal(err)
			}
			got, err := Decode(data)
			if err != nil || cmp.Diff(c.b, got, cmp.AllowUnexported(Report{})) != "" {
				t.Errorf("%v\n%s", err, cmp.Diff(c.b, got, cmp.AllowUnexported(Report{})))
			}
		})
	}
	b := NewReport(outsiders(1), none())
	if g := b.GPUs[0]; len(g.Foreign) != maxForeign || g.Foreign[0].User != "ana" || g.Temperature != 66.7 || g.Power != 699.7 || b.CPU != 33.3 {
		t.Errorf("said %+v", b)
	}
	if g := NewReport(busyMachine(1), all()).GPUs[0]; g.Foreign != nil {
		t.Errorf("an experiment's own processes were called outsiders: %+v", g.Foreign)
	}
}

// FuzzDecodeHealthReport: whatever a machine of another version says, the planner's and the pages' words can be made of it.
func FuzzDecodeHealthReport(f *testing.F) {
	for _, seed := range []string{"", "{}", "null", `{"g":[{"i":0,"u":1,"t":2,"p":3,"s":"bad","f":[{"p":1,"u":"x"}]}],"c":5,"m":[1,2],"d":[9,3]}`, `{"g":[{"i":-1},{"i":0},{"i":0}]}`, `{"d":[5]}`} {
		f.Add([]byte(seed))
	}
	n := fixture.Machine(fixture.NodeA, "a")
	f.Fuzz(func(t *testing.T, data []byte) {
		b, err := Decode(data)
		if err != nil {
			return
		}
		if h := b.SchedHealth(&n); len(h.GPUs) != len(n.GPUs) {
			t.Errorf("%d GPUs", len(h.GPUs))
		}
		d := Device(fsm.New().View(), &n, membership.Health{Node: fixture.NodeA, Payload: data}, true)
		if len(d.GPUs) != len(n.GPUs) {
			t.Errorf("%d cards", len(d.GPUs))
		}
		if again, err := b.Encode(); err == nil {
			if _, err := Decode(again); err != nil {
				t.Errorf("what was encoded cannot be read: %v", err)
			}
		}
	})
}

func TestSchedHealth(t *testing.T) {
	n := fixture.Machine(fixture.NodeA, "a")
	b := Report{CPU: 50, GPUs: []GPUReport{{Index: 1, Used: 100, Total: 1000, Utilization: 7, Foreign: []processReport{{User: "ana"}, {User: "bob"}}}}}
	want := sched.Health{Node: fixture.NodeA, CPU: 0.5, GPUs: []sched.GPUHealth{
		{UUID: "GPU-a0", State: sched.StateLost, MemoryTotal: 24 << 30}, // of the inventory, and not spoken of
		{UUID: "GPU-a1", State: sched.StateOK, MemoryUsed: 100 * mib, MemoryTotal: 1000 * mib, Utilization: 7, Foreign: true, ForeignUser: "ana"},
	}}
	if diff := cmp.Diff(want, b.SchedHealth(&n)); diff != "" {
		t.Error(diff)
	}
	for state, word := range map[gpu.State]string{"": sched.StateOK, gpu.Suspect: sched.StateSuspect, gpu.Bad: sched.StateBad, gpu.Lost: sched.StateLost} {
		b := Report{GPUs: []GPUReport{{Index: 0, State: state}}}
		if got := b.SchedHealth(&n).GPUs[0].State; got != word {
			t.Errorf("%q became %q, want %q", state, got, word)
		}
	}
}

func TestDevice(t *testing.T) {
	f := fixture.NewReplica(t)
	n := f.View().Node(fixture.NodeA)
	payload, err := Report{CPU: 12.5, Cores: 64, Mem: [2]uint64{1, 2}, Disk: [2]uint64{3, 10}, GPUs: []GPUReport{{Index: 0}, {Index: 1}}}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		age   time.Duration
		state string
	}{{0, "active"}, {activeFor, "active"}, {activeFor + 1, "stale"}, {silentFor, "stale"}, {silentFor + 1, "lost"}} {
		d := Device(f.View(), n, membership.Health{Node: fixture.NodeA, Payload: payload, Heard: c.age}, true)
		if d.State != c.state || d.LastHeard == nil || *d.LastHeard != c.age.Seconds() {
			t.Errorf("heard %s ago: %s, %v; want %s", c.age, d.State, d.LastHeard, c.state)
		}
		if d.CPU.Cores != 64 || d.CPU.Utilization != 12.5 || d.Memory != (api.Space{Used: mib, Total: 2 * mib}) || d.Disk != (api.Space{Used: 7 * mib, Total: 10 * mib}) {
			t.Errorf("figures %+v %+v %+v", d.CPU, d.Memory, d.Disk)
		}
	}
	for name, d := range map[string]api.Device{
		"never heard": Device(f.View(), n, membership.Health{}, false),
		"gibberish":   Device(f.View(), n, membership.Health{Node: fixture.NodeA, Payload: []byte("?"), Heard: time.Hour}, true),
	} {
		if d.State != "lost" || len(d.GPUs) != 2 || d.GPUs[0].State != "lost" || d.GPUs[0].MemoryTotal != 24<<30 || d.GPUs[0].Processes == nil {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

func TestCard(t *testing.T) {
	f := fixture.NewReplica(t)
	f.Assign(fixture.NodeA, "GPU-a0")
	outsider := []processReport{{PID: 7, User: "ana", Name: "python3", Used: 5}}
	n := f.View().Node(fixture.NodeA)
	for _, c := range []struct {
		name  string
		card  int
		said  *GPUReport
		state string
	}{
		{"free", 1, &GPUReport{Index: 1}, "idle"},
		{"held", 0, &GPUReport{Index: 0}, "busy"},
		{"somebody else's", 1, &GPUReport{Index: 1, Foreign: outsider}, "foreign"},
		{"held and somebody else's", 0, &GPUReport{Index: 0, Foreign: outsider}, "busy"},
		{"silent", 1, &GPUReport{Index: 1, State: gpu.Suspect}, "suspect"},
		{"held and broken", 0, &GPUReport{Index: 0, State: gpu.Bad}, "bad"},
		{"not spoken of", 1, nil, "lost"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var b Report
			if c.said != nil {
				c.said.Used, c.said.Total, c.said.Utilization, c.said.Temperature, c.said.Power = 1, 2, 3, 4, 5
				b.GPUs = []GPUReport{*c.said}
			}
			got := card(f.View(), n.GPUs[c.card], b)
			if got.State != c.state || got.UUID != n.GPUs[c.card].UUID {
				t.Errorf("%s is %s, want %s", got.UUID, got.State, c.state)
			}
			if c.said != nil && (got.MemoryUsed != mib || got.MemoryTotal != 2*mib || got.Utilization != 3 || got.Temperature != 4 || got.Power != 5) {
				t.Errorf("figures %+v", got)
			}
			if c.said != nil && len(got.Processes) != len(c.said.Foreign) {
				t.Errorf("processes %+v", got.Processes)
			}
		})
	}
}

// mouth is the cluster member of a Reporter and the monitor that it listens to.
type mouth struct {
	mu                sync.Mutex
	sent, published   int
	changed, newsLead chan struct{}
	filled            chan struct{}
}

func (m *mouth) Disk() raftlog.DiskState      { return raftlog.DiskLow }
func (m *mouth) SyncTime() time.Duration      { return 12 * time.Millisecond }
func (m *mouth) DiskChanged() <-chan struct{} { m.mu.Lock(); defer m.mu.Unlock(); return m.filled }

func (m *mouth) SendHealth([]byte)    { m.mu.Lock(); defer m.mu.Unlock(); m.sent++ }
func (m *mouth) PublishHealth([]byte) { m.mu.Lock(); defer m.mu.Unlock(); m.published++ }

func (m *mouth) Reading() gpu.Reading { return busyMachine(1) }

func (m *mouth) Changed() <-chan struct{}       { m.mu.Lock(); defer m.mu.Unlock(); return m.changed }
func (m *mouth) LeaderChanged() <-chan struct{} { m.mu.Lock(); defer m.mu.Unlock(); return m.newsLead }

func (m *mouth) fire(c *chan struct{}) {
	m.mu.Lock()
	close(*c)
	*c = make(chan struct{})
	m.mu.Unlock()
	synctest.Wait()
}

func (m *mouth) want(t *testing.T, when string, sent, published int) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sent != sent || m.published != published {
		t.Errorf("%s: %d health reports and %d to all, want %d and %d", when, m.sent, m.published, sent, published)
	}
}

func TestHealthReportsOnePerSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &mouth{changed: make(chan struct{}), newsLead: make(chan struct{}), filled: make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		var frozen atomic.Bool
		said := func() NodeAlerts {
			if frozen.Load() {
				return NodeAlerts{Frozen: []frozenReport{{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}}}}
			}
			return NodeAlerts{}
		}
		wait := fixture.Go(func() {
			if err := (&Reporter{Member: m, Monitor: m, Disk: m, Outside: none(), Progress: func() map[uint64]printed.Progress { return nil }, Starting: func() map[fsm.Token]time.Duration { return nil }, Alerts: said, Logger: fixture.Quiet()}).Run(ctx); !errors.Is(err, context.Canceled) {
				t.Errorf("ended with %v", err)
			}
		})
		synctest.Wait()
		m.want(t, "at once", 1, 1)
		<-time.After(5*time.Second + time.Millisecond)
		m.want(t, "after five seconds", 6, 1)
		m.fire(&m.newsLead)
		m.want(t, "a new leader has heard nobody", 7, 1)
		m.fire(&m.changed)
		m.want(t, "a card broke", 8, 2)
		m.fire(&m.filled)
		m.want(t, "the disk became full", 9, 3)
		<-time.After(time.Minute)
		m.want(t, "a minute later", 69, 9)
		frozen.Store(true)
		<-time.After(time.Second)
		m.want(t, "an attempt froze", 70, 10)
		cancel()
		wait()
	})
}

func TestTheStateOfADiskTravelsInTheHealthReport(t *testing.T) {
	payload, err := Report{CPU: 3}.WithDisk(&mouth{}).Encode()
	if err != nil {
		t.Fatal(err)
	}
	b, err := Decode(payload)
	if err != nil || b.Room != raftlog.DiskLow || b.Sync != 12 || DiskOf(payload) != raftlog.DiskLow {
		t.Errorf("%s is read as %+v, %v", payload, b, err)
	}
	// A node that says nothing counts as one with room.
	for text, want := range map[string]raftlog.DiskState{
		`{"c":3}`: raftlog.DiskOK, `{`: "", ``: "",
		`{"t":{"o":5}}`: raftlog.DiskOK, `{"o":"low","t":{"o":5}}`: raftlog.DiskLow,
	} {
		if got := DiskOf([]byte(text)); got != want {
			t.Errorf("%q is read as %q, want %q", text, got, want)
		}
	}
}
