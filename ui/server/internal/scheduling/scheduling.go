// Package scheduling serves the routes that control and report GPU allocation: queue order, limits,
// reservations, the timeline and usage.
package scheduling

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Handlers serves the scheduling routes.
type Handlers struct {
	*handler.Base
	Live     *live.Status
	Machines interface {
		Fits(ctx context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error)
	}
}

func (s *Handlers) Settings(w http.ResponseWriter, r *http.Request) error {
	in := s.View(r).Scheduling()
	return handler.Answer(w, http.StatusOK, api.Scheduling{
		Order: string(in.Order), Packing: in.Packing, AvoidOutside: in.AvoidOutside,
		TimeSlicing: in.TimeSlicing, MinSlice: time.Duration(in.MinSlice).Seconds(),
		// Without these, the web UI of release 23094862 disables the settings.
		Available: true, TimeSlicingAvailable: true, AvoidOutsideAvailable: true,
	})
}

func (s *Handlers) PatchSettings(w http.ResponseWriter, r *http.Request, q api.SchedulingPatch) error {
	if q == (api.SchedulingPatch{}) {
		return api.NewError(http.StatusBadRequest, message.New("api.no_change"), message.New("api.scheduling_fields"))
	}
	c := &fsm.SetScheduling{
		Order: fsm.QueueOrder(q.Order), Packing: q.Packing, TimeSlicing: q.TimeSlicing, MinSlice: (*fsm.Duration)(q.MinSlice),
		AvoidOutside: q.AvoidOutside,
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return s.Settings(w, r)
}

func (s *Handlers) Shares(w http.ResponseWriter, r *http.Request) error {
	v := s.View(r)
	used := v.Shares(s.NowOf(v))
	people := map[string]int{}
	projects := map[string]int{}
	for _, q := range v.Queue() {
		people[q.User]++
		projects[q.Project]++
	}
	return handler.Answer(w, http.StatusOK, api.Shares{
		Order: string(v.Scheduling().Order), HalfLife: fsm.HalfLife.Seconds(), Rates: rates(v),
		People: shareRows(used.People, people, used.GPUTime), Projects: shareRows(used.Projects, projects, used.GPUTime),
	})
}

// rates returns the factors by which fair share currently charges GPU time.
func rates(v fsm.View) api.Rates {
	r := api.Rates{Resumable: 1, High: fsm.HighRate / 100.0}
	if v.Scheduling().TimeSlicing {
		r.Resumable = fsm.ResumableRate / 100.0
	}
	return r
}

// shareRows returns a row for each name with usage or pending experiments.
func shareRows(used map[string]*fsm.Share, waiting map[string]int, total fsm.Millis) []api.Share {
	rows := []api.Share{}
	for name, u := range used {
		rows = append(rows, api.Share{Name: name, GPUSeconds: float64(u.GPUTime) / 1000, Fraction: min(1, float64(u.GPUTime)/float64(max(1, total))), GPUs: u.GPUs, Waiting: waiting[name]})
	}
	for name, n := range waiting {
		if used[name] == nil {
			rows = append(rows, api.Share{Name: name, Waiting: n})
		}
	}
	slices.SortFunc(rows, func(a, b api.Share) int {
		return cmp.Or(cmp.Compare(a.GPUSeconds, b.GPUSeconds), cmp.Compare(a.Name, b.Name))
	})
	return rows
}

// Usage serves the users' GPU usage and waiting times.
func (s *Handlers) Usage(w http.ResponseWriter, r *http.Request) error {
	now := s.Cluster.Now()
	q, err := present.ParseUsageQuery(r.URL.Query(), now)
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, present.Usage(s.View(r), q, now))
}

// Availability serves the times from which a new experiment of the caller could get each number of
// GPUs.
func (s *Handlers) Availability(w http.ResponseWriter, r *http.Request) error {
	free := s.Live.Outlook(r.Context()).Free
	if s.View(r).Counts()[fsm.Pending] > 0 {
		free = s.inTurn(r, free)
	}
	out := api.Availability{Now: s.NowOf(s.View(r)), Free: []api.FreeGPUs{}}
	for _, f := range free {
		out.Free = append(out.Free, api.FreeGPUs{GPUs: f.GPUs, From: present.AsOf(f.From, out.Now)})
	}
	return handler.Answer(w, http.StatusOK, out)
}

// inTurn replaces the times after the whole queue with those of a preview, which Execute shows too:
// fair share may put the caller ahead of others. It keeps a time that the preview does not know.
func (s *Handlers) inTurn(r *http.Request, afterQueue []api.FreeGPUs) (free []api.FreeGPUs) {
	if len(afterQueue) > 0 && afterQueue[0].GPUs > 1 {
		afterQueue = slices.Concat([]api.FreeGPUs{{GPUs: 1, From: afterQueue[0].From}}, afterQueue)
	}
	for _, f := range afterQueue {
		if f.From != nil {
			probe := &fsm.Spec{Shell: "true", Priority: fsm.Normal, Device: fsm.Device{Kind: fsm.DeviceGPU, Count: f.GPUs}}
			fits, err := s.Machines.Fits(r.Context(), handler.CallerOf(r).User, probe, 1)
			if err == nil && (fits.Now > 0 || fits.ExpectedStart != nil) {
				f.From = fits.ExpectedStart
			}
		}
		if n := len(free); n > 0 && sameTime(free[n-1].From, f.From) {
			free = free[:n-1]
		}
		free = append(free, f)
	}
	return free
}

func sameTime(a, b *api.Estimate) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.At.Sub(b.At).Abs() < time.Minute
}

func (s *Handlers) Timeline(w http.ResponseWriter, r *http.Request) error {
	minutes, err := handler.BoundedInt(r.URL.Query(), "past", 0, 0, 7*24*60)
	if err != nil {
		return err
	}
	spans := s.Live.Outlook(r.Context()).GPUs
	devices, _ := s.Live.Devices(r.Context())
	presenter := present.New(s.View(r))
	out := api.Timeline{Now: s.NowOf(presenter.View), GPUs: []api.GPUTimeline{}, Reservations: s.reservations(r)}
	var past map[string][]api.Span
	if minutes > 0 {
		past = presenter.PastSpans(out.Now.Add(-time.Duration(minutes) * time.Minute))
	}
	for _, d := range devices {
		for _, g := range d.GPUs {
			line := api.GPUTimeline{Node: d.ID, Name: d.Name, GPU: g.UUID, Index: g.Index, Model: g.Name, State: g.State, Kept: g.Kept, Spans: []api.Span{}, Past: past[g.UUID]}
			if d.State != "active" || d.Draining || d.NoExec {
				line.State = "unavailable"
			}
			for _, span := range spans[g.UUID] {
				if e := presenter.View.Experiment(span.Experiment); e != nil {
					span.Name = presenter.Name(e)
					span.Label = presenter.Label(e)
				}
				line.Spans = append(line.Spans, present.SpanAsOf(span, out.Now))
			}
			out.GPUs = append(out.GPUs, line)
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}
