//go:build full

package worker

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// pausing is a lab with a resumable run, and an experiment that waits for its slot.
type pausing struct {
	*lab
	token   fsm.Token
	waiting uint64

	mu    sync.Mutex
	saved saves.Saved
	at    printed.Progress
}

// tellPause runs a story about an attempt on the given machines, which has run for 10 seconds.
func tellPause(t *testing.T, nodes []string, do func(t *testing.T, p *pausing)) {
	t.Helper()
	tell(t, func(t *testing.T, l *lab) {
		p := &pausing{lab: l}
		l.adjust = func(o *Options) {
			o.Saved = func(runs.Ref) (s saves.Saved) { p.change(func() { s = p.saved }); return s }
			o.Progress = func() (all map[uint64]printed.Progress) {
				p.change(func() { all = map[uint64]printed.Progress{1: p.at} })
				return all
			}
			o.Results = func(context.Context, fsm.Token, fsm.Class) (r *fsm.Results) {
				p.change(func() { r = &fsm.Results{Epoch: p.at.Epoch, Epochs: p.at.Epochs, Fraction: p.at.Fraction} })
				return r
			}
		}
		l.start()
		if len(nodes) > 1 {
			p.token = l.member.assignGang(nodes...)
			synctest.Wait()
			l.member.ready(p.token)
		} else {
			p.token = l.member.assign(command()).Attempt.Token
		}
		l.member.must(&fsm.Annotate{Experiments: []uint64{1}, Resumable: fsm.ResumableYes})
		p.waiting = l.member.must(&fsm.Submit{Spec: command()}).Experiments[0]
		l.after(10 * time.Second)
		do(t, p)
	})
}

func (p *pausing) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *pausing) request() {
	p.member.must(&fsm.RequestPause{Token: p.token, Experiment: p.waiting})
	p.after(time.Second)
}

func (p *pausing) withdraw() {
	p.member.must(&fsm.WithdrawPause{Token: p.token})
	p.after(time.Second)
}

// save completes a checkpoint in the run's directory, and lets a second pass.
func (p *pausing) save() {
	p.change(func() { p.saved = saves.Saved{Path: "last.pt", Written: time.Now(), Protected: true} })
	p.after(time.Second)
}

func (p *pausing) reach(at printed.Progress) { p.change(func() { p.at = at }) }

// exitAfterSignal ends the job as a supervisor that has delivered SIGUSR1 records it.
func (p *pausing) exitAfterSignal(code int) {
	p.machine.exit(p.token.String(), executor.Exit{Reason: supervisor.ReasonStopped, Code: code, Message: supervisor.LeftOnRequest().Encode(), EndedAt: time.Now()})
	synctest.Wait()
}

func (p *pausing) wantRunning() {
	p.t.Helper()
	stops := 0
	p.machine.change(func() { stops = p.machine.stops })
	if a := p.member.attempt(p.token); !a.Open() || stops > 0 {
		p.t.Fatalf("the attempt is %s after %d stops: %s", a.State, stops, a.Message)
	}
}

func (p *pausing) wantPaused() {
	p.t.Helper()
	p.wantEnd(p.token, fsm.ClassPaused, "")
	if e := p.member.experiment(1); !e.IsPaused() || e.Losses+e.Failures > 0 {
		p.t.Errorf("the experiment is %s after %d losses and %d failures", e.Status, e.Losses, e.Failures)
	}
}

func TestPause(t *testing.T) {
	for name, story := range map[string]func(t *testing.T, p *pausing){
		"waits for the next checkpoint, however long": func(t *testing.T, p *pausing) {
			p.save()
			p.request()
			p.after(2 * preemptWait)
			p.wantRunning()
			p.save()
			p.wantPaused()
			if p.machine.signals != 1 || p.machine.grace != pauseGrace {
				t.Errorf("%d signals and a grace period of %s", p.machine.signals, p.machine.grace)
			}
		},
		"kills at once if the checkpoint has no quiet snapshot": func(t *testing.T, p *pausing) {
			p.request()
			p.change(func() {
				p.saved = saves.Saved{Path: "last.pt", Written: time.Now()}
				p.machine.grace = time.Hour
			})
			p.after(time.Second)
			if p.wantPaused(); p.machine.grace != 0 {
				t.Errorf("a grace period of %s", p.machine.grace)
			}
		},
		"accepts a published checkpoint": func(_ *testing.T, p *pausing) {
			p.request()
			p.member.publish(p.token, 1)
			p.after(agreeWait + time.Second)
			p.wantPaused()
		},
		"waits for the publication of a run that publishes": func(_ *testing.T, p *pausing) {
			p.member.publish(p.token, 1)
			p.request()
			p.save()
			p.wantRunning()
			p.member.publish(p.token, 2)
			p.after(time.Second)
			p.wantPaused()
		},
		"is withdrawn, and requested again": func(_ *testing.T, p *pausing) {
			p.request()
			p.withdraw()
			p.save()
			p.request()
			p.wantRunning()
			p.save()
			p.wantPaused()
		},
		"is withdrawn while the replica lags": func(_ *testing.T, p *pausing) {
			p.request()
			p.member.lag()
			p.withdraw()
			p.save()
			p.member.follow()
			p.after(time.Minute)
			p.wantRunning()
		},
		"needs a new checkpoint after the cluster was unreachable": func(_ *testing.T, p *pausing) {
			p.request()
			p.member.setAway(true)
			p.save()
			p.after(time.Minute)
			p.member.setAway(false)
			p.after(time.Minute)
			p.wantRunning()
			p.save()
			p.wantPaused()
		},
		"ignores a checkpoint from while the node was down": func(_ *testing.T, p *pausing) {
			p.request()
			p.stop()
			p.save()
			p.after(time.Minute)
			p.start()
			p.after(time.Minute)
			p.wantRunning()
			p.save()
			p.wantPaused()
		},
		"is carried out after a restart": func(_ *testing.T, p *pausing) {
			p.request()
			p.stop()
			p.member.must(&fsm.ConfirmPause{Token: p.token, Node: here})
			p.start()
			p.wantPaused()
		},
		"lets a run finish after its last checkpoint": func(_ *testing.T, p *pausing) {
			p.request()
			p.reach(printed.Progress{Epoch: 10, Epochs: 10, Fraction: 0.9})
			p.save()
			p.after(2 * time.Second)
			p.wantRunning()
			p.machine.exit(p.token.String(), exited(0))
			synctest.Wait()
			p.wantEnd(p.token, fsm.ClassCompleted, "")
		},
		"does not hide a failure": func(_ *testing.T, p *pausing) {
			p.request()
			p.machine.exit(p.token.String(), exited(1))
			synctest.Wait()
			p.wantEnd(p.token, fsm.ClassUserError, "")
		},
		"gives way to a cancel": func(_ *testing.T, p *pausing) {
			p.request()
			p.member.must(&fsm.Cancel{Experiments: []uint64{1}})
			synctest.Wait()
			p.wantEnd(p.token, fsm.ClassCancelled, "")
		},
	} {
		t.Run(name, func(t *testing.T) { tellPause(t, nil, story) })
	}
}

func TestExitAfterThePauseSignal(t *testing.T) {
	for name, c := range map[string]struct {
		story func(p *pausing)
		code  int
		want  fsm.Class
	}{
		"saves and exits":           {func(*pausing) {}, 0, fsm.ClassPaused},
		"exits with an error":       {func(*pausing) {}, 1, fsm.ClassPaused},
		"exits after a withdrawal":  {(*pausing).withdraw, 0, fsm.ClassPaused},
		"exits after a restart":     {func(p *pausing) { p.withdraw(); p.restart() }, 0, fsm.ClassPaused},
		"exits with the next epoch": {func(p *pausing) { p.after(2 * time.Minute); p.reach(printed.Progress{Epoch: 4, Epochs: 10}) }, 0, fsm.ClassPaused},
		"finishes":                  {func(p *pausing) { p.reach(printed.Progress{Epoch: 10, Epochs: 10, Fraction: 1}) }, 0, fsm.ClassCompleted},
		"trains all other epochs":   {func(p *pausing) { p.reach(printed.Progress{Epoch: 10, Epochs: 10, Fraction: 0.9}) }, 0, fsm.ClassCompleted},
		"saves, and finishes later": {func(p *pausing) { p.withdraw(); p.save(); p.after(leaveTime + time.Second) }, 0, fsm.ClassCompleted},
		"saves, and fails later":    {func(p *pausing) { p.withdraw(); p.save(); p.after(leaveTime + time.Second) }, 1, fsm.ClassUserError},
		"ignores it, and finishes":  {func(p *pausing) { p.after(leaveTime + time.Second) }, 0, fsm.ClassCompleted},
	} {
		t.Run(name, func(t *testing.T) {
			tellPause(t, nil, func(_ *testing.T, p *pausing) {
				p.machine.change(func() { p.machine.listens = 1 })
				p.reach(printed.Progress{Epoch: 3, Epochs: 10, Fraction: 0.2})
				p.request()
				c.story(p)
				p.exitAfterSignal(c.code)
				p.wantEnd(p.token, c.want, "")
			})
		})
	}
}

func TestPauseOfAGang(t *testing.T) {
	confirmed := func(p *pausing) bool { return slices.Contains(p.member.attempt(p.token).Pause.Ready, here) }
	other := func(p *pausing) {
		p.member.must(&fsm.ConfirmPause{Token: p.token, Node: elsewhere})
		p.after(time.Second)
	}
	finish := func(p *pausing) {
		p.t.Helper()
		p.member.failed(p.token) // it has lost its connection to this rank
		p.wantPaused()
	}
	t.Run("rank 0 waits for the others", func(t *testing.T) {
		tellPause(t, []string{here, elsewhere}, func(t *testing.T, p *pausing) {
			p.request()
			if p.save(); !confirmed(p) {
				t.Fatal("rank 0 has not confirmed")
			}
			p.wantRunning()
			other(p)
			finish(p)
		})
	})
	t.Run("a rank that saves nothing follows rank 0", func(t *testing.T) {
		tellPause(t, []string{elsewhere, here}, func(t *testing.T, p *pausing) {
			if p.request(); confirmed(p) {
				t.Fatal("it confirmed before rank 0")
			}
			other(p)
			finish(p)
		})
	})
	t.Run("a rank with shards writes them first", func(t *testing.T) {
		tellPause(t, []string{elsewhere, here}, func(_ *testing.T, p *pausing) {
			p.save()
			p.request()
			other(p)
			p.wantRunning()
			p.change(func() { p.saved.Saving = true })
			p.after(2 * shardWait)
			p.wantRunning()
			p.save()
			finish(p)
		})
	})
}

func TestTimeLimitSpansPauses(t *testing.T) {
	tellPause(t, nil, func(t *testing.T, p *pausing) {
		p.member.must(&fsm.Annotate{Experiments: []uint64{1}, TimeLimit: new(fsm.Duration(3 * time.Hour))})
		p.after(10 * time.Minute)
		p.request()
		p.save()
		token := p.member.assignAgain(1).Attempt.Token
		p.after(time.Second)
		p.member.must(&fsm.Annotate{Experiments: []uint64{1}, TimeLimit: new(fsm.Duration(4 * time.Hour))})
		p.after(time.Second)
		// It has run for ten minutes, of which one is credited for the restart.
		got := []time.Duration{p.machine.records[token.String()].job.TimeLimit.Round(time.Minute), p.machine.limits[1].Round(time.Minute)}
		if want := []time.Duration{171 * time.Minute, 231 * time.Minute}; !slices.Equal(got, want) {
			t.Errorf("the limits are %v, want %v", got, want)
		}
	})
}
