//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestWaitForALoaderIsExplained(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newStallLab(t, 2)
	id := l.submit(l.python(needs.Python(t, "torch"), "starved.py", `import torch
class Images(torch.utils.data.IterableDataset):
    def __iter__(self):
        while os.path.isdir(os.environ["LAB"]): yield time.sleep(0.02) or 0
for batch in torch.utils.data.DataLoader(Images()): print("step", flush=True)
`), api.AddRequest{GPUs: new(1)})
	l.Nodes[0].WaitStatus(id, fsm.Running)
	for _, utilization := range []int{20, 100} {
		for i := range l.Nodes {
			l.write(fmt.Sprintf("gpus%d.json", i), fmt.Sprintf(`{"gpus": [{"index": 0, "memory_total": 8589934592, "utilization": %d}]}`, utilization))
		}
		want := func(x *api.LoaderWait) bool {
			if utilization == 100 {
				return x == nil
			}
			return x != nil && x.GPUUtilization == 20 && x.Fraction > 0.5 && strings.Contains(x.Sentence, "DataLoader")
		}
		for _, m := range l.Nodes {
			until(t, fmt.Sprint("the advice at a utilization of ", utilization), func(ctx context.Context) bool {
				why, err1 := m.Client().Why(ctx, id)
				d, err2 := m.Client().Get(ctx, id)
				explained := why.Conditions.Has(api.ConditionLoaderWait)
				return err1 == nil && err2 == nil && explained == (d.LoaderWait != nil) && want(d.LoaderWait) && d.Progress == nil
			})
		}
	}
}

// abortedByTheWatchdog hangs in its first attempt until the test lets it end as NCCL's watchdog
// does.
const abortedByTheWatchdog = `import os, sys, time
def collective():
    print("step", flush=True)
    while os.path.isdir(sys.argv[1]) and not os.path.exists(sys.argv[1] + "/timeout"): time.sleep(0.1)
if os.environ["CVLAB_ATTEMPT"] == "1":
    collective()
    print("[Rank 0] Watchdog caught collective operation timeout: WorkNCCL(SeqNum=7) ran for 600020 milliseconds before timing out.", flush=True)
    os._exit(134)
`

func TestWatchdogTimeoutIsAStall(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "sys")
	for onStall, want := range map[string]fsm.Status{fsm.StallReport: fsm.Failed, fsm.StallRestart: fsm.Completed} {
		t.Run(onStall, func(t *testing.T) {
			t.Parallel()
			l := &stallLab{t: t, dir: t.TempDir()}
			l.Lab = nodetest.Start(t, 1, func(_ int, o *node.Options) {
				o.StallAfter = 20 * time.Second // overdue after 2 s, and stalled after 60 s
				o.SimulatedFile = l.write("gpus.json", `{"gpus": [{"index": 0, "memory_total": 8589934592}, {"index": 1, "memory_total": 8589934592}]}`)
			})
			m := l.Nodes[0]
			added, err := m.Client().Add(t.Context(), api.AddRequest{Command: []string{python, l.write("ddp.py", abortedByTheWatchdog), l.dir}, GPUs: new(2), OnStall: onStall})
			if err != nil {
				t.Fatal(err)
			}
			id := added.Experiments[0].ID
			m.WaitStatus(id, fsm.Running)
			until(t, "the early stacks", func(context.Context) bool {
				saved, _ := os.ReadFile(filepath.Join(m.DataDir(), "attempts", l.attempts(id)[0].Token.String(), executor.EarlyStacksFile))
				return strings.Contains(string(saved), "collective")
			})
			if a := l.attempts(id)[0]; a.StallReported != 0 {
				t.Error("an overdue run was reported as stalled")
			}
			l.write("timeout", "")
			m.WaitStatus(id, want)
			a := l.attempts(id)[0]
			if a.Class != fsm.ClassStalled || !strings.Contains(a.Message.String(), "cvlab stack 1 --attempt 1") || (a.StallReported != 0) != (want == fsm.Completed) {
				t.Errorf("the attempt ended as %q, reported after %v: %s", a.Class, a.StallReported, a.Message)
			}
			l.wantStacks(id, 0, `ddp.py", line 4, in collective`)
		})
	}
}
