//go:build full

package supervisor

import (
	"context"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A training job that handles a shutdown's SIGTERM by exiting with a code may be gone before its
// supervisor is signaled. It has neither completed nor failed.
func TestShutdownAfterAnExit(t *testing.T) {
	for _, c := range []struct {
		code             syscall.WaitStatus
		ran, told, waits time.Duration
		want             string
	}{
		{0, time.Hour, 50 * time.Millisecond, 50 * time.Millisecond, ReasonStopped},
		{0, time.Hour, time.Minute, 100 * time.Millisecond, ReasonExited},
		{0, time.Second, time.Minute, time.Millisecond, ReasonExited},
		{1, time.Second, 50 * time.Millisecond, 50 * time.Millisecond, ReasonStopped},
	} {
		synctest.Test(t, func(t *testing.T) {
			j := newJob(Record{}, Proc{}, nil, nil, slog.New(slog.DiscardHandler))
			j.begun = time.Now().Add(-c.ran)
			j.endedAt = time.Now()
			j.status = new(c.code << 8)
			j.phase = killing // so that the test's children are not signaled
			ctx, cancel := context.WithTimeout(t.Context(), c.told)
			defer cancel()
			j.awaitShutdown(ctx)
			if got, waited := j.exit().Reason, time.Since(j.endedAt); got != c.want || waited != c.waits {
				t.Errorf("%+v: %s after %s", c, got, waited)
			}
		})
	}
}

func TestAScriptMayStopItsMonitor(t *testing.T) {
	const (
		terminated  = syscall.WaitStatus(syscall.SIGTERM)
		exitedWith3 = syscall.WaitStatus(3 << 8)
		atOnce      = -time.Hour // however slow the machine is
	)
	for name, c := range map[string]struct {
		after  time.Duration
		others []syscall.WaitStatus
		want   int
	}{
		"at its end":       {atOnce, []syscall.WaitStatus{terminated}, 0},
		"later":            {time.Minute, []syscall.WaitStatus{terminated}, 143},
		"before a failure": {atOnce, []syscall.WaitStatus{terminated, exitedWith3}, 3},
		"after a failure":  {atOnce, []syscall.WaitStatus{exitedWith3, terminated}, 3},
	} {
		j := newJob(Record{}, Proc{}, nil, nil, slog.New(slog.DiscardHandler))
		j.status = new(syscall.WaitStatus)
		j.phase = draining
		j.rest = newBackground(mainRun{ended: Boottime() - c.after}, nil, time.Now())
		for _, status := range c.others {
			j.othersEnded(death{status: status, used: time.Second})
		}
		if got := j.exit().Code; got != c.want {
			t.Errorf("%s: the exit code is %d, want %d", name, got, c.want)
		}
	}
}
