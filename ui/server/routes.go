package server

import (
	"net/http"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/kitapi"
	"github.com/deveronica/cvlab/ui/server/internal/output"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// route is one row of the table from which the router, the API description and the security tests
// are generated.
type route struct {
	method string
	path   string
	// role is the role that the caller's token must allow. signin.Anyone marks an open route.
	role   fsm.Role
	handle func(http.ResponseWriter, *http.Request) error
	// repeated is set for routes that queue experiments; see handler.Base.Repeatable.
	repeated func(http.ResponseWriter, *http.Request, fsm.Result) error
	// personal marks routes that only users may call, not the programs of their experiments.
	personal bool
	// withoutState marks routes that a node can serve before it has its cluster's state.
	withoutState bool
	// stream marks responses that may take longer than handler.Timeout. They manage their own
	// deadlines.
	stream bool
	// waits is set for reads that support long polling. It returns the check for whether the
	// response may have changed.
	waits   func(*http.Request) (handler.ChangeCheck, error)
	summary string
	in, out any      // body types for the API description, or nil
	query   []string // names of the query parameters
}

// routes returns the route table. On a zero Server, the result is still sufficient for the API
// description.
func (s *Server) routes() []route {
	listQuery := []string{"id", "status", "project", "user", "node", "sweep", "name", "text", "since", "until", "zone", "sort", "limit", "cursor"}
	ownerQuery := []string{"owner"}
	return []route{
		{method: "POST", path: "/api/queue/add", role: fsm.Member, handle: s.submit.Add, repeated: s.submit.Repeated, summary: "Submit experiments", in: api.AddRequest{}, out: api.Added{}},
		{method: "POST", path: "/api/queue/preview", role: fsm.Viewer, handle: s.submit.Preview, summary: "Preview a submission without storing it", in: api.AddRequest{}, out: api.Preview{}},
		{method: "POST", path: "/api/queue/bulk", role: fsm.Member, handle: handler.WithBody(s.experiments.Bulk), repeated: s.experiments.Repeated, summary: "Apply one action to several experiments", in: api.BulkRequest{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/delete", role: fsm.Member, personal: true, handle: handler.WithBody(s.experiments.DeleteFiles), summary: "Delete the files of finished runs on all machines; dry_run only reports the runs and their size", in: api.DeleteRequest{}, out: api.Deleted{}},
		{method: "POST", path: "/api/queue/delete-checkpoints", role: fsm.Member, personal: true, handle: handler.WithBody(s.experiments.DeleteCheckpoints), summary: "Delete the checkpoints of finished runs on all machines, except for the best ones; dry_run only lists them", in: api.DeleteCheckpointsRequest{}, out: api.DeletedCheckpoints{}},
		{method: "GET", path: "/api/queue", role: fsm.Viewer, handle: s.experiments.List, waits: s.experiments.ListChanges, summary: "List experiments", out: api.Queue{}, query: listQuery},
		{method: "GET", path: "/api/queue/{id:[0-9]+}", role: fsm.Viewer, handle: s.experiments.Get, waits: s.experiments.ExperimentChanges, summary: "Get an experiment and its attempts", out: api.Detail{}},
		{method: "PATCH", path: "/api/queue/{id:[0-9]+}", role: fsm.Member, handle: s.experiments.Act("patch"), summary: "Update an experiment's priority, time limit, resumable option, name, project, tags or notes", in: api.Patch{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/cancel", role: fsm.Member, handle: s.experiments.Act("cancel"), summary: "Cancel an experiment", in: api.ActionBody{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/retry", role: fsm.Member, handle: s.experiments.Act("retry"), repeated: s.experiments.Repeated, summary: "Requeue a failed or cancelled experiment", in: api.ActionBody{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/hold", role: fsm.Member, handle: s.experiments.Act("hold"), summary: "Hold a pending experiment so that it does not start", in: api.ActionBody{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/release", role: fsm.Member, handle: s.experiments.Act("release"), summary: "Release a held experiment back to the queue", out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/move", role: fsm.Member, handle: s.experiments.Act("move"), summary: "Move a pending experiment within its priority; undo it with another move", in: api.MoveRequest{}, out: api.Moved{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/why", role: fsm.Viewer, handle: s.experiments.Why, summary: "Explain why an experiment is pending and what would start it", out: api.Explanation{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/terminal", role: fsm.Member, personal: true, handle: s.attach.Terminal, stream: true, summary: "Attach to an interactive experiment's terminal over a WebSocket; requires the bearer token of its owner or an administrator", query: []string{"from", "rows", "columns"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/ports/{port:[0-9]+}", role: fsm.Member, personal: true, handle: s.attach.Port, stream: true, summary: "Connect to a running experiment's port over a WebSocket; without an upgrade, check that the port is listening", out: api.PortAnswer{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/ssh", role: fsm.Member, personal: true, handle: s.attach.SSH, stream: true, summary: "Connect to an SSH server inside a running experiment over a WebSocket; requires the bearer token of its owner or an administrator. Without an upgrade, check that it is possible", out: api.Inside{}, query: []string{"rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/shell", role: fsm.Member, personal: true, handle: s.attach.Shell, stream: true, summary: "Open a new shell inside a running experiment over a WebSocket; only for its owner or an administrator. Without an upgrade, check that it is possible", out: api.Inside{}, query: []string{"rank", "rows", "columns"}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/exec", role: fsm.Member, personal: true, handle: handler.WithBody(s.attach.Exec), stream: true, summary: "Run a command inside a running experiment and return its output; only for its owner or an administrator. A repeated request runs the command again", in: api.ExecRequest{}, out: api.ExecResult{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/config", role: fsm.Viewer, handle: s.experiments.Config, query: []string{"copy"}, summary: "Get the config that the run receives, as text; copy=1 returns a config that reproduces the submission"},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs", role: fsm.Viewer, handle: s.logs.Get, stream: true, summary: "Get output as text, or stream it with Accept: text/event-stream", query: []string{"attempt", "rank", "from", "max", "tail", "file"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs/lines", role: fsm.Viewer, handle: s.logs.Lines, summary: "Count the lines in each chunk of the output", out: api.LogLines{}, query: []string{"attempt", "rank", "from", "file"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs/times", role: fsm.Viewer, handle: s.logs.Times, summary: "Get the times at which the output was written, by byte offset", out: api.LogTimes{}, query: []string{"attempt", "rank", "from"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs/find", role: fsm.Viewer, handle: s.logs.Find, summary: "Search the output for text, or find the first error", out: api.LogFound{}, query: []string{"attempt", "rank", "from", "text", "errors", "only", "file"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/stacks", role: fsm.Viewer, handle: s.stacks.Get, summary: "Get the Python stacks of a running attempt, or those saved when an attempt stalled", out: api.Stacks{}, query: []string{"attempt"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/metrics", role: fsm.Viewer, handle: s.metrics.Get, summary: "Get downsampled metric series that preserve peaks; points=0 returns only the last, minimum and maximum values", out: api.Metrics{}, query: []string{"keys", "key", "points", "from", "to", "smoothing", "attempt", "offset", "training"}},
		{method: "GET", path: "/api/metrics", role: fsm.Viewer, handle: s.metrics.Compare, summary: "Get the metric series of up to 100 experiments", out: api.Comparison{}, query: []string{"id", "keys", "key", "points", "from", "to", "smoothing", "training"}},
		{method: "GET", path: "/api/differences", role: fsm.Viewer, handle: s.results.Differences, summary: "Compare the configs of up to 1,000 experiments", out: api.Differences{}, query: []string{"id"}},
		{method: "GET", path: "/api/comparison", role: fsm.Viewer, handle: s.results.Comparison, summary: "Compare the code, packages, data, image and parameters of up to 100 experiments", out: api.RunComparison{}, query: []string{"id"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/checkpoints", role: fsm.Viewer, handle: s.experiments.Checkpoints, summary: "List the latest published checkpoints, newest first", out: api.CheckpointsAnswer{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/files", role: fsm.Viewer, handle: s.files.List, summary: "List the files of an attempt, its results first", out: api.RunFiles{}, query: []string{"attempt", "rank", "limit", "cursor"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/files/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.Get, stream: true, summary: "Download a file, with range support; sha256=N returns the checksum of N bytes instead", query: []string{"attempt", "rank", "sha256", "from"}},
		{method: "GET", path: "/api/locate", role: fsm.Viewer, handle: s.submit.Locate, summary: "Find a run's best or last checkpoint, or a file by the path that its program used", out: api.Located{}, query: []string{"source", "optional"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/diff/{other:[0-9]+}", role: fsm.Viewer, handle: s.results.Diff, summary: "Compare the config, code, machine and results of two experiments", out: api.Diff{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/rerun", role: fsm.Member, handle: s.submit.Rerun, repeated: s.submit.Repeated, summary: "Submit a new experiment with the same config and code", in: api.RerunRequest{}, out: api.Added{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/rerun/preview", role: fsm.Member, handle: s.submit.PreviewRerun, summary: "Preview a rerun without submitting it", in: api.RerunRequest{}, out: api.Preview{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/like", role: fsm.Member, handle: handler.WithOptionalBody(s.submit.Like), repeated: s.submit.Repeated, summary: "Submit an interactive experiment with the same code, environment and datasets, and for the owner a copy of the files", in: api.LikeRequest{}, out: api.Added{}},
		{method: "POST", path: "/api/queue/check", role: fsm.Viewer, handle: s.submit.Check, summary: "Preview a submission for an editor; an invalid submission returns 200 with the error in problem", in: api.AddRequest{}, out: api.Checked{}},
		{method: "GET", path: "/api/queue/keys", role: fsm.Viewer, handle: s.submit.ConfigKeys, summary: "List config options and cvlab-kit components, for completion", out: api.ConfigKeys{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/draft", role: fsm.Viewer, handle: s.submit.Draft, summary: "Get an experiment's config, command and options as one editable draft for cloning", out: api.Draft{}, query: []string{"set", "whole"}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/clone", role: fsm.Member, handle: handler.WithBody(s.submit.Clone), repeated: s.submit.Repeated, summary: "Submit an edited draft, reusing the values of the original's environment variables", in: api.CloneRequest{}, out: api.Added{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/search", role: fsm.Viewer, handle: s.experiments.Search, summary: "Get the search that a trial belongs to, with its plan, checks and best trial; null if the experiment is not a trial", out: api.SearchAnswer{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/extend", role: fsm.Member, handle: handler.WithBody(s.submit.Extend), repeated: s.submit.Repeated, summary: "Add trials to the search that a trial belongs to; only for its owner or an administrator", in: api.ExtendRequest{}, out: api.Added{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media", role: fsm.Viewer, handle: s.files.Media, summary: "List images, videos, audio, HTML pages and tables, grouped into series by the step in their names", out: api.Media{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: "/api/media", role: fsm.Viewer, handle: s.files.CompareMedia, summary: "List the media series of up to 16 experiments", out: api.MediaComparison{}, query: []string{"id"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media/files", role: fsm.Viewer, handle: s.files.MediaFiles, summary: "List the files of a media series, optionally for one step or one sample", out: api.MediaFiles{}, query: []string{"series", "step", "sample", "offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/view/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.ViewFile, stream: true, summary: "Get a media file for display in a browser, with range support and scripts disabled; size returns a thumbnail", query: []string{"size", "version", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/table/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.Table, summary: "Get the rows of a CSV or TSV file, with its confusion matrix and precision–recall curves", out: api.Table{}, query: []string{"offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/sandbox/{path:(?s:.+)}", role: fsm.Viewer, personal: true, handle: s.files.Sandbox, summary: "Get a sandbox URL that shows an HTML file with scripts enabled", out: api.Sandbox{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: output.SandboxPath + "{ticket}/{path:(?s:.+)}", role: signin.Anyone, handle: s.files.Sandboxed, stream: true, summary: "Get an HTML file or one of its resources in a sandbox; the ticket identifies the viewer"},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/zip", role: fsm.Viewer, handle: s.files.Zip, stream: true, summary: "Download all files of an attempt as a ZIP archive; without rank, those of all its machines", query: []string{"attempt", "rank", "directory"}},
		{method: "POST", path: api.CodePath, role: fsm.Member, handle: s.code.Put, stream: true, summary: "Store a code snapshot, or list the files that must be uploaded first", in: api.CodeSnapshot{}, out: api.CodeShipped{}},
		{method: "POST", path: api.CodeFilesPath, role: fsm.Member, handle: s.code.PutFiles, stream: true, summary: "Upload code files as a tar archive; each entry is named SHA256, or SHA256@OFFSET to resume an upload", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/code/{digest}", role: fsm.Viewer, handle: s.code.Get, summary: "Get a code snapshot: its commit, uncommitted changes and files", out: api.CodeSnapshot{}},
		{method: "GET", path: "/api/code/{digest}/files/{path:(?s:.+)}", role: fsm.Viewer, handle: s.code.GetFile, stream: true, summary: "Download one file of a code snapshot"},
		{method: "GET", path: "/api/sweeps", role: fsm.Viewer, handle: s.results.ListSweeps, summary: "List sweeps with their progress, best result and time left, newest first", out: api.SweepsAnswer{}, query: []string{"project", "user", "active"}},
		{method: "GET", path: "/api/sweeps/{id:[0-9]+}", role: fsm.Viewer, handle: s.results.Sweep, summary: "Get a sweep by the ID of any of its experiments", out: api.Sweep{}},
		{method: "GET", path: "/api/results", role: fsm.Viewer, handle: s.results.Table, summary: "List experiments with their hyperparameters and results, best first; optionally with an analysis and initial curves", out: api.ResultTable{},
			query: []string{"project", "sweep", "id", "user", "text", "zone", "limit", "metric", "goal", "resolve", "analysis", "points", "smoothing"}},
		{method: "GET", path: "/api/table", role: fsm.Viewer, handle: s.results.Means, summary: "Get the mean and standard deviation of metrics over seeds, optionally as Markdown, CSV or LaTeX", out: api.MeanTable{},
			query: []string{"project", "sweep", "id", "user", "status", "text", "zone", "by", "metric", "at", "rank", "goal", "include", "sort", "digits", "percent", "format", "language"}},
		{method: "GET", path: "/api/reports", role: fsm.Viewer, handle: s.reports.List, summary: "List reports, most recently edited first", out: api.ReportsAnswer{}, query: []string{"project", "user", "deleted"}},
		{method: "POST", path: "/api/reports", role: fsm.Member, handle: s.reports.Add, summary: "Create a report", in: api.ReportRequest{}, out: api.Report{}},
		{method: "POST", path: "/api/reports/preview", role: fsm.Viewer, handle: handler.WithBody(s.reports.Preview), summary: "Preview a report's text and list its errors without storing it", in: api.ReportPreviewRequest{}, out: api.ReportContent{}},
		{method: "GET", path: "/api/reports/pictures", role: fsm.Viewer, handle: s.reports.Pictures, summary: "Get the latest images of up to 24 experiments, as a report shows them", out: api.ReportPicturesAnswer{}, query: []string{"id", "files", "limit"}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}", role: fsm.Viewer, handle: s.reports.Get, summary: "Get a report's Markdown and its content as currently rendered for you", out: api.Report{}},
		{method: "PATCH", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, handle: s.reports.Patch, summary: "Update a report; returns 412 if a newer revision than the specified one exists", in: api.ReportRequest{}, out: api.Report{}},
		{method: "DELETE", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.Delete, summary: "Delete a report; it can be restored for 30 days", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/restore", role: fsm.Member, personal: true, handle: s.reports.Restore, summary: "Restore a deleted report", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/merge", role: fsm.Member, handle: handler.WithBody(s.reports.Merge), summary: "Merge edited text with the latest revision without storing it", in: api.ReportMergeRequest{}, out: api.ReportMerged{}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}/export", role: fsm.Viewer, handle: s.reports.Export, stream: true, summary: "Export a report as one HTML file with charts and images and no scripts", query: []string{"language", "include_private"}},
		{method: "GET", path: "/api/views", role: fsm.Viewer, handle: s.reports.ListViews, summary: "List the lab's saved views", out: api.SavedViewsAnswer{}, query: []string{"project"}},
		{method: "POST", path: "/api/views", role: fsm.Member, personal: true, handle: s.reports.AddView, summary: "Save a view for the lab, replacing your own view with the same name and page", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "PATCH", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.PatchView, summary: "Rename a saved view or change its URL", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "DELETE", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.DeleteView, summary: "Delete a saved view", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/devices", role: fsm.Viewer, handle: s.machines.List, summary: "List machines with their GPUs and running experiments", out: api.DevicesAnswer{}},
		{method: "GET", path: "/api/devices/{node}/history", role: fsm.Viewer, handle: s.metrics.History, summary: "Get a machine's telemetry for the last 1 to 24 hours; without hours, the last 10 minutes at one-second resolution", out: api.History{}, query: []string{"hours"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/system", role: fsm.Viewer, handle: s.metrics.System, summary: "Get machine and GPU telemetry for the duration of a run, as stored with its files", out: api.History{}, query: []string{"attempt", "rank", "points"}},
		{method: "GET", path: "/api/devices/heartbeat", role: fsm.Viewer, handle: s.machines.Heartbeats, summary: "Get the seconds since each node was last seen; null if never", out: map[string]*float64{}},
		{method: "POST", path: "/api/devices/heartbeat", role: fsm.Member, handle: s.machines.IgnoreHeartbeat, summary: "Accept and ignore a heartbeat; nodes report their health automatically", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/drain", role: fsm.Admin, handle: handler.WithOptionalBody(s.machines.Drain), summary: "Drain a machine so that it gets no new work; now also stops running experiments after a checkpoint", in: api.DrainBody{}, out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/resume", role: fsm.Admin, handle: s.machines.Resume, summary: "Resume scheduling on a drained machine", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/orphans/{attempt}/kill", role: fsm.Admin, handle: s.machines.KillOrphan, summary: "Kill an orphan, an attempt that the cluster state does not know", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/strays/{stray}/kill", role: fsm.Admin, handle: s.machines.KillOrphan, summary: "Kill an orphan; alias of the orphans route", out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/devices/{node}", role: fsm.Admin, handle: s.machines.Remove, summary: "Remove a machine permanently, once it has handed over its last copies; off=true confirms that it is powered off", out: api.MessageAnswer{}, query: []string{"off", "accept_loss"}},
		{method: "POST", path: "/api/devices/{node}/handover", role: fsm.Admin, handle: s.machines.HandOver, summary: "Drain a machine and copy what only it has to the others; repeat the request for the progress", out: api.Handover{}},
		{method: "GET", path: "/api/storage", role: fsm.Viewer, handle: s.machines.Report, summary: "Get what fills each machine's disk, what would be lost with it, and the largest users and projects", out: api.Storage{}, query: []string{"node"}},
		{method: "GET", path: "/api/export", role: fsm.Viewer, handle: s.export.Get, stream: true, summary: "Download finished runs as a tar archive of plain directories; by default, all that you may read", query: []string{"project", "id", "omit"}},
		{method: "GET", path: "/api/projects", role: fsm.Viewer, handle: s.projects.List, summary: "List projects with their experiment counts", out: api.ProjectsAnswer{}},
		{method: "PATCH", path: "/api/projects", role: fsm.Admin, handle: handler.WithBody(s.projects.PatchKeep), summary: "Set the default file retention period for projects", in: api.KeepPatch{}, out: api.KeepAnswer{}},
		{method: "GET", path: "/api/projects/{name}", role: fsm.Viewer, handle: s.projects.Get, summary: "Get a project", out: api.Project{}, query: []string{"brief"}},
		{method: "POST", path: "/api/projects/reindex", role: fsm.Member, handle: s.metrics.Reindex, stream: true, summary: "Reindex the files of all runs on all nodes; the response completes when all nodes have finished", out: api.ReindexAnswer{}},
		{method: "PATCH", path: "/api/projects/{name}", role: fsm.Member, handle: handler.WithBody(s.projects.Patch), summary: "Update a project's ranking metric, reading rules, tags or notes, or your own defaults", in: api.ProjectPatch{}, out: api.Project{}},
		{method: "POST", path: "/api/rules/preview", role: fsm.Member, handle: handler.WithBody(s.projects.PreviewRules), summary: "Preview what reading rules find in a project's output; an invalid rule returns 200 with the error in problem", in: api.RulesRequest{}, out: api.RulesPreview{}},
		{method: "GET", path: "/api/readers", role: fsm.Viewer, handle: s.projects.ListReaders, summary: "List the private projects that you can read, with their readers", out: api.ReadersAnswer{}},
		{method: "PATCH", path: "/api/readers", role: fsm.Member, personal: true, handle: handler.WithBody(s.projects.PatchReaders), summary: "Change a project's visibility or readers; restricted to its owner and administrators", in: api.ReadersPatch{}, out: api.Readers{}},
		{method: "GET", path: "/api/projects/{name}/experiments", role: fsm.Viewer, handle: s.kit.Project, summary: "List a project's experiments in cvlab-kit's format", out: kitapi.UpstreamAnswer[kitapi.UpstreamProject]{}},
		{method: "GET", path: "/api/runs/{name}/{run}/metrics", role: fsm.Viewer, handle: s.kit.Metrics, summary: "Get a run's metric rows in cvlab-kit's format", out: kitapi.UpstreamAnswer[kitapi.UpstreamRows]{}, query: []string{"downsample", "metrics", "as_dict"}},
		{method: "GET", path: "/api/queue/list", role: fsm.Viewer, handle: s.kit.List, summary: "List the queue in cvlab-kit's format", out: kitapi.UpstreamList{}, query: []string{"status", "project", "limit", "offset"}},
		{method: "GET", path: "/api/queue/stats", role: fsm.Viewer, handle: s.kit.Stats, summary: "Get queue statistics in cvlab-kit's format", out: kitapi.UpstreamStats{}},
		{method: "POST", path: "/api/queue/experiment/{uid}/cancel", role: fsm.Member, handle: s.kit.Cancel, summary: "Cancel an experiment through cvlab-kit's route", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/import", role: fsm.Admin, handle: handler.WithBody(s.importer.Import), stream: true, summary: "Import an export, a cvlab-kit logs directory or a wandb directory from this node's machine; streams one line of JSON for each run", in: api.ImportRequest{}, out: api.Imported{}},
		{method: "GET", path: "/api/cluster", role: fsm.Viewer, withoutState: true, handle: s.cluster.Status, summary: "Get the cluster's leader, voters and members", out: api.ClusterStatus{}},
		{method: "GET", path: "/api/cluster/replica", role: fsm.Viewer, withoutState: true, handle: s.cluster.Replica, summary: "Compute the digest of this node's replica, to compare replicas at the same index", out: api.Replica{}},
		{method: "POST", path: "/api/cluster/raise", role: fsm.Admin, handle: s.cluster.RaiseVersion, summary: "Raise the state version to the newest that all machines support, skipping the 10-minute wait", out: api.StateVersion{}},
		{method: "PATCH", path: "/api/cluster/accounts", role: fsm.Admin, handle: handler.WithBody(s.cluster.SetAccounts), summary: "Set the Unix account policy for experiments that start from now on", in: api.AccountsPatch{}, out: api.Accounts{}},
		{method: "GET", path: "/api/cluster/identity-provider", role: fsm.Admin, handle: s.signin.Provider, summary: "Get the identity provider settings and the redirect URLs to register with it", out: api.IdentityProvider{}},
		{method: "POST", path: "/api/cluster/identity-provider", role: fsm.Admin, personal: true, handle: handler.WithBody(s.signin.SetProvider), summary: "Configure sign-in with OpenID Connect; dry_run=1 only tests the settings", in: api.IdentityProvider{}, out: api.MessageAnswer{}, query: []string{"dry_run"}},
		{method: "DELETE", path: "/api/cluster/identity-provider", role: fsm.Admin, personal: true, handle: s.signin.RemoveProvider, summary: "Remove the identity provider, leaving only token sign-in; existing sessions stay valid", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/cluster/certificates", role: fsm.Viewer, handle: s.cluster.Certificates, summary: "Download the certificates of all machines as a PEM bundle for clients to trust"},
		{method: "GET", path: "/api/cluster/binary", role: fsm.Viewer, handle: s.bootstrap.Download, stream: true, summary: "Download this node's binary, to use as the command line on Linux"},
		{method: "GET", path: "/api/cluster/reach", role: fsm.Member, withoutState: true, handle: s.cluster.Reach, summary: "Test TCP and UDP connectivity from this node to all others", out: api.Reach{}},
		{method: "POST", path: "/api/cluster/check", role: fsm.Member, withoutState: true, handle: s.cluster.Check, stream: true, summary: "Run a test job on every machine, and check certificates, binaries and accounts; the response completes when all machines have finished", out: api.Check{}},
		{method: "GET", path: "/api/cluster/backup", role: fsm.Admin, handle: s.cluster.Backup, stream: true, summary: "Download a backup of the state for cvlab admin restore, as JSON lines that end with a checksum"},
		{method: "POST", path: "/api/cluster/join", role: fsm.Admin, handle: handler.WithBody(s.cluster.Join), summary: "Join this node to another cluster; it must be alone and have no experiments", in: api.JoinRequest{}, out: api.MessageAnswer{}},
		{method: "POST", path: "/api/cluster/leave", role: fsm.Admin, handle: s.cluster.Leave, summary: "Remove this node from its cluster; it must have no running experiments, and first hands over its last copies", out: api.MessageAnswer{}, query: []string{"accept_loss"}},
		{method: "POST", path: api.ProgramPath, role: fsm.Admin, handle: s.machines.TakeProgram, stream: true, summary: "Upload a cvlab binary for an upgrade and test it on this machine; dry_run=1 discards it afterward", out: api.Program{}, query: []string{"dry_run"}},
		{method: "GET", path: "/api/devices/{node}/program", role: fsm.Admin, handle: s.machines.ProgramOf, summary: "Get a node's binary and the result of its last upgrade", out: api.ProgramOf{}},
		{method: "POST", path: "/api/devices/{node}/program", role: fsm.Admin, handle: s.machines.ReplaceProgram, stream: true, summary: "Make a node fetch and test an uploaded binary; replace also switches the node to it", in: api.ProgramStep{}, out: api.ProgramOf{}},
		{method: "GET", path: "/api/tokens", role: fsm.Admin, handle: s.users.ListTokens, summary: "List tokens, without their secrets", out: api.TokensAnswer{}},
		{method: "POST", path: "/api/tokens", role: fsm.Admin, handle: handler.WithBody(s.users.CreateToken), summary: "Create a user token, sign-in code or join token", in: api.TokenRequest{}, out: api.NewToken{}},
		{method: "DELETE", path: "/api/tokens/{token}", role: fsm.Admin, handle: s.users.RevokeToken, summary: "Revoke a token by its ID", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/datasets", role: fsm.Viewer, handle: s.datasets.List, summary: "List the datasets that you may use, your environment snapshots, and the machines that hold them", out: api.DatasetsAnswer{}, query: []string{"brief"}},
		{method: "POST", path: "/api/datasets", role: fsm.Member, handle: handler.WithBody(s.datasets.Add), summary: "Register a directory as a dataset, without copying it; returns a scan, with status 202 while it is running", in: api.DatasetRequest{}, out: api.Scan{}},
		{method: "GET", path: "/api/datasets/{name}", role: fsm.Viewer, handle: s.datasets.Get, summary: "Get a dataset's versions, their holders and the progress of its copies", out: api.Dataset{}, query: ownerQuery},
		{method: "DELETE", path: "/api/datasets/{name}", role: fsm.Member, personal: true, handle: s.datasets.Remove, summary: "Unregister a dataset and delete its copies, or only those on some machines; an original is never deleted", out: api.MessageAnswer{}, query: []string{"owner", "node"}},
		{method: "POST", path: "/api/datasets/{name}/update", role: fsm.Member, handle: handler.WithOptionalBody(s.datasets.Update), summary: "Record the current content of a dataset's directory as a new version; returns a scan", in: api.DatasetUpdate{}, out: api.Scan{}, query: ownerQuery},
		{method: "POST", path: "/api/datasets/{name}/share", role: fsm.Member, personal: true, handle: handler.WithBody(s.datasets.Share), summary: "Change who may use a dataset", in: api.DatasetSharing{}, out: api.Dataset{}, query: ownerQuery},
		{method: "POST", path: "/api/datasets/{name}/sync", role: fsm.Member, handle: s.datasets.Sync, summary: "Start to copy a dataset to the named machines, or to all", in: api.DatasetCopies{}, out: api.Dataset{}, query: ownerQuery},
		{method: "POST", path: "/api/datasets/{name}/pin", role: fsm.Member, personal: true, handle: s.datasets.Pin, summary: "Make machines get and keep a dataset's newest version", in: api.DatasetCopies{}, out: api.Dataset{}, query: ownerQuery},
		{method: "POST", path: "/api/datasets/{name}/unpin", role: fsm.Member, personal: true, handle: s.datasets.Unpin, summary: "Allow a dataset's copies to be evicted again", in: api.DatasetCopies{}, out: api.Dataset{}, query: ownerQuery},
		{method: "POST", path: "/api/environments", role: fsm.Member, handle: handler.WithBody(s.datasets.Snapshot), summary: "Snapshot a conda environment or venv for a submission; returns a scan", in: api.SnapshotRequest{}, out: api.Scan{}},
		{method: "GET", path: "/api/scans/{scan}", role: fsm.Member, handle: s.datasets.Scan, summary: "Get the progress or result of a scan; waits half a second for a running one to end", out: api.Scan{}},
		{method: "DELETE", path: "/api/scans/{scan}", role: fsm.Member, handle: s.datasets.Scan, summary: "Cancel a scan", out: api.Scan{}},
		{method: "GET", path: "/api/secrets", role: fsm.Viewer, handle: s.secrets.List, summary: "List the names of your secrets and of project secrets; values are never returned", out: api.SecretsAnswer{}},
		{method: "POST", path: "/api/secrets", role: fsm.Member, personal: true, handle: handler.WithBody(s.secrets.Set), summary: "Store a secret that your runs, or all runs of a project, receive as an environment variable", in: api.SecretRequest{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/secrets/{name}", role: fsm.Member, personal: true, handle: s.secrets.Remove, summary: "Delete a personal or project secret", out: api.MessageAnswer{}, query: []string{"project"}},
		{method: "GET", path: "/api/audit", role: fsm.Viewer, handle: s.cluster.Audit, summary: "List the audit log, newest first, including rejected attempt reports", out: api.Audit{}, query: []string{"limit", "cursor", "user"}},
		{method: "GET", path: "/api/notifications", role: fsm.Viewer, handle: s.notifications.List, summary: "List your and the projects' subscriptions, and the delivery settings", out: api.Notifications{}},
		{method: "POST", path: "/api/notifications", role: fsm.Member, handle: handler.WithBody(s.notifications.Subscribe), summary: "Subscribe to notifications about finished runs, idle GPUs and offline machines", in: api.SubscriptionRequest{}, out: api.Subscription{}},
		{method: "POST", path: "/api/notifications/test", role: fsm.Member, handle: handler.WithBody(s.notifications.Test), stream: true, summary: "Send a test notification", in: api.NotificationTest{}, out: api.MessageAnswer{}},
		{method: "PATCH", path: "/api/notifications/delivery", role: fsm.Admin, handle: handler.WithBody(s.notifications.PatchDelivery), summary: "Set the mail server and the base URL for links", in: api.DeliveryPatch{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/notifications/{subscription}", role: fsm.Member, handle: s.notifications.Unsubscribe, summary: "Delete a subscription", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/users", role: fsm.Viewer, handle: s.users.ListUsers, summary: "List users with their roles, status and experiment counts", out: api.UsersAnswer{}},
		{method: "POST", path: "/api/users", role: fsm.Admin, personal: true, handle: handler.WithBody(s.users.InviteUser), summary: "Invite a user with a one-time link that signs them in and gives them a token", in: api.InviteRequest{}, out: api.Invitation{}},
		{method: "GET", path: "/api/users/{name}/removal", role: fsm.Admin, handle: s.users.PreviewRemoval, summary: "Preview what removing a user would delete, stop and leave running", out: api.UserRemoval{}},
		{method: "GET", path: "/api/usage", role: fsm.Viewer, handle: s.scheduling.Usage, summary: "Get usage by month or day (UTC): GPU-seconds, idle GPU time and wait time; since and until take a day, a month, or an age such as 30d", out: api.UsageAnswer{}, query: []string{"daily", "month", "since", "until", "by"}},
		{method: "PATCH", path: "/api/users/{name}", role: fsm.Admin, handle: handler.WithBody(s.users.PatchUser), summary: "Update a user's role, Unix account or identity provider account", in: api.RolePatch{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/users/{name}", role: fsm.Admin, handle: s.users.RemoveUser, summary: "Remove a user: revoke their access, stop their shells, delete their subscriptions and reservations, and hold their pending experiments", out: api.MessageAnswer{}, query: []string{"give_to"}},
		{method: "GET", path: "/api/timeline", role: fsm.Viewer, handle: s.scheduling.Timeline, summary: "Get the running and expected experiments of each GPU", out: api.Timeline{}, query: []string{"past"}},
		{method: "GET", path: "/api/availability", role: fsm.Viewer, handle: s.scheduling.Availability, summary: "Get the time from which one machine has each number of GPUs free for a new experiment", out: api.Availability{}},
		{method: "GET", path: "/api/reservations", role: fsm.Viewer, handle: s.scheduling.ListReservations, summary: "List current and upcoming machine reservations", out: api.ReservationsAnswer{}},
		{method: "POST", path: "/api/reservations", role: fsm.Member, personal: true, handle: handler.WithBody(s.scheduling.Reserve), summary: "Reserve machines: for yourself if you may use urgent priority, or as an administrator for any user or for maintenance", in: api.ReserveRequest{}, out: api.Reserved{}},
		{method: "DELETE", path: "/api/reservations/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.scheduling.Unreserve, summary: "Cancel a reservation made by or for you; administrators can cancel any", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/shares", role: fsm.Viewer, handle: s.scheduling.Shares, summary: "Get the recent GPU time of users and projects, which fair share uses to order the queue", out: api.Shares{}},
		{method: "GET", path: "/api/scheduling", role: fsm.Viewer, handle: s.scheduling.Settings, summary: "Get the queue order, and the settings of GPU packing and time-slicing", out: api.Scheduling{}},
		{method: "PATCH", path: "/api/scheduling", role: fsm.Admin, personal: true, handle: handler.WithBody(s.scheduling.PatchSettings), summary: "Update the queue order, GPU packing or time-slicing", in: api.SchedulingPatch{}, out: api.Scheduling{}},
		{method: "GET", path: "/api/resumable", role: fsm.Viewer, handle: s.scheduling.ResumeRecords, summary: "List the programs that were seen to resume from a checkpoint or to start over", out: api.ResumeRecords{}, query: []string{"user"}},
		{method: "DELETE", path: "/api/resumable/{id:[0-9]+}", role: fsm.Member, handle: s.scheduling.ClearResumeRecord, summary: "Forget whether an experiment's program resumed or started over; only for its owner or an administrator", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/limits", role: fsm.Viewer, handle: s.scheduling.Limits, summary: "List the limits and current usage of users and projects", out: api.LimitsAnswer{}},
		{method: "PATCH", path: "/api/limits", role: fsm.Admin, personal: true, handle: handler.WithBody(s.scheduling.PatchLimit), summary: "Update the limits of a user or project, or the defaults for everyone", in: api.LimitPatch{}, out: api.Limit{}},
		{method: "DELETE", path: "/api/limits", role: fsm.Admin, personal: true, handle: s.scheduling.RemoveLimit, summary: "Remove the limits of a user or project, or the defaults for everyone", out: api.MessageAnswer{}, query: []string{"everyone", "user", "project"}},
		{method: "GET", path: "/api/sessions", role: fsm.Viewer, personal: true, handle: s.users.ListSessions, summary: "List your browser sessions; all=1 lists those of all users (administrators only)", out: api.SessionsAnswer{}, query: []string{"all"}},
		{method: "DELETE", path: "/api/sessions/{session}", role: fsm.Viewer, personal: true, handle: s.users.RevokeSession, summary: "Revoke a browser session; only administrators can revoke those of other users", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/me", role: fsm.Viewer, handle: s.users.Me, summary: "Get the authenticated user", out: api.Me{}},
		{method: "GET", path: "/api/me/tokens", role: fsm.Viewer, personal: true, handle: s.users.OwnTokens, summary: "List your tokens, without their secrets", out: api.TokensAnswer{}},
		{method: "POST", path: "/api/me/tokens", role: fsm.Viewer, personal: true, handle: s.users.CreateOwnToken, summary: "Create a personal token for the command line and scripts, valid for at most 90 days", in: api.OwnTokenRequest{}, out: api.NewToken{}},
		{method: "POST", path: "/api/me/links", role: fsm.Viewer, personal: true, handle: s.users.CreateOwnLink, summary: "Create a one-time code for /login?code=; it and its browser session have your token's role and end with that token", out: api.NewToken{}},
		{method: "DELETE", path: "/api/me/tokens/{token}", role: fsm.Viewer, personal: true, handle: s.users.RevokeOwnToken, summary: "Revoke one of your tokens", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/events", role: fsm.Viewer, handle: s.events.Stream, stream: true, summary: "Stream changes as server-sent events; resume with Last-Event-ID", query: []string{"topic", "project", "user"}},
		{method: "POST", path: api.AssistantPath, role: fsm.Viewer, handle: s.assistant, stream: true, summary: "Serve the Model Context Protocol to a coding assistant; write=1 allows it to submit, cancel and retry", query: []string{"write"}},
		{method: "GET", path: "/api/openapi.json", role: fsm.Viewer, withoutState: true, handle: s.description, summary: "Get this OpenAPI document"},
		{method: "GET", path: "/join.sh", role: signin.Anyone, handle: s.bootstrap.Script, summary: "Get the script that installs cvlab on a new machine and joins it"},
		{method: "GET", path: "/join/{token}/cvlab", role: signin.Anyone, handle: s.bootstrap.Binary, stream: true, summary: "Download this node's binary, given the ID of a valid join token"},
		{method: "GET", path: "/healthz", role: signin.Anyone, handle: s.cluster.Healthz, summary: "Check that the process is alive"},
		{method: "GET", path: "/readyz", role: signin.Anyone, handle: s.cluster.Readyz, summary: "Check that this node has a leader and is caught up"},
		{method: "GET", path: "/metrics", role: fsm.Viewer, handle: s.prometheus.Metrics, summary: "Get cluster, experiment, machine and GPU metrics in Prometheus format"},
		{method: "GET", path: "/login", role: signin.Anyone, handle: s.signin.LoginPage, summary: "Show the sign-in page", query: []string{"code"}},
		{method: "GET", path: "/login/provider", role: signin.Anyone, handle: s.signin.ToProvider, summary: "Start signing in with the identity provider", query: []string{"next"}},
		{method: "GET", path: "/login/callback", role: signin.Anyone, handle: s.signin.FromProvider, summary: "Complete signing in after the identity provider's redirect", query: []string{"state", "code", "error", "error_description"}},
		{method: "POST", path: "/login", role: signin.Anyone, handle: s.signin.Login, summary: "Exchange a one-time code or a token for a session cookie"},
		{method: "POST", path: "/logout", role: signin.Anyone, handle: s.signin.Logout, summary: "Sign out of the current browser session"},
	}
}
