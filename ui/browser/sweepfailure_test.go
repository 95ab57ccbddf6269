//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestAFailingSweepShowsItsErrorOnce(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib), machine("gpu-2", "RTX 4090", 1, 24*gib))
	sweep := l.submit("ana", "project: cifar\nlr: [1, 2, 3, 4]\ncvlab: {command: python train.py, retries: 1}", spec.Request{})
	l.plan()
	for _, id := range sweep[:2] {
		l.finish(id, fsm.ClassUserError, 2, "ValueError: unknown key <learning_rat>")
	}
	x := l.open("/runs/2")
	x.read("Requeued: failed with exit code 2 on gpu-2: ValueError: unknown key <learning_rat>", ".about")
	x.walk("/projects/cifar?sweep=1")
	x.match("2 runs failed on gpu-1, gpu-2: ValueError: unknown key <learning_rat> The rest is held until", ".sweepbar .failure")
	x.pictures("failing-sweep")
	x.click(".sweepbar .failure button", "Continue now")
	x.until(`!document.querySelector(".sweepbar .failure button")`)
	if status := l.state.View().Experiment(sweep[3]).Status; status != fsm.Pending {
		t.Errorf("the last experiment is %s", status)
	}
}
