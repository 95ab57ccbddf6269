package present

import (
	"math"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// Outlook holds all times that users see of starts and ends. Nodes exchange it as JSON and share it
// between requests, so it must not be modified.
type Outlook struct {
	// Starts and Ends are keyed by experiment, and Sweeps by batch. They omit unknown times.
	Starts map[uint64]*api.Estimate `json:"starts"`
	Ends   map[uint64]*api.Estimate `json:"ends"`
	Sweeps map[uint64]*api.Estimate `json:"sweeps"`
	Free   []api.FreeGPUs           `json:"free"`
	// GPUs holds the timeline of each GPU, by UUID. Names are omitted, since they depend on the
	// reader.
	GPUs map[string][]api.Span `json:"gpus"`
}

// Predict asks the estimator for the outlook of a cluster.
func Predict(in sched.Input) Outlook {
	got := sched.Predict(in)
	o := Outlook{Starts: estimates(got.Starts, in.Now), Ends: estimates(got.Ends, in.Now), Sweeps: estimates(got.Sweeps, in.Now), GPUs: spans(in.View, got.GPUs)}
	for _, free := range got.Free {
		from := estimate(sched.Estimate{Expected: free.At, Basis: message.New("api.basis_plan")}, in.Now)
		o.Free = append(o.Free, api.FreeGPUs{GPUs: free.GPUs, From: from})
	}
	return o
}

func estimates(all map[uint64]sched.Estimate, now time.Time) map[uint64]*api.Estimate {
	known := map[uint64]*api.Estimate{}
	for id, e := range all {
		if x := estimate(e, now); x != nil {
			known[id] = x
		}
	}
	return known
}

// estimate returns nil if the time is unknown for another reason than an overrun.
func estimate(e sched.Estimate, now time.Time) *api.Estimate {
	x := &api.Estimate{At: e.Expected, Earliest: api.TimeOrNull(e.Earliest), Latest: api.TimeOrNull(e.Latest), Overrun: e.Overrun}
	if !e.Known() && !e.Overrun {
		return nil
	}
	x.Basis = x.Codes.Say("basis", e.Basis)
	return AsOf(x, now)
}

// AsOf returns a copy of an earlier estimate that has no time before now. e may be nil.
func AsOf(e *api.Estimate, now time.Time) *api.Estimate {
	if e == nil {
		return nil
	}
	x := *e
	x.At = *notBefore(&e.At, now)
	x.Earliest = notBefore(e.Earliest, now)
	x.Latest = notBefore(e.Latest, now)
	x.Seconds = x.At.Sub(now).Seconds()
	return &x
}

func notBefore(at *time.Time, now time.Time) *time.Time {
	if at != nil && at.Before(now) {
		return new(now.UTC())
	}
	return at
}

// SecondsLeft returns the whole seconds until an estimate, or nil if it has no time.
func SecondsLeft(e *api.Estimate) *float64 {
	if !e.Known() {
		return nil
	}
	return new(math.Round(e.Seconds))
}

func spans(v fsm.View, byGPU map[string][]sched.Span) map[string][]api.Span {
	lines := map[string][]api.Span{}
	for uuid, line := range byGPU {
		for _, s := range line {
			x := api.Span{Experiment: s.Experiment, User: s.User, Running: s.Running, From: s.From, To: api.TimeOrNull(s.To), Basis: string(s.Basis), Paused: s.Paused, Pauses: s.Pauses}
			if e := v.Experiment(s.Experiment); s.Running {
				x.Overrun = s.End.Overrun
				x.Pauses = s.Pauses || v.Attempt(e.Token).Pause != nil
			} else {
				x.Paused = x.Paused || e.IsPaused()
			}
			lines[uuid] = append(lines[uuid], x)
		}
	}
	return lines
}

// maxPastSpans limits the past of one GPU, because a sweep of short runs can have thousands.
const maxPastSpans = 50

// PastSpans returns the attempts that ended after since by GPU UUID, oldest first.
func (s *Presenter) PastSpans(since time.Time) map[string][]api.Span {
	lines := map[string][]api.Span{}
	for e := range s.View.Experiments() {
		if e.Attempts == 0 || (e.Status.Ended() && !e.EndedAt.After(since)) {
			continue
		}
		for a := range s.View.Attempts(e.ID) {
			if a.StartedAt.IsZero() || !a.EndedAt.After(since) {
				continue
			}
			span := api.Span{Experiment: e.ID, Name: s.Name(e), Label: s.Label(e), User: e.User, From: a.StartedAt, To: new(a.EndedAt), Pauses: a.Class == fsm.ClassPaused}
			for _, uuid := range gpusOf(a) {
				lines[uuid] = append(lines[uuid], span)
			}
		}
	}
	for uuid, line := range lines {
		slices.SortStableFunc(line, func(a, b api.Span) int { return a.To.Compare(*b.To) })
		lines[uuid] = line[max(0, len(line)-maxPastSpans):]
	}
	return lines
}

// SpanAsOf returns an earlier span without a predicted time before now.
func SpanAsOf(s api.Span, now time.Time) api.Span {
	s.To = notBefore(s.To, now)
	if !s.Running {
		s.From = *notBefore(&s.From, now)
	}
	return s
}
