package server

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Server) searchRoutes() []route {
	return []route{
		{method: "GET", path: "/api/queue/{id:[0-9]+}/search", role: fsm.Viewer, handle: s.search, summary: "The search that an experiment is a trial of: its plan, its checks and its best trial; null for an experiment of no search", out: api.SearchAnswer{}},
	}
}
