package machines

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

func TestAlertsAreLines(t *testing.T) {
	var out bytes.Buffer
	ios := &term.IO{Stdout: &out}
	since := time.Date(2026, 1, 2, 19, 2, 0, 0, time.Local)
	printAlerts(ios, []api.Device{
		{Name: "gpu1"},
		{
			Name:     "gpu2",
			Frozen:   []api.Frozen{{Experiment: 3, Since: since, Lease: 300}, {Experiment: 4, Since: since, Lease: 300, Presumed: true}},
			Strays:   []api.Stray{{Token: fsm.Token{RecoveryEpoch: 1, Index: 7}, Experiment: 5, Reason: "run 5 runs\x1b[2Jelsewhere"}},
			Warnings: []string{"2 attempt directories were put aside: a, b; they lie in /q"},
		},
	})
	want := `
Run 3 on gpu2 has been frozen since 19:02:00: no contact with the cluster for 5m00s. It resumes when the machine reconnects
gpu2 is offline; if run 4 is still there, it has been frozen since 19:02:00
Frozen orphan attempt 1-7 of run 5 on gpu2: run 5 runs\ufffd[2Jelsewhere. Kill it with: cvlab machine kill-orphan gpu2 1-7
gpu2: 2 attempt directories were put aside: a, b; they lie in /q
`
	if want = strings.ReplaceAll(want, `\ufffd`, "\ufffd"); out.String() != want {
		t.Errorf("got:%s\nwant:%s", out.String(), want)
	}
	out.Reset()
	printAlerts(ios, []api.Device{{Name: "gpu1"}})
	if out.Len() != 0 {
		t.Errorf("nothing to say, and it says %q", out.String())
	}
}

func TestClusterShowsOfflineGPUsAndExpiringCertificates(t *testing.T) {
	d := api.Device{Name: "gpu1"}
	d.Warnings = d.Codes.SayAll("warnings", []message.Message{
		message.Plain("unrelated"), message.New("cluster.certificate_ends", "file", "gpu1.crt", "time", "2026-12-31"),
	})
	found := clusterReport{api.ClusterStatus{Nodes: []api.ClusterNode{{Name: "gpu2", State: "dead", GPUs: 4}}}, []api.Device{d}}
	screen := &term.Buffer{Width: 120}
	if err := printCluster(&term.IO{Stdout: screen}, found); err != nil {
		t.Fatal(err)
	}
	got := screen.String()
	if !strings.Contains(got, "4 offline") || !strings.Contains(got, "WARNING: gpu1: "+d.Warnings[1]) || strings.Contains(got, "unrelated") {
		t.Errorf("got:\n%s", got)
	}
}

func TestSilentMachineShowsNoFigures(t *testing.T) {
	for _, state := range []string{"stale", "lost"} {
		d := api.Device{Name: "gpu2", State: state, LastHeard: new(12.0), CPU: api.CPU{Utilization: 55}, GPUs: []api.GPU{{State: "idle", Utilization: 96}}}
		screen := &term.Buffer{Width: 80}
		if err := printDevices(&term.IO{Stdout: screen}, devicesReport{Devices: []api.Device{d}}); err != nil {
			t.Fatal(err)
		}
		if got := screen.String(); strings.Contains(got, "%") || strings.Contains(got, "idle") || !strings.Contains(got, "12s ago") {
			t.Errorf("a %s machine:\n%s", state, got)
		}
	}
}

func TestOnlineMachineShowsItsHeartbeatAndAllRuns(t *testing.T) {
	gpu := api.GPU{Experiment: new(uint64(71)), Holders: []api.Holder{{Experiment: 71}}}
	d := api.Device{Name: "gpu2", State: "active", LastHeard: new(2.0), Running: []uint64{71, 72}, GPUs: []api.GPU{gpu}}
	found := devicesReport{Devices: []api.Device{d}}
	screen := &term.Buffer{Width: 80}
	if err := printDevices(&term.IO{Stdout: screen}, found); err != nil {
		t.Fatal(err)
	}
	if got := screen.String(); !strings.Contains(got, "2s ago") || !strings.Contains(got, "71, 72") {
		t.Errorf("on a terminal:\n%s", got)
	}
}

func TestClusterSortsByNameAndKeepsIDsWhole(t *testing.T) {
	const id = "4ao3ambkfccsemzuz25bhp6ybo"
	var found clusterReport
	for _, name := range []string{"office", "gpu10", "gpu2"} {
		found.Nodes = append(found.Nodes, api.ClusterNode{Name: name, ID: id, Role: "voter", State: "alive", Version: "v1.0.0", Mesh: "192.168.0.11:8001"})
	}
	for width, ids := range map[int]int{80: 0, 120: 3} {
		screen := &term.Buffer{Width: width}
		if err := printCluster(&term.IO{Stdout: screen, Stderr: screen}, found); err != nil {
			t.Fatal(err)
		}
		text := screen.String()
		sorted := slices.IsSorted([]int{strings.Index(text, "gpu2"), strings.Index(text, "gpu10"), strings.Index(text, "office")})
		if !sorted || strings.Count(text, id) != ids || strings.Count(text, id[:10]) != ids {
			t.Errorf("%d columns:\n%s", width, text)
		}
	}
}

func TestMachineListIncludesTheCluster(t *testing.T) {
	var found devicesReport
	found.Devices = []api.Device{{ID: "a", Name: "node1", State: "active"}, {ID: "b", Name: "node2", State: "active"}}
	found.cluster = api.ClusterStatus{ID: "c", Name: "lab", Note: "No voter may fail", Problems: []string{"clocks differ"},
		Nodes: []api.ClusterNode{{ID: "a", Role: "voter", Version: "v1"}, {ID: "b", Role: "learner", Version: "v2", Stuck: true}}}
	found.cluster.Answered.ID = "a"
	found.cluster.Answered.Name = "node1"
	found.Devices[0].Warnings, found.cluster.Advice = []string{"shared account"}, []string{"shared account", "add a voter"}
	screen := &term.Buffer{Width: 80}
	if err := printDevices(&term.IO{Stdout: screen}, found); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"lab (c)", "leader   none", "node1 (ID a)", "learner", "v2", "not applying", "No voter may fail", "PROBLEM: clocks differ",
		"shared account", "add a voter"} {
		if strings.Count(screen.String(), want) != 1 {
			t.Errorf("want %q once in:\n%s", want, screen)
		}
	}
}
