//go:build full

package worker

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/fsm"
)

// A checkpoint arrives slowly and then stalls. The machine reports the time since the last
// progress, so that the leader can distinguish the two cases.
func TestAMachineSaysHowWhatItBeginsGetsOn(t *testing.T) {
	tellResume(t, func(t *testing.T, l *lab, f *fetcher) {
		l.start()
		if l.worker.Begins() != nil {
			t.Error("a worker that has only just started says what it does not know")
		}
		r := l.begun()
		r.save("e1", "one")
		l.soon()
		l.failed(r)
		f.change(func(ctx context.Context, _ fsm.Checkpoint, _ string) error {
			for range 12 {
				time.Sleep(10 * time.Second)
				archive.Progress(ctx, 0)
			}
			<-ctx.Done()
			return context.Cause(ctx)
		})
		o := l.member.assignAgain(r.order.Experiment.ID)
		token := o.Attempt.Token
		time.Sleep(115 * time.Second)
		synctest.Wait()
		if idle, inHand := l.worker.Begins()[token]; !inHand || idle > 10*time.Second {
			t.Errorf("while pieces come, it has not got on for %v, in hand: %v", idle, inHand)
		}
		time.Sleep(70 * time.Second)
		synctest.Wait()
		if idle := l.worker.Begins()[token]; idle < time.Minute {
			t.Errorf("a minute after the last piece it has not got on for %v", idle)
		}
		// After the leader withdraws the attempt, the worker no longer tracks it.
		l.member.must(&fsm.Withdraw{Token: token})
		l.soon()
		if got := l.worker.Begins(); got == nil || len(got) != 0 {
			t.Errorf("after it was taken back: %v", got)
		}
		l.wantLaunches(token, 0)
	})
}
