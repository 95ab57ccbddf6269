package display

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// wantCells compares a table's lines, ignoring their alignment.
func wantCells(t *testing.T, table *term.Table, want ...string) {
	t.Helper()
	var got []string
	for _, line := range table.Lines() {
		got = append(got, strings.Join(strings.Fields(line), " "))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestQueueTable(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	in := func(minutes time.Duration) *api.Estimate { return &api.Estimate{At: now.Add(minutes * time.Minute)} }
	member := func(id uint64, status fsm.Status) api.Experiment {
		return api.Experiment{ID: id, Name: "wrn", Status: status, Sweep: new(uint64(3)), Params: api.Params{{Key: "seed", Value: json.RawMessage(term.ID(id))}}}
	}
	dead := api.Experiment{ID: 1, Name: "vit", Status: fsm.Running, ExpectedEnd: in(87), Reason: "gpu2 is offline. Requeuing after 5m"}
	dead.Conditions = api.Conditions{{Type: api.ConditionUnreachable, Severity: api.SeverityError, Message: dead.Reason}}
	list := []api.Experiment{
		dead, member(4, fsm.Running),
		{ID: 9, Name: "ddp\x1b[2J", Status: fsm.Pending, ExpectedStart: in(19), Reason: "0 of 4 free (in use by 1 (ana) and 4)"},
		member(5, fsm.Pending), member(6, fsm.Pending),
	}
	for i := range list {
		list[i].Priority = fsm.Normal
	}
	sweeps := []api.Sweep{{ID: 3, Name: "wrn-seeds", Total: 4, ExpectedEnd: in(41)}}
	ios := &term.IO{Stdout: &term.Buffer{Width: 120}}
	wantCells(t, QueueTable(ios, Fold(list, sweeps), now, "", nil),
		"ID NAME STATUS EXPECTED NOTE",
		"1 vit offline - gpu2 is offline",
		"sweep 3 wrn-seeds running 41m left 1 running, 2 pending of 4",
		"9 ddp\ufffd[2J pending starts in 19m 0 of 4 free")
	wantCells(t, QueueTable(ios, Unfold(list[3:]), now, "LOSS", func(api.Experiment) string { return "0.5" }),
		"ID NAME PARAMS LOSS STATUS",
		"5 wrn seed=5 0.5 pending",
		"6 wrn seed=6 0.5 pending")
}

func TestQueueTableKeepsTheReason(t *testing.T) {
	const reason = "Needs 2 GPUs on one machine; gpu1 has only 1 free"
	list := []api.Experiment{
		{ID: 1, Name: "resnet-baseline", User: "ana", Status: fsm.Running, Node: "gpu1", DiskBytes: 1 << 30, Priority: fsm.High},
		{ID: 2, Name: "vit-large-patch16", User: "bob", Status: fsm.Pending, Reason: reason, ExpectedStart: &api.Estimate{At: time.Now().Add(time.Hour)}},
	}
	for _, width := range []int{80, 120} {
		text := strings.Join(QueueTable(&term.IO{Stdout: &term.Buffer{Width: width}}, Unfold(list), time.Now(), "", nil).Lines(), " ")
		if text = strings.Join(strings.Fields(text), " "); !strings.Contains(text, reason) || strings.Contains(text, "DISK") {
			t.Errorf("%d columns: %s", width, text)
		}
	}
}

func TestReasonDisplacesOptionalColumns(t *testing.T) {
	for width, reason := range map[int]string{
		80:  "Needs 2 GPUs on one machine; gpu1 has 1 free",
		120: "Needs 2 GPUs on one machine; 0 of 2 GPUs free on gpu1, and 1 of 2 GPUs free on gpu2",
	} {
		list := []api.Experiment{
			{ID: 1, Name: "resnet", User: "ana", Status: fsm.Running, Node: "gpu1", DiskBytes: 1 << 30},
			{ID: 1200, Name: "vit-large-patch16-384", User: "maximilian.schneider", Status: fsm.Pending, Reason: reason,
				ExpectedStart: &api.Estimate{At: time.Now().Add(90 * time.Minute)}},
		}
		for _, live := range []bool{false, true} {
			table := QueueTable(&term.IO{Stdout: &term.Buffer{Width: width}}, Unfold(list), time.Now(), "", nil)
			table.OneLine = live
			text := strings.Join(table.Lines(), "\n")
			if !strings.Contains(strings.Join(strings.Fields(text), " "), reason) {
				t.Errorf("%d columns, live = %v:\n%s", width, live, text)
			}
		}
	}
}

func TestGPUTable(t *testing.T) {
	busy := api.GPU{Name: "A100", Capability: "8.0", State: "busy", Utilization: 96, MemoryUsed: 16 << 30, MemoryTotal: 24 << 30, Temperature: 70, Holders: []api.Holder{{Experiment: 7, User: "ana"}}}
	foreign := api.GPU{Index: 1, Name: "A100", State: "foreign", MemoryTotal: 24 << 30, Processes: []api.GPUProcess{{User: "bob"}, {User: "bob"}}}
	devices := []api.Device{
		{Name: "gpu1", State: "active", GPUs: []api.GPU{busy, foreign}},
		{Name: "gpu2", State: "stale", GPUs: []api.GPU{busy}},
		{Name: "gpu3", State: "lost", GPUs: []api.GPU{foreign}},
	}
	wantCells(t, GPUTable(&term.IO{Stdout: &term.Buffer{Width: 120}}, devices, []api.Experiment{{ID: 7, Name: "vit"}}, time.Time{}),
		"MACHINE GPU MODEL CAPABILITY STATE UTIL LOAD MEMORY TEMP USER RUN",
		"gpu1 0 A100 8.0 busy 96% ██████████ 16.0/24.0 GiB 70°C ana 7 vit",
		"gpu1 1 A100 - foreign 0% ░░░░░░░░░░ 0/24.0 GiB - bob outside the queue",
		"gpu2 0 A100 8.0 stale - - - ana 7 vit",
		"gpu3 1 A100 - offline - - - - -")
}
