package server

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// plannedMachines responds with the planner's explanations and previews, as a leader does.
type plannedMachines struct{ machinesOf }

func (m plannedMachines) Why(_ context.Context, id uint64) (api.Explanation, error) {
	x, _ := present.Explanation(m.input(), id)
	return x, nil
}

func (m plannedMachines) Fits(_ context.Context, user string, s *fsm.Spec, count int) (api.Fits, error) {
	return present.Fits(m.input(), user, s, count), nil
}

func plannedLab(t *testing.T) *lab {
	l := newLab(t)
	l.restart(func(o *Options) { o.Machines = plannedMachines{machinesOf{l}} })
	return l
}

// halfDoneSweep submits a sweep of four runs on the lab's GPU. Experiment 2 has taken 20 minutes,
// and experiment 1 has been running for 5.
func halfDoneSweep(l *lab) fsm.Token {
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"gpus": 1, "config": "project: cats\nlr: [1, 2, 3, 4]\ncvlab: {command: python train.py}\n"}`)
	done := l.startOnGPU(2)
	time.Sleep(20 * time.Minute)
	l.finish(done, fsm.ClassCompleted, 0)
	running := l.startOnGPU(1)
	time.Sleep(5 * time.Minute)
	return running
}

func TestTimelineHasThePastOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := plannedLab(t)
		halfDoneSweep(l)
		past := read[api.Timeline](l, tokenViewer, "/api/timeline?past=6").GPUs[0].Past
		if len(past) != 1 || past[0].Experiment != 2 || past[0].Running || past[0].To.Sub(past[0].From) != 20*time.Minute {
			t.Errorf("the last 6 minutes: %+v, want the 20 minutes of experiment 2", past)
		}
		for _, path := range []string{"/api/timeline", "/api/timeline?past=4"} {
			if past := read[api.Timeline](l, tokenViewer, path).GPUs[0].Past; len(past) != 0 {
				t.Errorf("%s has the past %+v", path, past)
			}
		}
		l.want(400, "GET", "/api/timeline?past=-1", tokenViewer, "")
	})
}

func TestEveryRouteShowsTheSameTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := plannedLab(t)
		halfDoneSweep(l)
		list := read[api.Queue](l, tokenViewer, "/api/queue?status=running,pending&sort=queue").Experiments
		running, last := read[api.Explanation](l, tokenViewer, "/api/queue/1/why"), read[api.Explanation](l, tokenViewer, "/api/queue/4/why")
		spans := read[api.Timeline](l, tokenViewer, "/api/timeline").GPUs[0].Spans
		sweep := read[api.Sweep](l, tokenViewer, "/api/sweeps/1")
		preview := decoded[api.Preview](t, l.want(200, "POST", "/api/queue/preview", tokenAna, `{"command": ["true"], "gpus": 1, "priority": "low"}`))
		now := time.Now()
		span := func(at time.Time) *api.Estimate { return &api.Estimate{At: at} }
		seconds := func(left *float64) *api.Estimate { return span(now.Add(time.Duration(*left * float64(time.Second)))) }
		for want, all := range map[string][]*api.Estimate{
			"15m": {list[0].ExpectedEnd, seconds(list[0].Progress.Left), running.Left, span(*spans[0].To), list[1].ExpectedStart},
			"35m": {list[2].ExpectedStart, last.Estimate, span(spans[2].From)},
			"55m": {
				sweep.ExpectedEnd, seconds(sweep.Left), read[api.Project](l, tokenViewer, "/api/projects/cats").Sweep.ExpectedEnd,
				preview.Fits.ExpectedStart, read[api.Availability](l, tokenAna, "/api/availability").Free[0].From,
			},
		} {
			for i, e := range all {
				if got := e.LeftText(now); got != want {
					t.Errorf("source %d of %s shows %s", i, want, got)
				}
			}
		}
		// Fair share puts a user without usage ahead of the sweep.
		own := decoded[api.Preview](t, l.want(200, "POST", "/api/queue/preview", tokenViewer, `{"command": ["true"], "gpus": 1}`))
		for _, e := range []*api.Estimate{own.Fits.ExpectedStart, read[api.Availability](l, tokenViewer, "/api/availability").Free[0].From} {
			if got := e.LeftText(now); got != "15m" {
				t.Errorf("another user's run would start in %s", got)
			}
		}
		if last.Line != 2 || list[2].Position != 2 {
			t.Errorf("experiment 4 is at position %d, and %d in line", list[2].Position, last.Line)
		}
	})
}

func TestNoTimeLeftWhenItIsUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(*lab)
		why     string
	}{
		"stalled": {func(l *lab) { l.stalled = 1 }, "no progress"},
		"offline": {func(l *lab) { l.devices = []api.Device{{ID: nodeA, State: "lost"}} }, "offline"},
		"overrun": {func(*lab) { time.Sleep(10 * time.Hour) }, "longer than expected"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := plannedLab(t)
				halfDoneSweep(l)
				c.trouble(l)
				overrun := name == "overrun"
				if d := read[api.Detail](l, tokenViewer, "/api/queue/1"); d.ExpectedEnd.Known() || (d.ExpectedEnd != nil) != overrun || d.Progress.Left != nil {
					t.Errorf("the run ends at %+v, with progress %+v", d.ExpectedEnd, d.Progress)
				}
				if x := read[api.Explanation](l, tokenViewer, "/api/queue/1/why"); x.Left != nil || x.Overrun != overrun || !strings.Contains(x.NoEstimate, c.why) {
					t.Errorf("why: %+v", x)
				}
				if x := read[api.Explanation](l, tokenViewer, "/api/queue/3/why"); x.Estimate != nil || x.NoEstimate == "" {
					t.Errorf("why of the next run: %+v", x)
				}
				if s := read[api.Project](l, tokenViewer, "/api/projects/cats").Sweep; s.Left != nil || s.ExpectedEnd.Known() {
					t.Errorf("the sweep: %+v", s)
				}
				if s := read[api.Timeline](l, tokenViewer, "/api/timeline").GPUs[0].Spans[0]; s.To != nil || s.Overrun != overrun {
					t.Errorf("the timeline: %+v", s)
				}
			})
		})
	}
}

func TestTimeLimitIsNoEndOnAnOfflineMachine(t *testing.T) {
	l := plannedLab(t)
	l.want(201, "POST", "/api/queue/add", tokenAna, `{"gpus": 1, "command": ["true"], "time_limit": "1h"}`)
	l.startOnGPU(1)
	if s := read[api.Timeline](l, tokenViewer, "/api/timeline").GPUs[0].Spans[0]; s.To == nil {
		t.Errorf("online: %+v, want the time limit as its end", s)
	}
	l.devices = []api.Device{{ID: nodeA, State: "lost"}}
	if s := read[api.Timeline](l, tokenViewer, "/api/timeline").GPUs[0].Spans[0]; s.To != nil {
		t.Errorf("offline: %+v, want no end", s)
	}
}

func TestTheClockAloneCausesNoEvent(t *testing.T) {
	now := time.Date(2026, 12, 25, 13, 45, 10, 0, time.UTC)
	end := &api.Estimate{At: now.Add(90 * time.Second), Earliest: &now}
	at := func(later time.Duration) api.Experiment {
		return live.Steady(api.Experiment{ExpectedEnd: present.AsOf(end, now.Add(later))})
	}
	if diff := cmp.Diff(at(0), at(20*time.Second)); diff != "" {
		t.Error(diff)
	}
	if late := present.AsOf(end, now.Add(time.Hour)); !late.At.Equal(now.Add(time.Hour)) || late.Seconds != 0 || !late.Earliest.Equal(late.At) {
		t.Errorf("an old estimate is in the past: %+v", late)
	}
}

func TestRequeuedRunSaysWhy(t *testing.T) {
	l := newLab(t)
	for class, want := range map[fsm.Class]string{fsm.ClassNodeLost: "gpu1 went offline", fsm.ClassUserError: "Requeued: failed"} {
		id := l.submit("ana", fsm.Spec{Retries: 1})
		l.finish(l.start(id), class, 1)
		path := api.QueuePath(id, "")
		run := read[api.Detail](l, tokenViewer, path).Conditions.Requeue().Message
		if why := read[api.Explanation](l, tokenViewer, path+"/why").Conditions.Requeue().Message; !strings.HasPrefix(run, want) || why != run {
			t.Errorf("after %s: %q and %q, want %q", class, run, why, want)
		}
		l.want(200, "POST", path+"/cancel", tokenAna, "")
		l.want(200, "POST", path+"/retry", tokenAna, "")
		if d := read[api.Detail](l, tokenViewer, path); d.Conditions.Requeue().Message != "" {
			t.Errorf("after a manual retry: %q", d.Conditions.Requeue().Message)
		}
	}
}

func TestDistantReservationWarnsOnlyWhatItMayAffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := plannedLab(t)
		halfDoneSweep(l)
		unknown := l.submit("bob", fsm.Spec{})
		l.start(unknown)
		r := decoded[api.Reserved](t, l.want(201, "POST", "/api/reservations", tokenAdmin, reserving(11, "")))
		if !cmp.Equal(r.Overlaps, []uint64{unknown}) {
			t.Errorf("it overlaps %v, want only the run of unknown length", r.Overlaps)
		}
		time.Sleep(25*time.Minute + 8*time.Second)
		for option, want := range map[string]string{`"name": "x"`: "", `"time_limit": "8h"`: "", `"time_limit": "2d"`: "starts on gpu1 in 10h35m;"} {
			got := l.want(200, "POST", "/api/queue/preview", tokenBob, command+", "+option+"}").Body.String()
			if strings.Contains(got, "api.preempt_reservation") != (want != "") || !strings.Contains(got, want) {
				t.Errorf("with %s, want the warning %q: %s", option, want, got)
			}
		}
	})
}
