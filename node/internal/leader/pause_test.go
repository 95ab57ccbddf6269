package leader

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// The end of a slice changes neither the state nor any health report, so the leader has to wake for
// it. A new leader must leave a standing request alone, because each request signals the program.
func TestTimeSlicing(t *testing.T) {
	lead(t, func(t *testing.T, l *lab) {
		const slice = 10 * time.Minute
		l.must(&fsm.SetScheduling{MinSlice: new(fsm.Duration(slice))})
		lose := l.win(1)
		l.report(gpu1, gpu2)
		start := func(s fsm.Spec) *fsm.Attempt {
			id := l.submit(s)
			a := l.attempt(id)
			l.must(&fsm.Start{Token: a.Token, Node: a.Node, BootID: "boot"})
			return a
		}
		resumable := gpuSpec()
		resumable.Resumable = new(true)
		training := start(resumable)
		start(gpuSpec())
		asked := func(want uint64) {
			t.Helper()
			var got uint64
			if request := l.attempt(training.Experiment).Pause; request != nil {
				got = request.For
			}
			if got != want {
				t.Fatalf("the training is asked to pause for experiment %d, want %d", got, want)
			}
		}

		l.reports(7*time.Second, gpu1, gpu2)
		first := l.submit(gpuSpec())
		l.reports(slice-8*time.Second, gpu1, gpu2)
		asked(0)
		l.reports(time.Second+planAtMost, gpu1, gpu2)
		asked(first)

		l.must(&fsm.Cancel{Experiments: []uint64{first}})
		l.reports(time.Minute, gpu1, gpu2)
		asked(0)

		second := l.submit(gpuSpec())
		if err := lose(); err != nil {
			t.Fatal(err)
		}
		l.change(func() { clear(l.heard) })
		l.win(2)
		l.reports(5*time.Minute, gpu1, gpu2)
		asked(second)

		l.must(&fsm.ConfirmPause{Token: training.Token, Node: training.Node})
		l.must(&fsm.Finish{Token: training.Token, Node: training.Node, Class: fsm.ClassPaused})
		synctest.Wait()
		if l.status(second) != fsm.Running || l.status(training.Experiment) != fsm.Pending {
			t.Errorf("the new run is %s and the training %s", l.status(second), l.status(training.Experiment))
		}
		want := []string{"assign", "assign", "request-pause", "withdraw-pause", "request-pause", "assign"}
		if got := l.proposed(); !slices.Equal(got, want) {
			t.Errorf("proposals = %v, want %v", got, want)
		}
	})
}
