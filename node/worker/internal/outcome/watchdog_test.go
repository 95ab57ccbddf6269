//go:build full

package outcome

import (
	"testing"
	"time"
)

func TestCollectiveTimeout(t *testing.T) {
	const (
		work     = "WorkNCCL(SeqNum=7, OpType=ALLREDUCE, Timeout(ms)=600000) ran for 600020 milliseconds before timing out.\n"
		watchdog = "[rank1]:[E101 06:00:00.000 ProcessGroupNCCL.cpp:616] [Rank 1] Watchdog caught collective operation timeout: " + work
		raise    = "Traceback (most recent call last):\n  File \"train.py\", line 9, in <module>\n"
		none     = time.Duration(-1)
	)
	for name, c := range map[string]struct {
		tail string
		want time.Duration
	}{
		"under torchrun":  {watchdog + "terminate called after throwing an instance of 'c10::DistBackendError'\n" + torchrunSummary("6 (SIGABRT)"), 10 * time.Minute},
		"aborted in 1.13": {watchdog + raise + "RuntimeError: NCCL communicator was aborted on rank 0.\n", 10 * time.Minute},
		"blocking wait":   {raise + "RuntimeError: [Rank 0] Caught collective operation timeout: " + work, 10 * time.Minute},
		"stuck watchdog":  {"[PG 0 Rank 2] ProcessGroupNCCL's watchdog got stuck for 480 seconds without making progress\n", 8 * time.Minute},
		"the late rank":   {"[PG ID 0 Rank 6] Received a dump signal due to a collective timeout from  rank 7\n", 0},
		"gloo":            {raise + "RuntimeError: [unbound_buffer.cc:81] Timed out waiting 1800000ms for recv operation to complete\n", 30 * time.Minute},
		"after a warning": {"UserWarning: deprecated\n" + watchdog, 10 * time.Minute},

		"a rank failed first":   {raise + "[rank0]: ValueError: bad label\n" + watchdog + torchrunSummary("6 (SIGABRT)"), none},
		"a kernel failed first": {"watchdog thread terminated with exception: CUDA error: an illegal memory access was encountered\n" + watchdog, none},
		"a rank crashed first":  {watchdog + torchrunSummary("11 (SIGSEGV)"), none},
		"a lost peer":           {raise + "torch.distributed.DistBackendError: NCCL error: remote process exited\n", none},
		"another timeout":       {raise + "TimeoutError: timed out\n", none},
	} {
		if got, found := CollectiveTimeout([]byte(c.tail)); found != (c.want != none) || (found && got != c.want) {
			t.Errorf("%s: got %s, %t; want %s", name, got, found, c.want)
		}
	}
}
