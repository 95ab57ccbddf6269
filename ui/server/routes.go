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

// route is one line of the table that the router, the description and the security tests are made from.
type route struct {
	method string
	path   string
	// role is what the caller's token must allow; anyone marks a route that is open to all.
	role   fsm.Role
	handle func(http.ResponseWriter, *http.Request) error
	// personal marks what only people do themselves, not the programs of their experiments.
	personal bool
	// always marks what a node can tell of itself before it knows the state of its cluster.
	always bool
	// stream marks answers that may take longer than handlerTime; they watch their own deadlines.
	stream bool
	// waits says of a read that can wait for another answer when there is one; nil for all others.
	waits   func(*http.Request) (handler.News, error)
	summary string
	in, out any      // examples of the bodies' types, for the description; nil for none
	query   []string // names of the query's parameters
}

// routes is the table. Of a Server without anything it gives what the description needs.
func (s *Server) routes() []route {
	list := []string{"status", "project", "user", "node", "sweep", "text", "since", "until", "zone", "sort", "limit", "cursor"}
	return []route{
		{method: "POST", path: "/api/queue/add", role: fsm.Member, handle: s.submit.Add, summary: "Submit experiments", in: api.AddRequest{}, out: api.Added{}},
		{method: "POST", path: "/api/queue/preview", role: fsm.Viewer, handle: s.submit.Preview, summary: "What a submission would make; nothing is stored", in: api.AddRequest{}, out: api.Preview{}},
		{method: "POST", path: "/api/queue/bulk", role: fsm.Member, handle: s.experiments.Bulk, summary: "Do one thing to many experiments", in: api.BulkRequest{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/delete", role: fsm.Member, personal: true, handle: s.experiments.DeleteFiles, summary: "Delete the files of runs that have ended, on all machines; dry_run only says which and how much", in: api.DeleteRequest{}, out: api.Deleted{}},
		{method: "GET", path: "/api/queue", role: fsm.Viewer, handle: s.experiments.List, waits: s.experiments.NewsOfList, summary: "List experiments", out: api.Queue{}, query: list},
		{method: "GET", path: "/api/queue/{id:[0-9]+}", role: fsm.Viewer, handle: s.experiments.Get, waits: s.experiments.NewsOfExperiment, summary: "One experiment with its attempts", out: api.Detail{}},
		{method: "PATCH", path: "/api/queue/{id:[0-9]+}", role: fsm.Member, handle: s.experiments.Act("patch"), summary: "Change priority, name, tags or notes", in: api.Patch{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/cancel", role: fsm.Member, handle: s.experiments.Act("cancel"), summary: "End an experiment", in: api.ActionBody{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/retry", role: fsm.Member, handle: s.experiments.Act("retry"), summary: "Send a failed or cancelled experiment back to the queue", out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/hold", role: fsm.Member, handle: s.experiments.Act("hold"), summary: "Keep a waiting experiment from starting", in: api.ActionBody{}, out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/release", role: fsm.Member, handle: s.experiments.Act("release"), summary: "Let a held experiment wait for its turn again", out: api.Changed{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/move", role: fsm.Member, handle: s.experiments.Act("move"), summary: "Let a waiting experiment start earlier or later than others of its priority; undo is another move", in: api.MoveRequest{}, out: api.Moved{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/why", role: fsm.Viewer, handle: s.experiments.Why, summary: "Why an experiment waits, and what would start it", out: api.Explanation{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/terminal", role: fsm.Member, personal: true, handle: s.attach.Terminal, stream: true, summary: "The terminal of an interactive experiment, by a WebSocket; only with a token, and for its owner and administrators", query: []string{"from", "rows", "columns"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/ports/{port:[0-9]+}", role: fsm.Member, personal: true, handle: s.attach.Port, stream: true, summary: "A connection to a port on which a running experiment listens, by a WebSocket; without one, whether it does", out: api.PortAnswer{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/config", role: fsm.Viewer, handle: s.experiments.Config, query: []string{"copy"}, summary: "The config that is handed on to the run, as text; with copy=1 one that asks for the same when it is submitted"},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs", role: fsm.Viewer, handle: s.logs.Get, stream: true, summary: "Output as text, or live with Accept: text/event-stream", query: []string{"attempt", "rank", "from", "max", "tail"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs/lines", role: fsm.Viewer, handle: s.logs.Lines, summary: "How many lines each piece of the output has", out: api.LogLines{}, query: []string{"attempt", "rank", "from"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/logs/find", role: fsm.Viewer, handle: s.logs.Find, summary: "Lines of the output in which a text stands, or the first error", out: api.LogFound{}, query: []string{"attempt", "rank", "from", "text", "errors", "only"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/metrics", role: fsm.Viewer, handle: s.metrics.Get, summary: "Series for charts, with every peak; points=0 gives last and extreme values only", out: api.Metrics{}, query: []string{"keys", "key", "points", "from", "to", "smoothing", "attempt"}},
		{method: "GET", path: "/api/metrics", role: fsm.Viewer, handle: s.metrics.Compare, summary: "Series of up to 100 experiments at once", out: api.Comparison{}, query: []string{"id", "keys", "key", "points", "from", "to", "smoothing"}},
		{method: "GET", path: "/api/differences", role: fsm.Viewer, handle: s.results.Differences, summary: "In what the configs of up to 1,000 experiments differ", out: api.Differences{}, query: []string{"id"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/checkpoints", role: fsm.Viewer, handle: s.experiments.Checkpoints, summary: "The newest published checkpoints, newest first", out: api.CheckpointsAnswer{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/files", role: fsm.Viewer, handle: s.files.List, summary: "Files that an attempt has written", out: api.RunFiles{}, query: []string{"attempt", "rank", "limit", "cursor"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/files/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.Get, stream: true, summary: "One file, with ranges, always as a download; sha256=N gives the checksum of N bytes of it instead", query: []string{"attempt", "rank", "sha256", "from"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/diff/{other:[0-9]+}", role: fsm.Viewer, handle: s.results.Diff, summary: "What two experiments have differently: config, code, machine, results", out: api.Diff{}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/rerun", role: fsm.Member, handle: s.submit.Rerun, summary: "Submit an experiment again, with its config and code, as a new one", in: api.RerunRequest{}, out: api.Added{}},
		{method: "POST", path: "/api/queue/check", role: fsm.Viewer, handle: s.submit.Check, summary: "A preview for editors: a mistake in the submission is answered with 200, in problem", in: api.AddRequest{}, out: api.Checked{}},
		{method: "GET", path: "/api/queue/keys", role: fsm.Viewer, handle: s.submit.ConfigKeys, summary: "The options of a config and the components of cvlab-kit, for completion", out: api.ConfigKeys{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/draft", role: fsm.Viewer, handle: s.submit.Draft, summary: "An experiment as one config with its command and options, to be edited and cloned", out: api.Draft{}, query: []string{"set", "whole"}},
		{method: "POST", path: "/api/queue/{id:[0-9]+}/clone", role: fsm.Member, handle: s.submit.Clone, summary: "Submit an edited draft of an experiment, with the values of its variables", in: api.CloneRequest{}, out: api.Added{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/search", role: fsm.Viewer, handle: s.experiments.Search, summary: "The search that an experiment is a trial of: its plan, its checks and its best trial; null for an experiment of no search", out: api.SearchAnswer{}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media", role: fsm.Viewer, handle: s.files.Media, summary: "Pictures, videos, sounds, pages and tables, grouped into series by the steps in their names", out: api.Media{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: "/api/media", role: fsm.Viewer, handle: s.files.CompareMedia, summary: "The media series of up to 16 experiments at once", out: api.MediaComparison{}, query: []string{"id"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/media/files", role: fsm.Viewer, handle: s.files.MediaFiles, summary: "The files of one series: all, of one step, or of one sample", out: api.MediaFiles{}, query: []string{"series", "step", "sample", "offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/view/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.ViewFile, stream: true, summary: "A media file for a browser to show, with ranges and without scripts; with size, a thumbnail", query: []string{"size", "version", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/table/{path:(?s:.+)}", role: fsm.Viewer, handle: s.files.Table, summary: "Rows of a CSV or TSV file, with its confusion matrix and precision–recall curves", out: api.Table{}, query: []string{"offset", "limit", "attempt", "rank"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/sandbox/{path:(?s:.+)}", role: fsm.Viewer, personal: true, handle: s.files.Sandbox, summary: "The address at which a frame shows an HTML file with its scripts", out: api.Sandbox{}, query: []string{"attempt", "rank"}},
		{method: "GET", path: output.SandboxPath + "{ticket}/{path:(?s:.+)}", role: signin.Anyone, handle: s.files.Sandboxed, stream: true, summary: "An HTML file, or what it loads, in a sandbox; the ticket stands for the viewer"},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/zip", role: fsm.Viewer, handle: s.files.Zip, stream: true, summary: "All files of an attempt as one ZIP archive", query: []string{"attempt", "rank"}},
		{method: "POST", path: api.CodePath, role: fsm.Member, handle: s.code.Put, stream: true, summary: "Keep a snapshot of code, or say which of its files are lacking", in: api.CodeSnapshot{}, out: api.CodeShipped{}},
		{method: "POST", path: api.CodeFilesPath, role: fsm.Member, handle: s.code.PutFiles, stream: true, summary: "Take contents of code as a tar archive, each named by its SHA-256 and the offset where it begins: SHA256@OFFSET", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/code/{digest}", role: fsm.Viewer, handle: s.code.Get, summary: "A snapshot of code: commit, what differed from it, and files", out: api.CodeSnapshot{}},
		{method: "GET", path: "/api/sweeps", role: fsm.Viewer, handle: s.results.ListSweeps, summary: "Sweeps with their progress, best result and time left, the newest first", out: api.SweepsAnswer{}, query: []string{"project", "user", "active"}},
		{method: "GET", path: "/api/sweeps/{id:[0-9]+}", role: fsm.Viewer, handle: s.results.Sweep, summary: "One sweep, by the number of any of its experiments", out: api.Sweep{}},
		{method: "GET", path: "/api/results", role: fsm.Viewer, handle: s.results.Table, summary: "Experiments with their settings and results, the best first; on request with an analysis and their first curves", out: api.ResultTable{},
			query: []string{"project", "sweep", "id", "user", "text", "zone", "limit", "analysis", "points", "smoothing"}},
		{method: "GET", path: "/api/reports", role: fsm.Viewer, handle: s.reports.List, summary: "List reports, the last edited first", out: api.ReportsAnswer{}, query: []string{"project", "user", "deleted"}},
		{method: "POST", path: "/api/reports", role: fsm.Member, handle: s.reports.Add, summary: "Make a report", in: api.ReportRequest{}, out: api.Report{}},
		{method: "POST", path: "/api/reports/preview", role: fsm.Viewer, handle: s.reports.Preview, summary: "What the text of a report would show, and its mistakes; nothing is stored", in: api.ReportPreviewRequest{}, out: api.ReportContent{}},
		{method: "GET", path: "/api/reports/pictures", role: fsm.Viewer, handle: s.reports.Pictures, summary: "The newest pictures of up to 24 experiments, as a report shows them", out: api.ReportPicturesAnswer{}, query: []string{"id", "files", "limit"}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}", role: fsm.Viewer, handle: s.reports.Get, summary: "One report: its Markdown, and what that shows you now", out: api.Report{}},
		{method: "PATCH", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, handle: s.reports.Patch, summary: "Change a report; 412 if somebody has saved a newer revision than the one you name", in: api.ReportRequest{}, out: api.Report{}},
		{method: "DELETE", path: "/api/reports/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.Delete, summary: "Delete a report; it can be restored for 30 days", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/restore", role: fsm.Member, personal: true, handle: s.reports.Restore, summary: "Restore a deleted report", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/reports/{id:[0-9]+}/merge", role: fsm.Member, handle: s.reports.Merge, summary: "Combine an edited text with the newest revision; nothing is stored", in: api.ReportMergeRequest{}, out: api.ReportMerged{}},
		{method: "GET", path: "/api/reports/{id:[0-9]+}/export", role: fsm.Viewer, handle: s.reports.Export, stream: true, summary: "A report as one HTML file with its charts and pictures, without scripts", query: []string{"language"}},
		{method: "GET", path: "/api/views", role: fsm.Viewer, handle: s.reports.ListViews, summary: "List the views that are saved for the lab", out: api.SavedViewsAnswer{}, query: []string{"project"}},
		{method: "POST", path: "/api/views", role: fsm.Member, personal: true, handle: s.reports.AddView, summary: "Save a view for the lab, or replace your own of that name and page", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "PATCH", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.PatchView, summary: "Rename a saved view, or change its address", in: api.SavedViewRequest{}, out: api.SavedView{}},
		{method: "DELETE", path: "/api/views/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.reports.DeleteView, summary: "Delete a saved view", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/devices", role: fsm.Viewer, handle: s.machines.List, summary: "Nodes with their GPUs and what runs there", out: api.DevicesAnswer{}},
		{method: "GET", path: "/api/devices/{node}/history", role: fsm.Viewer, handle: s.metrics.History, summary: "What a node measured of itself: the last 1 to 24 hours, or without hours ten minutes second by second", out: api.History{}, query: []string{"hours"}},
		{method: "GET", path: "/api/queue/{id:[0-9]+}/system", role: fsm.Viewer, handle: s.metrics.System, summary: "The same figures over the time of a run, kept with its files", out: api.History{}, query: []string{"attempt", "rank", "points"}},
		{method: "GET", path: "/api/devices/heartbeat", role: fsm.Viewer, handle: s.machines.Heartbeats, summary: "Seconds since each node was heard, null for never", out: map[string]*float64{}},
		{method: "POST", path: "/api/devices/heartbeat", role: fsm.Member, handle: s.machines.IgnoreHeartbeat, summary: "Accepted and ignored: nodes report by themselves", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/drain", role: fsm.Admin, handle: s.machines.Drain, summary: "Give a node no new work; now also stops what runs there, after a checkpoint", in: api.DrainBody{}, out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/resume", role: fsm.Admin, handle: s.machines.Resume, summary: "Give a drained node work again", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/orphans/{attempt}/kill", role: fsm.Admin, handle: s.machines.KillOrphan, summary: "End an attempt that the state does not know", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/devices/{node}/strays/{stray}/kill", role: fsm.Admin, handle: s.machines.KillOrphan, summary: "The same by its older name", out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/devices/{node}", role: fsm.Admin, handle: s.machines.Remove, summary: "Forget a node for good; off=true says that it is switched off", out: api.MessageAnswer{}, query: []string{"off"}},
		{method: "GET", path: "/api/projects", role: fsm.Viewer, handle: s.projects.List, summary: "Projects with counts", out: api.ProjectsAnswer{}},
		{method: "PATCH", path: "/api/projects", role: fsm.Admin, handle: s.projects.PatchKeep, summary: "Say how long files are kept where a project does not say it", in: api.KeepPatch{}, out: api.KeepAnswer{}},
		{method: "GET", path: "/api/projects/{name}", role: fsm.Viewer, handle: s.projects.Get, summary: "One project", out: api.Project{}},
		{method: "POST", path: "/api/projects/reindex", role: fsm.Member, handle: s.metrics.Reindex, stream: true, summary: "Read the files of all runs on all nodes again; the answer comes when all are done", out: api.ReindexAnswer{}},
		{method: "PATCH", path: "/api/projects/{name}", role: fsm.Member, handle: s.projects.Patch, summary: "Say what a project's experiments are compared by, its tags or notes", in: api.ProjectPatch{}, out: api.Project{}},
		{method: "GET", path: "/api/readers", role: fsm.Viewer, handle: s.projects.ListReaders, summary: "The private projects that you read, with their readers", out: api.ReadersAnswer{}},
		{method: "PATCH", path: "/api/readers", role: fsm.Member, personal: true, handle: s.projects.PatchReaders, summary: "Make a project private or public, add or remove readers; for its owner and administrators", in: api.ReadersPatch{}, out: api.Readers{}},
		{method: "GET", path: "/api/projects/{name}/experiments", role: fsm.Viewer, handle: s.kit.Project, summary: "A project's experiments in cvlab-kit's shape", out: kitapi.UpstreamAnswer[kitapi.UpstreamProject]{}},
		{method: "GET", path: "/api/runs/{name}/{run}/metrics", role: fsm.Viewer, handle: s.kit.Metrics, summary: "The rows of a run's curves in cvlab-kit's shape", out: kitapi.UpstreamAnswer[kitapi.UpstreamRows]{}, query: []string{"downsample", "metrics", "as_dict"}},
		{method: "GET", path: "/api/queue/list", role: fsm.Viewer, handle: s.kit.List, summary: "The queue in cvlab-kit's shape", out: kitapi.UpstreamList{}, query: []string{"status", "project", "limit", "offset"}},
		{method: "GET", path: "/api/queue/stats", role: fsm.Viewer, handle: s.kit.Stats, summary: "Counts in cvlab-kit's shape", out: kitapi.UpstreamStats{}},
		{method: "POST", path: "/api/queue/experiment/{uid}/cancel", role: fsm.Member, handle: s.kit.Cancel, summary: "Cancel, as cvlab-kit's scripts do", out: api.MessageAnswer{}},
		{method: "POST", path: "/api/import", role: fsm.Admin, handle: s.importer.Import, stream: true, summary: "Take in a logs directory of cvlab-kit on this node's machine; one line of JSON for each run", in: api.ImportRequest{}, out: api.Imported{}},
		{method: "GET", path: "/api/cluster", role: fsm.Viewer, always: true, handle: s.cluster.Status, summary: "Leader, voters and members", out: api.ClusterStatus{}},
		{method: "GET", path: "/api/cluster/replica", role: fsm.Viewer, always: true, handle: s.cluster.Replica, summary: "Digest of this node's copy of the state, to compare copies at the same index; computed for each request", out: api.Replica{}},
		{method: "POST", path: "/api/cluster/raise", role: fsm.Admin, handle: s.cluster.RaiseVersion, summary: "Bring the state to the newest version that all machines support, without waiting ten minutes", out: api.StateVersion{}},
		{method: "PATCH", path: "/api/cluster/accounts", role: fsm.Admin, handle: s.cluster.SetAccounts, summary: "Say as whom experiments run that start from now on", in: api.AccountsPatch{}, out: api.Accounts{}},
		{method: "GET", path: "/api/cluster/identity-provider", role: fsm.Admin, handle: s.signin.Provider, summary: "Where people sign in with the account of their university, and what has to be registered there", out: api.IdentityProvider{}},
		{method: "POST", path: "/api/cluster/identity-provider", role: fsm.Admin, personal: true, handle: s.signin.SetProvider, summary: "Say where people sign in, by OpenID Connect; dry_run=1 only tries it", in: api.IdentityProvider{}, out: api.MessageAnswer{}, query: []string{"dry_run"}},
		{method: "DELETE", path: "/api/cluster/identity-provider", role: fsm.Admin, personal: true, handle: s.signin.RemoveProvider, summary: "Let people sign in by tokens alone; who is signed in stays so", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/cluster/certificates", role: fsm.Viewer, handle: s.cluster.Certificates, summary: "What a program has to trust to know all machines, as a PEM file"},
		{method: "GET", path: "/api/cluster/reach", role: fsm.Member, always: true, handle: s.cluster.Reach, summary: "Let this node try the ports of all others, TCP and UDP", out: api.Reach{}},
		{method: "GET", path: "/api/cluster/backup", role: fsm.Admin, handle: s.cluster.Backup, stream: true, summary: "The whole state as lines of JSON that end with a checksum, for cvlab restore"},
		{method: "POST", path: "/api/cluster/join", role: fsm.Admin, handle: s.cluster.Join, summary: "Make this node, alone and without experiments, join another cluster", in: api.JoinRequest{}, out: api.MessageAnswer{}},
		{method: "POST", path: "/api/cluster/leave", role: fsm.Admin, handle: s.cluster.Leave, summary: "Get this node, on which nothing runs any more, out of its cluster", out: api.MessageAnswer{}},
		{method: "POST", path: api.ProgramPath, role: fsm.Admin, handle: s.machines.TakeProgram, stream: true, summary: "Take a cvlab for an upgrade, as bytes, and try it on this node's machine; dry_run=1 does not keep it", out: api.Program{}, query: []string{"dry_run"}},
		{method: "GET", path: "/api/devices/{node}/program", role: fsm.Admin, handle: s.machines.ProgramOf, summary: "Which cvlab a node runs, and what became of its last upgrade", out: api.ProgramOf{}},
		{method: "POST", path: "/api/devices/{node}/program", role: fsm.Admin, handle: s.machines.ReplaceProgram, stream: true, summary: "Have a node get a cvlab that another one has taken and try it; replace has it go over to that", in: api.ProgramStep{}, out: api.ProgramOf{}},
		{method: "GET", path: "/api/tokens", role: fsm.Admin, handle: s.users.ListTokens, summary: "Tokens without their secrets", out: api.TokensAnswer{}},
		{method: "POST", path: "/api/tokens", role: fsm.Admin, handle: s.users.CreateToken, summary: "Make a token for a user or for joining machines", in: api.TokenRequest{}, out: api.NewToken{}},
		{method: "DELETE", path: "/api/tokens/{token}", role: fsm.Admin, handle: s.users.RevokeToken, summary: "Take a token back, by its ID", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/secrets", role: fsm.Viewer, handle: s.secrets.List, summary: "Names of your own secrets and of those of projects; nobody reads a value", out: api.SecretsAnswer{}},
		{method: "POST", path: "/api/secrets", role: fsm.Member, personal: true, handle: s.secrets.Set, summary: "Keep a secret that your runs, or all runs of a project, get as a variable", in: api.SecretRequest{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/secrets/{name}", role: fsm.Member, personal: true, handle: s.secrets.Remove, summary: "Forget a secret, yours or a project's", out: api.MessageAnswer{}, query: []string{"project"}},
		{method: "GET", path: "/api/audit", role: fsm.Viewer, handle: s.cluster.Audit, summary: "Who did what and when, newest first, with reports that were refused", out: api.Audit{}, query: []string{"limit", "cursor", "user"}},
		{method: "GET", path: "/api/notifications", role: fsm.Viewer, handle: s.notifications.List, summary: "Where you and projects are notified, and how notifications are sent", out: api.Notifications{}},
		{method: "POST", path: "/api/notifications", role: fsm.Member, handle: s.notifications.Subscribe, summary: "Be notified of the ends of runs, idle GPUs and lost machines", in: api.SubscriptionRequest{}, out: api.Subscription{}},
		{method: "POST", path: "/api/notifications/test", role: fsm.Member, handle: s.notifications.Test, stream: true, summary: "Send a notification now, to see whether it arrives", in: api.NotificationTest{}, out: api.MessageAnswer{}},
		{method: "PATCH", path: "/api/notifications/delivery", role: fsm.Admin, handle: s.notifications.PatchDelivery, summary: "Set the mail server and the address in links", in: api.DeliveryPatch{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/notifications/{subscription}", role: fsm.Member, handle: s.notifications.Unsubscribe, summary: "Send no more notifications to an address", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/users", role: fsm.Viewer, handle: s.users.ListUsers, summary: "People with their experiments", out: api.UsersAnswer{}},
		{method: "GET", path: "/api/usage", role: fsm.Viewer, handle: s.scheduling.Usage, summary: "What people have used in each month (UTC): GPU-seconds, idle GPUs, waiting; since and until are days, months, or 30d for 30 days ago", out: api.UsageAnswer{}, query: []string{"month", "since", "until", "by"}},
		{method: "PATCH", path: "/api/users/{name}", role: fsm.Admin, handle: s.users.PatchUser, summary: "Change a user's role, Unix account, or account at the identity provider", in: api.RolePatch{}, out: api.MessageAnswer{}},
		{method: "DELETE", path: "/api/users/{name}", role: fsm.Admin, handle: s.users.RemoveUser, summary: "Remove a user: revoke their access, end their shells, notifications and reservations, hold their pending experiments", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/timeline", role: fsm.Viewer, handle: s.scheduling.Timeline, summary: "What runs on each GPU, and what is expected there next", out: api.Timeline{}},
		{method: "GET", path: "/api/reservations", role: fsm.Viewer, handle: s.scheduling.ListReservations, summary: "Current and coming reservations of machines", out: api.ReservationsAnswer{}},
		{method: "POST", path: "/api/reservations", role: fsm.Member, personal: true, handle: s.scheduling.Reserve, summary: "Reserve machines: for yourself if you may use the priority urgent, for anybody or for maintenance as an administrator", in: api.ReserveRequest{}, out: api.Reserved{}},
		{method: "DELETE", path: "/api/reservations/{id:[0-9]+}", role: fsm.Member, personal: true, handle: s.scheduling.Unreserve, summary: "End a reservation that you made or that is for you; any as an administrator", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/shares", role: fsm.Viewer, handle: s.scheduling.Shares, summary: "The recent GPU time of people and projects, by which fair share orders the queue", out: api.Shares{}},
		{method: "GET", path: "/api/scheduling", role: fsm.Viewer, handle: s.scheduling.Settings, summary: "The order of the queue, and whether small experiments share GPUs", out: api.Scheduling{}},
		{method: "PATCH", path: "/api/scheduling", role: fsm.Admin, personal: true, handle: s.scheduling.PatchSettings, summary: "Change the order of the queue, or packing", in: api.SchedulingPatch{}, out: api.Scheduling{}},
		{method: "GET", path: "/api/limits", role: fsm.Viewer, handle: s.scheduling.Limits, summary: "What people and projects may use at once, and use now", out: api.LimitsAnswer{}},
		{method: "PATCH", path: "/api/limits", role: fsm.Admin, personal: true, handle: s.scheduling.PatchLimit, summary: "Change the limits of a person, of a project, or for everyone", in: api.LimitPatch{}, out: api.Limit{}},
		{method: "DELETE", path: "/api/limits", role: fsm.Admin, personal: true, handle: s.scheduling.RemoveLimit, summary: "Remove the limits of a person, of a project, or for everyone", out: api.MessageAnswer{}, query: []string{"everyone", "user", "project"}},
		{method: "GET", path: "/api/sessions", role: fsm.Viewer, personal: true, handle: s.users.ListSessions, summary: "Browsers that are signed in as you; all=1 gives everybody's to an administrator", out: api.SessionsAnswer{}, query: []string{"all"}},
		{method: "DELETE", path: "/api/sessions/{session}", role: fsm.Viewer, personal: true, handle: s.users.RevokeSession, summary: "Sign a browser out; others' only as an administrator", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/me", role: fsm.Viewer, handle: s.users.Me, summary: "Whose token this is", out: api.Me{}},
		{method: "GET", path: "/api/me/tokens", role: fsm.Viewer, personal: true, handle: s.users.OwnTokens, summary: "Your tokens, without their secrets", out: api.TokensAnswer{}},
		{method: "POST", path: "/api/me/tokens", role: fsm.Viewer, personal: true, handle: s.users.CreateOwnToken, summary: "Make a token for your own computers and scripts, good for 90 days at most", out: api.NewToken{}},
		{method: "DELETE", path: "/api/me/tokens/{token}", role: fsm.Viewer, personal: true, handle: s.users.RevokeOwnToken, summary: "Take one of your tokens back", out: api.MessageAnswer{}},
		{method: "GET", path: "/api/events", role: fsm.Viewer, handle: s.events.Stream, stream: true, summary: "Changes as server-sent events; resumes with Last-Event-ID", query: []string{"topic", "project", "user"}},
		{method: "POST", path: api.AssistantPath, role: fsm.Viewer, handle: s.assistant, stream: true, summary: "Answer a coding assistant by the Model Context Protocol; write=1 lets it submit, cancel and retry", query: []string{"write"}},
		{method: "GET", path: "/api/openapi.json", role: fsm.Viewer, always: true, handle: s.description, summary: "This description"},
		{method: "GET", path: "/healthz", role: signin.Anyone, handle: s.cluster.Healthz, summary: "The process answers"},
		{method: "GET", path: "/readyz", role: signin.Anyone, handle: s.cluster.Readyz, summary: "This node has a leader and is caught up"},
		{method: "GET", path: "/metrics", role: fsm.Viewer, handle: s.prometheus.Metrics, summary: "Cluster, experiments, machines and GPUs for Prometheus"},
		{method: "GET", path: "/login", role: signin.Anyone, handle: s.signin.LoginPage, summary: "The sign-in page", query: []string{"code"}},
		{method: "GET", path: "/login/provider", role: signin.Anyone, handle: s.signin.ToProvider, summary: "Sign in with the account of one's university", query: []string{"next"}},
		{method: "GET", path: "/login/callback", role: signin.Anyone, handle: s.signin.FromProvider, summary: "Where the identity provider sends browsers back to", query: []string{"state", "code", "error", "error_description"}},
		{method: "POST", path: "/login", role: signin.Anyone, handle: s.signin.Login, summary: "Exchange a one-time code or a token for a cookie"},
		{method: "POST", path: "/logout", role: signin.Anyone, handle: s.signin.Logout, summary: "End the browser's session"},
	}
}
