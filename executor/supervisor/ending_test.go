package supervisor

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A training that answers a shutdown's SIGTERM with exit code 0 may be gone before its supervisor is told. It has not completed.
func TestShutdownAfterExitCodeZero(t *testing.T) {
	for _, c := range []struct {
		ran, told, waits time.Duration
		want             string
	}{
		{time.Hour, 50 * time.Millisecond, 50 * time.Millisecond, ReasonStopped},
		{time.Hour, time.Minute, 100 * time.Millisecond, ReasonExited},
		{time.Second, time.Minute, time.Millisecond, ReasonExited},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := newJob(Record{}, Proc{}, nil, nil, slog.New(slog.DiscardHandler))
			j.begun, j.endedAt, j.status = time.Now().Add(-c.ran), time.Now(), new(syscall.WaitStatus)
			j.phase = killing // so that it signals no children of the test
			ctx, cancel := context.WithTimeout(t.Context(), c.told)
			defer cancel()
			j.awaitShutdown(ctx)
			if got, waited := j.exit().Reason, time.Since(j.endedAt); got != c.want || waited != c.waits {
				t.Errorf("%+v: %s after %s", c, got, waited)
			}
		})
	}
}
