//go:build full

package supervisor

import (
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A job that exits after the warning has timed out. If its limit was extended in the meantime, it
// is requeued, unless it ran on for so long that it must have finished.
func TestExitAfterTheWarning(t *testing.T) {
	for _, c := range []struct {
		changes []LimitChange
		runsOn  time.Duration
		want    string
	}{
		{nil, time.Second, ReasonTimeLimit},
		{[]LimitChange{{Limit: 2 * time.Hour, Index: 5}}, time.Second, ReasonStopped},
		{[]LimitChange{{Index: 5}, {Limit: time.Minute, Index: 4}}, time.Hour, ReasonExited},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := newJob(Record{Limits: Limits{TimeLimit: time.Hour}}, Proc{}, nil, nil, slog.New(slog.DiscardHandler))
			j.request = request{reason: ReasonTimeLimit, message: j.limitReached()}
			for _, change := range c.changes {
				if j.opLimit(&change); j.limit != c.changes[0] {
					t.Errorf("the limit is %+v, want the newest, %+v", j.limit, c.changes[0])
				}
			}
			time.Sleep(c.runsOn)
			j.status = new(syscall.WaitStatus)
			if got := j.exit().Reason; got != c.want {
				t.Errorf("%+v: got %s", c, got)
			}
		})
	}
}
