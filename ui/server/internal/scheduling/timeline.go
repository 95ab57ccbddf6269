package scheduling

import (
	"net/http"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

func (s *Handlers) Timeline(w http.ResponseWriter, r *http.Request) error {
	spans := s.Machines.Timeline(r.Context())
	devices, _ := s.Live.Devices(r.Context())
	presenter := present.New(s.View(r))
	out := api.Timeline{Now: s.NowOf(presenter.View), GPUs: []api.GPUTimeline{}, Reservations: s.reservations()}
	for _, d := range devices {
		for _, g := range d.GPUs {
			line := api.GPUTimeline{Node: d.ID, Name: d.Name, GPU: g.UUID, Index: g.Index, Model: g.Name, State: g.State, Kept: g.Kept, Spans: []api.Span{}}
			if d.State != "active" || d.Draining || d.NoExec {
				line.State = "unavailable"
			}
			for _, span := range spans[g.UUID] {
				if e := presenter.View.Experiment(span.Experiment); e != nil {
					span.Name = presenter.Name(e)
				}
				line.Spans = append(line.Spans, span)
			}
			out.GPUs = append(out.GPUs, line)
		}
	}
	return handler.Answer(w, http.StatusOK, out)
}
