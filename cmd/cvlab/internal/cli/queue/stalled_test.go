package queue

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// wantPrinted compares the output of print with single spaces between its words.
func wantPrinted(t *testing.T, print func(*term.IO) error, want ...string) {
	t.Helper()
	var out bytes.Buffer
	if err := print(&term.IO{Stdout: &out, Stderr: &out}); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("the output lacks %q:\n%s", text, &out)
		}
	}
	if strings.Contains(got, "\x1b") || strings.Contains(got, "% done") {
		t.Errorf("the output has an escape sequence or made-up progress:\n%q", &out)
	}
}

// printing returns a function that prints a page as "cvlab queue" does.
func printing(page api.Queue) func(*term.IO) error {
	return listing{page: page, rows: display.Unfold(page.Experiments)}.print
}

// condition returns a list with one condition.
func condition(t api.ConditionType, text string) api.Conditions {
	return api.Conditions{{Type: t, Severity: api.SeverityWarning, Message: text}}
}

func TestAStalledRunIsPrinted(t *testing.T) {
	stall := &api.Stall{Sentence: "no progress for 1h20m"}
	e := api.Experiment{ID: 7, Name: "vit", Status: fsm.Running, Progress: &api.Progress{Stall: stall}, Conditions: api.Conditions{stall.Condition(7)}}
	wantPrinted(t, func(ios *term.IO) error { return printDetail(ios, 7, shown{Experiment: e}) }, "status stalled why no progress for 1h20m")

	x := overview{Running: []api.Experiment{e}}
	wantPrinted(t, func(ios *term.IO) error { return printOverview(ios, x, time.Now()) }, "7 vit stalled unknown no progress for 1h20m (cvlab why 7)")
	x.Running[0].Sweep = new(uint64(7))
	x.Sweeps = []api.Sweep{{ID: 7, Name: "vit", Total: 2, Left: new(1.0)}}
	wantPrinted(t, func(ios *term.IO) error { return printOverview(ios, x, time.Now()) }, "0 of 2 finished, 1 running unknown no progress")

	why := explanation{Status: fsm.Running, Sentence: "running on gpu1", Conditions: e.Conditions, Stacks: &api.Stacks{Groups: []api.StackGroup{{
		Processes: []api.StackProcess{{Node: "gpu1", PID: 9, Worker: new(0), State: api.ProcessSleeping}},
		Threads:   []api.StackThread{{Frames: []api.StackFrame{{File: "data\x1b[2J.py", Line: 12, Function: "__getitem__"}}}},
	}}}}
	wantPrinted(t, func(ios *term.IO) error { return printWhy(ios, 7, why) },
		"running on gpu1 no progress for 1h20m Remaining time: unknown", "worker 0, pid 9 on gpu1: sleeping", "line 12, in __getitem__")
}

func TestResourcesArePrinted(t *testing.T) {
	live := &api.Resources{CPUs: new(3.25), Memory: new(uint64(5 << 30)), MeanCPUs: 3, PeakCPUs: 7.5, CPUShare: 8, PeakMemory: 6 << 30, PeakShm: 1 << 30, MemoryShare: 30 << 30, ReadBytes: 1536, WrittenBytes: 7}
	show := func(a api.Attempt) func(*term.IO) error {
		return func(ios *term.IO) error {
			return printDetail(ios, 1, shown{Attempts: []api.Attempt{a}})
		}
	}
	wantPrinted(t, show(api.Attempt{Resources: live}), "cpu 3.2 cores now, mean 3, peak 7.5; share 8",
		"memory 5.0 GiB now, peak 6.0 GiB (shared memory 1.0 GiB); share 30.0 GiB", "I/O 1.5 KiB read, 7 B written")
	wantPrinted(t, show(api.Attempt{Parts: []api.Part{{}, {Rank: 1, Resources: &api.Resources{MeanCPUs: 1.5, PeakCPUs: 2}}}}), "cpu rank 1: mean 1.5 cores, peak 2 memory rank 1: peak 0 B")
}
