//go:build full

package worker

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	consensus "github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
	"github.com/deveronica/cvlab/ui/runaccess"
)

func TestRejectedFinishStillEndsTheAttempt(t *testing.T) {
	for _, rejection := range []error{consensus.ErrNotUnderstood, fmt.Errorf("commit: %w", fsm.ErrNotYet)} {
		tell(t, func(t *testing.T, l *lab) {
			l.member.rejects = func(c fsm.Command) error {
				if f, ok := c.(*fsm.Finish); ok && f.Message.Code() != "job.report_rejected" {
					return rejection
				}
				return nil
			}
			l.start()
			o := l.member.assign(command())
			l.orders <- o
			synctest.Wait()
			l.machine.exit(o.Attempt.Token.String(), exited(3))
			l.after(time.Second)
			l.wantEnd(o.Attempt.Token, fsm.ClassUserError, "details rejected by the cluster")
		})
	}
}

func TestRejectedStartIsReported(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.member.rejects = func(c fsm.Command) error {
			if _, ok := c.(*fsm.Start); ok {
				return consensus.ErrNotUnderstood
			}
			return nil
		}
		l.start()
		o := l.member.assign(command())
		l.orders <- o
		l.after(time.Second)
		l.wantLaunches(o.Attempt.Token, 0)
		l.wantEnd(o.Attempt.Token, fsm.ClassStartFailed, "does not support this change")
	})
}

// The output tail is replicated, so it is omitted whenever it could not be masked.
func TestTailFailsClosed(t *testing.T) {
	const key = "k3y-0123456789"
	for _, c := range []struct {
		name        string
		lags        bool
		interactive bool
		sealed      error
		want        string
	}{
		{name: "masked", want: "** Error: *** and ***"},
		{name: "the replica lacks the attempt", lags: true},
		{name: "a secret cannot be decrypted", sealed: errors.New("sealed")},
		{name: "a shell", interactive: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				l.start()
				l.worker.reporter.masks = runaccess.New(nil, nil, l.worker.replica.View, func(string, string) (map[string]string, error) { return nil, c.sealed }).Masks
				if c.lags {
					l.member.lag()
				}
				s := command()
				s.Env = map[string]string{"API_KEY": key}
				s.Interactive = c.interactive
				o := l.member.assign(s)
				l.orders <- o
				synctest.Wait()
				token := o.Attempt.Token.String()
				if err := os.WriteFile(l.machine.LogPath(token), []byte("** Error: "+key+" and "+key[:10]), 0o600); err != nil {
					t.Fatal(err)
				}
				l.machine.exit(token, executor.Exit{Reason: supervisor.ReasonTimeLimit, Code: 143})
				l.after(2 * replica.LagTimeout)
				l.wantEnd(o.Attempt.Token, fsm.ClassTimeLimit, "")
				tail := ""
				if r := l.member.leader.View().Experiment(o.Experiment.ID).Results; r != nil {
					tail = r.Tail
				}
				if tail != c.want {
					t.Errorf("the tail is %q, want %q", tail, c.want)
				}
			})
		})
	}
}
