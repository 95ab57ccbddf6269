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
	crowdBefore, singleBefore := b.usage(crowd).CPU, b.usage(single).CPU
	var theirs, ours time.Duration
	for range time.Tick(100 * time.Millisecond) {
		if theirs, ours = b.usage(crowd).CPU-crowdBefore, b.usage(single).CPU-singleBefore; theirs+ours > 2*time.Second {
			break
		}
	}
	if ratio := float64(ours) / float64(theirs); ratio < 2.4 || ratio > 3.6 {
		t.Errorf("the single process got %v and its neighbor %v, want a ratio of 3", ours, theirs)
	}
}
