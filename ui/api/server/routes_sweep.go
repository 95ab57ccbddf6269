package server

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Server) sweepRoutes() []route {
	return []route{
		{method: "GET", path: "/api/sweeps", role: fsm.Viewer, handle: s.listSweeps, summary: "Sweeps with their progress, best result and time left, the newest first", out: api.SweepsAnswer{}, query: []string{"project", "user", "active"}},
		{method: "GET", path: "/api/sweeps/{id:[0-9]+}", role: fsm.Viewer, handle: s.sweep, summary: "One sweep, by the number of any of its experiments", out: api.Sweep{}},
		{method: "GET", path: "/api/results", role: fsm.Viewer, handle: s.results(&settingsCache{}), summary: "Experiments with their settings and results, the best first; on request with an analysis and their first curves", out: api.ResultTable{},
			query: []string{"project", "sweep", "id", "user", "text", "zone", "limit", "analysis", "points", "smoothing"}},
	}
}
