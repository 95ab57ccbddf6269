//go:build integration

package nodetest_test

import (
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// py-spy reads all threads, even of a process that ignores cvlab's hook.
func TestRealPySpy(t *testing.T) {
	bin := filepath.Join(needs.Frameworks(t), "bin")
	l := newStallLab(t, 1)
	id := l.submit("PATH="+bin+":$PATH\n"+l.python(needs.Python(t, "sys")+" -I -u", "threads.py", `import threading
def prefetch(): time.sleep(600)
threading.Thread(target=prefetch, name="Prefetcher").start()
steps()
time.sleep(600)
`), api.AddRequest{})
	l.stalledAfterSteps(id)
	l.wantStacks(id, 0, "Thread MainThread", `threads.py", line 9, in <module>`, "Thread Prefetcher", `threads.py", line 6, in prefetch`)
}

// The W&B service keeps writing system metrics while the training hangs.
func TestRealWandBDoesNotHideAStall(t *testing.T) {
	python := filepath.Join(needs.Frameworks(t), "bin", "python")
	l := newStallLab(t, 1)
	id := l.submit(l.python(python, "tracked.py", `import wandb
wandb.init(mode="offline", settings=wandb.Settings(x_stats_sampling_interval=0.1)).log({"loss": 1})
steps()
time.sleep(600)
`), api.AddRequest{})
	l.stalledAfterSteps(id)
	l.wantStacks(id, 0, `tracked.py", line 8, in <module>`)
}
