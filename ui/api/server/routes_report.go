package server

import (
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

func (s *Server) reportRoutes() []route {
	return []route{
		{method: "GET", path: "/api/reports", role: fsm.Viewer, handle: s.listReports, summary: "List reports, the last edited first", out: api.ReportsAnswer{}, query: []string{"project", "user", "deleted"}},
		{method: "POST", path: "/api/reports", role: fsm.Member, handle: s.addReport, summary: "Make a report", in: api.ReportRequest{}, out: api.Report{}},
		{method: "POST", path: "/api/reports/preview", role: fsm.Viewer, handle: s.previewReport, summary: "What the text of a report would show, and its mistakes; nothing is stored", in: api.ReportPreviewRequest{}, out: api.ReportContent{}},
		{method: "GET", path: "/api/reports/pictures", role: fsm.Viewer, handle: s.reportPictures, summary: "The newest pictures of up to 24 experiments, as a report shows them", out: api.ReportPicturesAnswer{}, query: []string{"id", "files", "limit"}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}", role: fsm.Viewer, handle: s.getReport, summary: "One report: its Markdown, and what that shows you now", out: api.Report{}},
		{method: "PATCH", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, handle: s.patchReport, summary: "Change a report; 412 if somebody has saved a newer revision than the one you name", in: api.ReportRequest{}, out: api.Report{}},
		{method: "DELETE", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.deleteReport, summary: "Delete a report; it can be restored for 30 days", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/restore", role: fsm.Member, personal: true, handle: s.restoreReport, summary: "Restore a deleted report", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/merge", role: fsm.Member, handle: s.mergeReport, summary: "Combine an edited text with the newest revision; nothing is stored", in: api.ReportMergeRequest{}, out: api.ReportMerged{}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}/export", role: fsm.Viewer, handle: s.exportReport, stream: true, summary: "A report as one HTML file with its charts and pictures, without scripts", query: []string{"language"}},
		{method: "GET", path: "/api/views", role: fsm.Viewer, handle: s.listViews, summary: "List the views that are saved for the lab", out: api.SavedViewsAnswer{}, query: []string{"project"}},
		{method: "POST", path: "/api/views", role: fsm.Member, personal: true, handle: s.addView, summary: "Save a view for the lab, or replace your own of that name and page", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "PATCH", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.patchView, summary: "Rename a saved view, or change its address", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "DELETE", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.deleteView, summary: "Delete a saved view", out: api.MessageAnswer{}},
	}
}
