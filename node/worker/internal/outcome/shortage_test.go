//go:build full

package outcome

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/shortage"
)

func TestSymptoms(t *testing.T) {
	for _, c := range []struct {
		exit executor.Exit
		tail string
		want shortage.Kind
	}{
		{executor.Exit{Code: 135, Signal: 7}, "", shortage.Shm},
		{executor.Exit{Code: 1}, "RuntimeError: DataLoader worker (pid 7) is killed by signal: Bus error.", shortage.Shm},
		{executor.Exit{Code: 1}, "RuntimeError: unable to write to file </torch_1_2_0>: No space left on device (28)", shortage.Shm},
		{executor.Exit{Code: 1}, "OSError: [Errno 28] No space left on device", shortage.Disk},
		{executor.Exit{Code: 1, OOMKills: 1}, "DataLoader worker exited unexpectedly", shortage.Memory},
		{executor.Exit{Code: 1}, "OSError: [Errno 12] Cannot allocate memory", shortage.Memory},
		{executor.Exit{Code: 1}, "torch.OutOfMemoryError: CUDA out of memory", 0},
		{executor.Exit{Code: 1}, "KeyError: 'lr'", 0},
		{executor.Exit{}, "Bus error", 0},
	} {
		c.exit.Reason = supervisor.ReasonExited
		kinds := Classify(c.exit, []byte(c.tail), false).Symptoms(c.exit, []byte(c.tail))
		if got := append(kinds, 0)[0]; got != c.want {
			t.Errorf("exit code %d after %q: got %d, want %d", c.exit.Code, c.tail, got, c.want)
		}
	}
}

func TestKillByTheKernel(t *testing.T) {
	x := executor.Exit{Reason: supervisor.ReasonExited, Code: 137, Signal: 9, OOMKills: 1, MaxRSS: 1 << 30}
	u := &fsm.ResourceUsage{PeakMemory: 1 << 30, ShareMemory: 2 << 30}
	if !WithinShare(x, u) || WithinShare(x, nil) {
		t.Error("only a measured run is known to be within its share")
	}
	x.MaxRSS = 3 << 30 // it grew after the last sample
	if WithinShare(x, u) {
		t.Error("a run that outgrew its share is innocent")
	}
	for limit, want := range map[uint64]string{0: "peak was 3 GiB and its share 2 GiB", 2 << 30: "more than its 2 GiB"} {
		if got := Classify(x, nil, false).WithMemoryAdvice(x, u, limit).Message.String(); !strings.Contains(got, want) {
			t.Errorf("limit %d: got %q, want %q", limit, got, want)
		}
	}
}

func TestCancelWinsOverAGuard(t *testing.T) {
	why := shortage.OverLimit(1 << 30)
	x := executor.Exit{Reason: supervisor.ReasonRevoked, Message: shortage.Reason(fsm.ClassHostOOM, why).Encode()}
	for cancelled, want := range map[bool]fsm.Class{false: fsm.ClassHostOOM, true: fsm.ClassCancelled} {
		if o := Classify(x, nil, cancelled); o.Class != want || o.Message != why {
			t.Errorf("cancelled %t: got %q, %q", cancelled, o.Class, o.Message)
		}
	}
}
