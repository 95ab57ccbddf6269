package live

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// Outlook returns the estimator's recent predictions. Callers share them and must not modify them.
func (s *Status) Outlook(ctx context.Context) present.Outlook { return s.machines.Outlook(ctx) }

// FillTimes adds the expected starts of the pending experiments and the ends of the running ones.
func (s *Status) FillTimes(ctx context.Context, v fsm.View, shown []api.Experiment) {
	timed := func(x api.Experiment) bool { return !x.Hidden && (x.Status == fsm.Pending || x.Status == fsm.Running) }
	if !slices.ContainsFunc(shown, timed) {
		return
	}
	outlook := s.Outlook(ctx)
	now := s.NowOf(v)
	for i := range shown {
		switch x := &shown[i]; {
		case !timed(*x):
		case x.Status == fsm.Pending:
			x.ExpectedStart = present.AsOf(outlook.Starts[x.ID], now)
		case !x.Stalled(): // the outlook may be older than the stall
			x.ExpectedEnd = present.AsOf(outlook.Ends[x.ID], now)
		}
		if x := &shown[i]; x.Progress != nil {
			x.Progress = withTimeLeft(*x.Progress, x.ExpectedEnd)
		}
	}
}

// withTimeLeft returns progress whose remaining time is that of the expected end.
func withTimeLeft(p api.Progress, end *api.Estimate) *api.Progress {
	p.Left = present.SecondsLeft(end)
	p.Basis = ""
	p.Codes = maps.Clone(p.Codes)
	delete(p.Codes, "basis")
	if p.Left != nil {
		p.Basis = p.Codes.Say("basis", end.Codes.Of("basis", end.Basis))
	}
	return &p
}

// FillSweep adds the expected end to an unfinished sweep.
func (s *Status) FillSweep(ctx context.Context, v fsm.View, sweep *api.Sweep) {
	if sweep == nil || sweep.EndedAt != nil {
		return
	}
	outlook := s.Outlook(ctx)
	end := outlook.Sweeps[sweep.ID]
	if sweep.Total == 1 {
		end = outlook.Ends[sweep.ID]
	}
	sweep.ExpectedEnd = present.AsOf(end, s.NowOf(v))
	sweep.Left = present.SecondsLeft(sweep.ExpectedEnd)
}

// Steady returns an experiment without the changes that the mere passing of time causes, for
// detecting the changes that are worth an event.
func Steady(e api.Experiment) api.Experiment {
	e.GPUSeconds = 0
	e.IdleGPUSeconds = nil
	e.WaitedSeconds = 0
	e.ExpectedStart, e.ExpectedEnd = toTheMinute(e.ExpectedStart), toTheMinute(e.ExpectedEnd)
	if e.Progress != nil && e.Progress.Left != nil {
		p := *e.Progress
		p.Left = new(float64(int64(*p.Left) / 60))
		e.Progress = &p
	}
	return e
}

func toTheMinute(e *api.Estimate) *api.Estimate {
	if e == nil {
		return nil
	}
	x := &api.Estimate{At: e.At.Truncate(time.Minute), Basis: e.Basis, Overrun: e.Overrun}
	if e.Latest != nil {
		x.Latest = new(e.Latest.Truncate(time.Minute))
	}
	return x
}
