//go:build integration

package executor

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/cgroup"
)

// On one core, a single process with three times the share of an eight-process neighbor gets three
// times its CPU time.
func TestCPUIsDividedByWeight(t *testing.T) {
	needControllers(t)
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	cpu := 0
	for !allowed.IsSet(cpu) {
		cpu++
	}
	b := limitedBench(t, 0)
	start := func(token string, share float64, processes int) *cgroup.Meter {
		script := fmt.Sprintf("for i in $(seq %d); do (while :; do :; done) & done; echo ready; wait", processes)
		j := b.job(token, "taskset", "-c", fmt.Sprint(cpu), "sh", "-c", script)
		j.Resources.CPUs = share
		b.start(j)
		b.untilLog(token, "ready")
		return b.meter(token)
	}
	crowd, single := start("1-1", 1, 8), start("1-2", 3, 1)
	expect := func(want float64) {
		t.Helper()
		crowdBefore := b.usage(crowd).CPU
		singleBefore := b.usage(single).CPU
		var theirs, ours time.Duration
		for range time.Tick(100 * time.Millisecond) {
			if theirs, ours = b.usage(crowd).CPU-crowdBefore, b.usage(single).CPU-singleBefore; theirs+ours > 4*time.Second {
				break
			}
		}
		// Without weights the ratio would be 1 or 1/8.
		if ratio := float64(ours) / float64(theirs); ratio < want/1.5 || ratio > want*1.5 {
			t.Errorf("the single process got %v and its neighbor %v, want a ratio of %g", ours, theirs, want)
		}
	}
	expect(3)
	if err := crowd.Reweigh(6); err != nil {
		t.Fatal(err)
	}
	expect(0.5)
}
