//go:build full

package nodetest_test

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
)

// outcome describes the curve, the result and the best checkpoint of a completed run.
func (l *sharedLab) outcome(python string, id uint64) string {
	l.t.Helper()
	var result *api.Result
	until(l.t, "a result", func(context.Context) bool {
		result = l.WaitStatus(id, fsm.Completed).Result
		return result != nil
	})
	got, err := l.Client().Metrics(l.t.Context(), id, 0, 100, "val_acc")
	if err != nil || len(got.Series) != 1 {
		l.t.Fatalf("the metrics are %+v, %v", got.Series, err)
	}
	reader := l.submit("ana", python+` -c 'import torch; print(torch.load("m")["epoch"])'`,
		api.AddRequest{GPUs: new(0), Files: map[string]string{"m": fmt.Sprint(id, ":best")}})
	l.WaitStatus(reader, fsm.Completed)
	curve := got.Series[0]
	return fmt.Sprintf("%v at %v; %v at epoch %v; %s", curve.Values, curve.Steps, result.Value, result.Epoch, l.Output(reader))
}

// A training is paused, then drained from its machine, and then loses power. The last two
// interruptions each cost it an epoch, and every attempt overwrites the best checkpoint.
func TestInterruptedRunHasOneHistory(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "torch")
	script, err := filepath.Abs("testdata/interrupted.py")
	fixture.Must(t, err)
	l, lab := twoMachines(t)
	first, second := lab.Nodes[1], lab.Nodes[0]
	admin := l.sliced().Client()
	fixture.Must(t, admin.Drain(t.Context(), second.Name()))

	id := l.start("ana", "SUPERVISOR=$PPID exec "+python+" "+script+" wait", resumable)
	l.WaitStatus(l.askForPause(id), fsm.Completed)
	l.reached(id, 2)

	fixture.Must(t, admin.Resume(t.Context(), second.Name()))
	fixture.Must(t, admin.DrainNow(t.Context(), first.Name()))
	l.reached(id, 3)

	third := filepath.Join(second.DataDir(), "attempts", l.attempts(id)[2].Token.String())
	second.Stop()
	l.open(id, "cut")
	until(t, "the end of the supervisor", func(context.Context) bool {
		alive, err := supervisor.Alive(third)
		return err == nil && !alive
	})
	second.Reboot()
	l.complete(id, fsm.ClassPaused, fsm.ClassPreempted, fsm.ClassNodeLost)

	const want = "[0.2 0.4 0.9 0.5 0.6 0.3 0.7 0.5 0.8 0.6] at [1 2 3 4 5 6 7 8 9 10]; 0.9 at epoch 3; 3\n"
	if got := l.outcome(python, id); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
