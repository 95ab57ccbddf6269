//go:build full

package worker

import (
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// A change that the daemon missed reaches the supervisor after a restart, even if it does not
// respond at first.
func TestTimeLimitChangedWhileTheDaemonIsDown(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		id := l.member.assign(command()).Attempt.Experiment
		l.after(time.Second)
		l.stop()
		l.member.must(&fsm.Annotate{Experiments: []uint64{id}, TimeLimit: new(fsm.Duration(time.Hour))})
		l.machine.deaf = 2
		l.start()
		l.after(time.Minute)
		if !slices.Equal(l.machine.limits, []time.Duration{time.Hour}) {
			t.Errorf("the supervisor received %v, want 1h once", l.machine.limits)
		}
	})
}
