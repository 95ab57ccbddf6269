//go:build full

package nodetest_test

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

const outOfMemory = `echo "torch.OutOfMemoryError: CUDA out of memory."; exit 1`

// The node restarts during the test: shares are also enforced for attempts that it finds on
// startup.
func TestWhoOutgrowsItsShareCompletesAlone(t *testing.T) {
	l := newSharedLab(t, 24)
	l.Propose("ana", &fsm.SetScheduling{Packing: new(true)})
	const says = `echo "share $CVLAB_GPU_MEMORY"; `
	grows := l.start("ana", says+"use 3GiB; await more; use 9GiB; await end", api.AddRequest{GPUMemory: "4GiB"})
	stays := l.start("ben", says+"use 10GiB; await end", api.AddRequest{GPUMemory: "10GiB"})
	l.Stop()
	l.Start()
	l.open(grows, "more")
	a := l.firstEnded(grows)
	if text := a.Message.String(); !strings.Contains(text, "used 9 GiB") || !strings.Contains(text, "of a 4 GiB share") || a.Load.Memory != 9<<30 {
		t.Errorf("it ended with a peak of %d and says %q", a.Load.Memory, text)
	}
	neighbour := l.complete(stays)[0]
	if got := l.Output(stays); got != "share 10737418240\n" || neighbour.Load.Memory != 10<<30 {
		t.Errorf("the neighbour had a peak of %d and printed %q", neighbour.Load.Memory, got)
	}
	l.wantAfter(l.complete(grows, fsm.ClassGPUOOM)[1], neighbour)
	if got := l.Output(grows); got != "share \n" {
		t.Errorf("on a GPU of its own it printed %q", got)
	}
}

func TestOutOfMemoryBesideANeighbour(t *testing.T) {
	l := newSharedLab(t, 24)
	l.Propose("ana", &fsm.SetScheduling{Packing: new(true)})
	stays := l.start("ana", "await end", api.AddRequest{GPUMemory: "4GiB"})
	dies := l.start("ben", `await end; [ -n "$CVLAB_GPU_MEMORY" ] || exit 0; `+outOfMemory, api.AddRequest{GPUMemory: "4GiB"})
	l.open(dies, "end")
	l.firstEnded(dies)
	neighbour := l.complete(stays)[0]
	l.wantAfter(l.complete(dies, fsm.ClassGPUOOM)[1], neighbour)
}

func TestOutOfMemoryGoesToALargerGPUOnce(t *testing.T) {
	l := newSharedLab(t, 12, 12, 24, 48)
	largest := l.start("ana", "await end", api.AddRequest{GPUMemory: "40GiB"})
	larger := l.start("ben", "await end", api.AddRequest{GPUMemory: "20GiB"})
	id := l.start("chul", "await end; "+outOfMemory, api.AddRequest{})
	l.open(id, "end")
	l.firstEnded(id)
	freed := l.complete(larger)[0].GPUs[0]
	l.WaitStatus(id, fsm.Failed)
	attempts := l.attempts(id)
	if last := attempts[len(attempts)-1]; len(attempts) != 2 || last.GPUs[0] != freed || last.Class != fsm.ClassGPUOOM {
		t.Errorf("attempt %d ended as %s on %s, want the second out of memory on %s", last.Number, last.Class, last.GPUs, freed)
	}
	l.complete(largest)
}
