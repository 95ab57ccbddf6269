package server

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Server) submitRoutes() []route {
	return []route{
		{method: "POST", path: "/api/queue/check", role: fsm.Viewer, handle: s.checkDraft, summary: "A preview for editors: a mistake in the submission is answered with 200, in problem", in: api.AddRequest{}, out: api.Checked{}},
		{method: "GET", path: "/api/queue/keys", role: fsm.Viewer, handle: s.configKeys, summary: "The options of a config and the components of cvlab-kit, for completion", out: api.ConfigKeys{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/draft", role: fsm.Viewer, handle: s.draft, summary: "An experiment as one config with its command and options, to be edited and cloned", out: api.Draft{}, query: []string{"set", "whole"}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/clone", role: fsm.Member, handle: s.clone, summary: "Submit an edited draft of an experiment, with the values of its variables", in: api.CloneRequest{}, out: api.Added{}},
	}
}
