//go:build full

package worker

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/fsm"
)

// back lets the state go back to the beginning, as a restored backup does: the cluster, its machines, and experiment 1 if
// it was submitted before the backup. Everything of later is forgotten, and an epoch begins.
func (c *member) back(submitted bool) {
	c.t.Helper()
	fresh := newMember(c.t, c.story)
	c.mu.Lock()
	c.leader, c.own, c.log, c.applied = fresh.leader, fresh.own, fresh.log, fresh.applied
	c.mu.Unlock()
	if submitted {
		c.must(&fsm.Submit{Spec: command()})
	}
	c.must(&fsm.NewRecoveryEpoch{Node: elsewhere})
}

// forgotten is a lab in which an attempt of experiment 1 runs on GPU-1 that the state have forgotten since.
func forgotten(t *testing.T, l *lab, submitted bool) fsm.Token {
	t.Helper()
	l.start()
	token := l.member.assign(command(), "GPU-1").Attempt.Token
	l.after(time.Second)
	l.wantLaunches(token, 1)
	l.stop()
	l.member.back(submitted)
	l.cluster.change(func() { l.cluster.knows = true })
	return token
}

func TestForgottenAttemptIsAdopted(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		token := forgotten(t, l, true)
		l.start()
		a := l.member.leader.View().Attempt(token)
		if a == nil || a.State != fsm.AttemptStarted || !a.Adopted || a.Number != 1 || !cmp.Equal(a.GPUs, []string{"GPU-1"}) || a.BootID != boot || a.StartedAt.IsZero() {
			t.Fatalf("the state have %+v", a)
		}
		l.after(time.Minute)
		if orphans := l.worker.Orphans(); len(orphans) != 0 {
			t.Errorf("orphans %v", orphans)
		}
		l.machine.exit(token.String(), exited(0))
		l.after(time.Second)
		l.wantEnd(token, fsm.ClassCompleted, "")
		l.wantLaunches(token, 1)
	})
}

// It ended while nobody looked: its result counts all the same.
func TestForgottenEndIsAdopted(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		token := forgotten(t, l, true)
		l.machine.exit(token.String(), exited(0))
		l.start()
		l.wantEnd(token, fsm.ClassCompleted, "")
		if e := l.member.experiment(1); e.Status != fsm.Completed {
			t.Errorf("the experiment is %s", e.Status)
		}
	})
}

func TestOrphanIsFrozenUntilAPersonDecides(t *testing.T) {
	for name, give := range map[string]func(l *lab){
		"its experiment is not known": func(*lab) {},
		"its run runs elsewhere": func(l *lab) {
			l.member.must(&fsm.Submit{Spec: command()})
			l.member.must(&fsm.Assign{Experiment: 1, Node: elsewhere})
		},
	} {
		t.Run(name, func(t *testing.T) {
			tell(t, func(t *testing.T, l *lab) {
				token := forgotten(t, l, false)
				give(l)
				l.machine.change(func() { l.machine.deaf = 1 })
				l.start()
				l.after(renewAtMost)
				orphans := l.worker.Orphans()
				if len(orphans) != 1 || orphans[0].Token != token || orphans[0].Experiment != 1 || orphans[0].Reason == "" {
					t.Fatalf("orphans %+v", orphans)
				}
				offered := l.member.triedTimes("adopt")
				l.after(time.Hour)
				if n := l.member.triedTimes("adopt"); n != offered {
					t.Errorf("offered %d times more", n-offered)
				}
				l.restart() // the next daemon knows it from its supervisor
				l.after(renewAtMost)
				if again := l.worker.Orphans(); !cmp.Equal(again, orphans) || l.member.triedTimes("adopt") != offered {
					t.Errorf("after a restart: %+v, offered %d times", again, l.member.triedTimes("adopt"))
				}
				if state, _ := l.machine.state(token.String()); state != executor.Running || l.machine.revokes != 0 {
					t.Fatalf("nobody decided anything, and it is %s", state)
				}
				if err := l.worker.KillOrphan(t.Context(), fsm.Token{RecoveryEpoch: 1, Index: 999}, "ana"); !errors.Is(err, ErrNoOrphan) {
					t.Errorf("another token: %v", err)
				}
				if err := l.worker.KillOrphan(t.Context(), token, "ana"); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if state, settled := l.machine.state(token.String()); state != executor.Ended || !settled {
					t.Errorf("it is %s, settled %t", state, settled)
				}
				if orphans := l.worker.Orphans(); len(orphans) != 0 {
					t.Errorf("still %+v", orphans)
				}
				l.wantLaunches(token, 1)
			})
		})
	}
}

// A token of the present recovery epoch that they do not know: one answer may come from before its Assign, two cannot.
func TestUnknownTokenOfTheSameEpoch(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		l.start()
		token := l.member.assignLeased(time.Minute).Attempt.Token
		l.after(time.Second)
		l.stop()
		fresh := newMember(t, l.story)
		l.member.leader, l.member.own, l.member.log, l.member.applied = fresh.leader, fresh.own, fresh.log, fresh.applied
		l.cluster.change(func() { l.cluster.knows = true })
		l.start()
		if n := l.member.triedTimes("adopt"); n != 0 || len(l.worker.Orphans()) != 0 {
			t.Fatalf("after one answer it was offered %d times, orphans %v", n, l.worker.Orphans())
		}
		l.after(6 * time.Second)
		if orphans := l.worker.Orphans(); len(orphans) != 1 || orphans[0].Token != token {
			t.Errorf("after two answers: %+v", orphans)
		}
	})
}

// What nobody can describe is not offered: the state would take it for a job without a GPU.
func TestDamagedRecordIsNotAdopted(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		token := forgotten(t, l, true)
		l.machine.change(func() {
			r := l.machine.records[token.String()]
			r.job.GPUs, r.created = nil, time.Time{}
		})
		l.start()
		if orphans := l.worker.Orphans(); len(orphans) != 1 || l.member.triedTimes("adopt") != 0 {
			t.Errorf("orphans %+v, offered %d times", orphans, l.member.triedTimes("adopt"))
		}
	})
}

// The state are slow or away: nothing is decided meanwhile.
func TestAdoptionThatIsNotAnswered(t *testing.T) {
	tell(t, func(t *testing.T, l *lab) {
		token := forgotten(t, l, true)
		l.member.setAway(true)
		l.start()
		l.after(time.Minute)
		if orphans := l.worker.Orphans(); len(orphans) != 0 {
			t.Fatalf("orphans %+v", orphans)
		}
		l.member.setAway(false)
		l.member.loseAnswers(1)
		l.after(2 * renewAtMost)
		if a := l.member.leader.View().Attempt(token); a == nil || !a.Open() || len(l.worker.Orphans()) != 0 {
			t.Errorf("the state have %+v", a)
		}
	})
}
