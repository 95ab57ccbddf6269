package server

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/output"
	"github.com/deveronica/cvlab/ui/api/signin"
)

func (s *Server) mediaRoutes() []route {
	return []route{
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media", role: fsm.Viewer, handle: s.output.Media, summary: "Pictures, videos, sounds, pages and tables, grouped into series by the steps in their names", out: api.Media{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: "/api/media", role: fsm.Viewer, handle: s.output.CompareMedia, summary: "The media series of up to 16 experiments at once", out: api.MediaComparison{}, query: []string{"id"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media/files", role: fsm.Viewer, handle: s.output.MediaFiles, summary: "The files of one series: all, of one step, or of one sample", out: api.MediaFiles{}, query: []string{"series", "step", "sample", "offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/view/{path:(?s:.+)}", role: fsm.Viewer, handle: s.output.ViewFile, stream: true, summary: "A media file for a browser to show, with ranges and without scripts; with size, a thumbnail", query: []string{"size", "version", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/table/{path:(?s:.+)}", role: fsm.Viewer, handle: s.output.Table, summary: "Rows of a CSV or TSV file, with its confusion matrix and precision–recall curves", out: api.Table{}, query: []string{"offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/sandbox/{path:(?s:.+)}", role: fsm.Viewer, personal: true, handle: s.output.Sandbox, summary: "The address at which a frame shows an HTML file with its scripts", out: api.Sandbox{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: output.SandboxPath + "{ticket}/{path:(?s:.+)}", role: signin.Anyone, handle: s.output.Sandboxed, stream: true, summary: "An HTML file, or what it loads, in a sandbox; the ticket stands for the viewer"},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/zip", role: fsm.Viewer, handle: s.output.Zip, stream: true, summary: "All files of an attempt as one ZIP archive", query: []string{"attempt", "rank"}},
	}
}
