package server

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/assistant"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/attach"
	"github.com/deveronica/cvlab/ui/server/internal/bootstrap"
	"github.com/deveronica/cvlab/ui/server/internal/clusterapi"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/datasets"
	"github.com/deveronica/cvlab/ui/server/internal/events"
	"github.com/deveronica/cvlab/ui/server/internal/experiments"
	"github.com/deveronica/cvlab/ui/server/internal/export"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/kitapi"
	"github.com/deveronica/cvlab/ui/server/internal/live"
	"github.com/deveronica/cvlab/ui/server/internal/machines"
	"github.com/deveronica/cvlab/ui/server/internal/notifications"
	"github.com/deveronica/cvlab/ui/server/internal/output"
	"github.com/deveronica/cvlab/ui/server/internal/projects"
	"github.com/deveronica/cvlab/ui/server/internal/prometheus"
	"github.com/deveronica/cvlab/ui/server/internal/reportapi"
	"github.com/deveronica/cvlab/ui/server/internal/results"
	"github.com/deveronica/cvlab/ui/server/internal/scheduling"
	"github.com/deveronica/cvlab/ui/server/internal/secrets"
	"github.com/deveronica/cvlab/ui/server/internal/submit"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// Options configures a Server.
type Options struct {
	Cluster  handler.Cluster
	Machines Machines
	// Runs stores the unmasked files of runs. Handlers read them only through a runaccess.Gate.
	Runs runaccess.Store
	// Secrets encrypts and decrypts the values that runs receive as environment variables. It is
	// nil if the server stores none.
	Secrets Secrets
	Charts  curves.Charts
	Code    Code
	Joins   Joins
	Imports Imports
	Storage Storage
	// Programs upgrades the cvlab binary on machines. It is nil if unsupported.
	Programs Programs
	// Bootstrap offers the binary to new machines. It is nil if unsupported.
	Bootstrap *Bootstrap
	// Attachments connects to terminals and ports. It is nil if unsupported.
	Attachments Attachments
	// Trees reaches the machines' caches of datasets and environments. If it is nil, datasets can
	// be listed but not added.
	Trees Trees
	// Stacks reads the Python stacks of attempts. It is nil if unsupported.
	Stacks Stacks
	// Notifier sends test notifications to an address. It is nil if unsupported.
	Notifier Notifier
	// Kit returns the inventory of the cvlab-kit that will read a config. Kit, or its result, is
	// nil if that is unknown.
	Kit      func(ctx context.Context) *kitinfo.Inventory
	Version  string // of the binary
	NodeName string
	NodeID   string
	Logger   *slog.Logger
	// Local is the token of local programs, or nil. It is valid on this node before a commit has
	// granted it, so that they can query a node that has no leader yet.
	Local *fsm.Access
	// KnownHost reports whether a name is accepted in a Host header. localhost, IP addresses and
	// NodeName are always accepted. It may be nil.
	KnownHost func(host string) bool
	// Check runs a test job on every machine. It is nil if unsupported.
	Check func(ctx context.Context) api.Check
	// NoUI disables the web UI, leaving only the API and the sign-in page.
	NoUI bool
	// Pages serves everything that is not under /api/. Nil is equivalent to NoUI.
	Pages http.Handler
	// Environments finds and snapshots the environments of submissions. It may be nil.
	Environments submit.Environments
}

// Server serves the REST API. It starts no background work, and its streams stop when their
// request's context is done.
type Server struct {
	*handler.Base
	nodeName  string
	isOwnHost func(host string) bool
	pages     http.Handler // nil without a web UI
	router    *mux.Router

	// The handlers of the route table, by resource.
	attach        *attach.Handlers
	bootstrap     *bootstrap.Handlers
	cluster       *clusterapi.Handlers
	code          *code.Service
	datasets      *datasets.Handlers
	events        *events.Handler
	experiments   *experiments.Handlers
	export        *export.Handler
	files         *output.Files
	importer      *submit.Importer
	kit           *kitapi.Handlers
	logs          *output.Logs
	machines      *machines.Handlers
	metrics       *output.Metrics
	notifications *notifications.Handlers
	projects      *projects.Handlers
	prometheus    *prometheus.Exporter
	reports       *reportapi.Handlers
	results       *results.Handlers
	scheduling    *scheduling.Handlers
	secrets       *secrets.Handlers
	signin        *signin.Handlers
	stacks        *output.Stacks
	submit        *submit.Handlers
	users         *signin.Users

	openapi func() ([]byte, error)
	// assistants serves coding assistants through the main handler, using the caller's token.
	assistants http.Handler
	// bodyTime is the timeout for reading a request body. It is shorter than handler.Timeout, so
	// that an error response can still be sent.
	bodyTime time.Duration
}

// New returns a Server. Cluster, Machines, Runs, Charts, Code, Joins, Imports, Storage and Logger
// are required.
func New(o Options) (*Server, error) {
	required := []any{o.Cluster, o.Machines, o.Runs, o.Charts, o.Code, o.Joins, o.Imports, o.Storage}
	if slices.Contains(required, nil) || o.Logger == nil {
		return nil, errors.New("create API server: Cluster, Machines, Runs, Charts, Code, Joins, Imports, Storage and Logger are required")
	}
	base := &handler.Base{Cluster: o.Cluster, Log: o.Logger.With("component", "api"), Local: o.Local}
	s := &Server{
		Base: base, nodeName: o.NodeName, isOwnHost: o.KnownHost, bodyTime: handler.Timeout * 8 / 10,
	}
	if !o.NoUI {
		s.pages = o.Pages
	}
	s.wire(o)
	s.openapi = sync.OnceValues(func() ([]byte, error) { return describe(s.routes(), o.Version) })
	s.assistants = assistant.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.Handler().ServeHTTP(w, r) }), o.Version)
	s.router = s.newRouter(s.routes())
	return s, nil
}

// wire creates the handlers. Each gets only the dependencies that it uses, and none gets o.Runs, so
// that no handler can bypass the gate.
func (s *Server) wire(o Options) {
	var secretValues runaccess.Secrets
	if o.Secrets != nil {
		secretValues = o.Secrets.Masked
	}
	gate := runaccess.New(o.Runs, o.Code, func() fsm.View { return o.Cluster.State().View() }, secretValues)
	base := s.Base
	status := live.New(s.Base, o.Machines, o.Charts)

	s.code = &code.Service{Base: base, Store: o.Code, Gate: gate}
	s.files = output.NewFiles(base, gate, s.code.Origin)
	s.metrics = &output.Metrics{Base: base, Charts: o.Charts}

	s.attach = &attach.Handlers{Base: base, Attachments: o.Attachments}
	s.bootstrap = bootstrap.New(base, o.NodeID, o.Bootstrap)
	s.machines = &machines.Handlers{Base: base, Live: status, Machines: o.Machines, Storage: o.Storage, Programs: o.Programs}
	s.cluster = &clusterapi.Handlers{Base: base, Live: status, Joins: o.Joins, Doctor: o.Check, NodeName: o.NodeName, NodeID: o.NodeID, Release: s.machines.Release}
	s.export = &export.Handler{Base: base, Gate: gate, Code: s.code, Charts: o.Charts}
	s.datasets = &datasets.Handlers{Base: base, Trees: o.Trees, NodeID: o.NodeID}
	base.BeforeSubmit = func(r *http.Request, spec *fsm.Spec) error {
		s.code.LocatePlaces(r.Context(), spec)
		return s.datasets.CheckInputs(r, spec)
	}
	s.events = events.New(base, status, o.NodeName, o.Version)
	s.experiments = &experiments.Handlers{Base: base, Live: status, Gate: gate, Charts: o.Charts, Machines: o.Machines, Trees: o.Trees}
	s.importer = &submit.Importer{Imports: o.Imports, NodeName: o.NodeName}
	s.kit = &kitapi.Handlers{Base: base, Charts: o.Charts}
	s.logs = output.NewLogs(base, gate, status)
	s.notifications = &notifications.Handlers{Base: base, Notifier: o.Notifier, Secrets: o.Secrets}
	s.projects = &projects.Handlers{Base: base, Live: status, Gate: gate}
	s.prometheus = &prometheus.Exporter{
		Base: base, Live: status, Storage: o.Storage.Gauges, NodeID: o.NodeID, NodeName: o.NodeName, Version: o.Version,
	}
	s.results = &results.Handlers{Base: base, Live: status, Metrics: s.metrics, Code: s.code, Logs: s.logs}
	s.reports = &reportapi.Handlers{Base: base, Files: s.files, Charts: o.Charts, Tables: s.results}
	s.experiments.Results = s.results
	s.scheduling = &scheduling.Handlers{Base: base, Live: status, Machines: o.Machines}
	s.secrets = &secrets.Handlers{Base: base, Secrets: o.Secrets, NodeID: o.NodeID}
	s.signin = signin.New(base, o.NodeName, o.Secrets)
	s.stacks = output.NewStacks(base, gate, o.Stacks)
	s.submit = &submit.Handlers{Base: base, Code: s.code, Gate: gate, Charts: o.Charts, Machines: o.Machines, Kit: o.Kit, Environments: o.Environments}
	s.users = &signin.Users{Base: base, FindAccount: account.Find, JoinCommand: s.bootstrap.Command, Joins: o.Joins}
}

// Handler returns the router wrapped in all middleware. The caller's http.Server must set the
// header limit, the timeouts, and a BaseContext that stops the streams at shutdown.
func (s *Server) Handler() http.Handler {
	var h http.Handler = s.router
	h = s.straight(h)
	h = s.logged(h)
	h = s.signin.Identified(h)
	h = s.sameOrigin(h)
	h = s.knownHost(h)
	return s.limited(h)
}

// ChooseFiles chooses the files that pending runs take from runs that have ended since, until ctx
// is done. Only the leader calls it.
func (s *Server) ChooseFiles(ctx context.Context, _ uint64) error {
	s.submit.ChooseFiles(ctx)
	return nil
}

// LoginLink returns a path that signs a browser in as the administrator. It works once, within 15
// minutes, and only on this node.
func (s *Server) LoginLink() string { return s.signin.NewLink() }

// Machines provides machine health and wait reasons. A node that is not the leader queries the
// leader.
type Machines interface {
	// Devices returns the last known health of every node, and the age of that data.
	Devices(ctx context.Context) ([]api.Device, time.Duration)
	// Reasons returns the wait reason of each given pending experiment. Unknown ones are omitted.
	Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message
	// Transfers returns the copies that the given pending experiments wait for. Others are omitted.
	Transfers(ctx context.Context, ids []uint64) map[uint64]api.Transfer
	// Why explains in detail why an experiment is waiting, or has waited.
	Why(ctx context.Context, id uint64) (api.Explanation, error)
	// Outlook returns the expected starts and ends of all experiments.
	Outlook(ctx context.Context) present.Outlook
	// Fits predicts what would happen to count experiments of a spec if they were submitted now.
	Fits(ctx context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error)
	// KillOrphan kills an orphaned attempt on a node on behalf of a user. If there is no such
	// attempt, the error wraps fs.ErrNotExist.
	KillOrphan(ctx context.Context, node string, token fsm.Token, by string) error
}

// Joins admits machines to this cluster, and joins this machine to another cluster.
type Joins interface {
	// CreateJoinToken creates and commits a token. Its text is returned only once and is never
	// stored.
	CreateJoinToken(ctx context.Context, by string, uses int, ttl time.Duration) (token string, access *fsm.Access, err error)
	// JoinOther makes this node leave its own cluster and join a peer's. It fails if the current
	// cluster has experiments or other members, and returns before the node has switched. Without a
	// token, peer is a member of the current cluster whose address has changed.
	JoinOther(ctx context.Context, peer, token string) error
	// Leave removes this node from its cluster on behalf of a user, and returns before the node has
	// stopped. An error that wraps ErrConflict explains why it cannot leave; errors of package
	// cluster mean that a retry may succeed.
	Leave(ctx context.Context, by string) error
}

// Secrets encrypts values for the machines of the cluster, and decrypts them on this node.
type Secrets interface {
	// Masked implements runaccess.Secrets.
	Masked(user, project string) (map[string]string, error)
	// Seal encrypts a value for every machine, or only for the named ones.
	Seal(name fsm.SecretName, value string, only ...string) ([]fsm.SealedCopy, error)
	// Value decrypts a secret. It returns "" if the secret does not exist.
	Value(name fsm.SecretName) (string, error)
}

// These dependencies are declared by the internal package that uses them. The aliases let callers
// name them.
type (
	// Attachments connects to the terminals and ports of running attempts.
	Attachments = attach.Attachments
	// Code stores code snapshots.
	Code = code.Store
	// Imports imports runs that were created outside the cluster.
	Imports = submit.Imports
	// Notifier sends test notifications.
	Notifier = notifications.Notifier
	// Programs distributes new binaries to machines.
	Programs = machines.Programs
	// Storage reports what fills the disks, and hands over last copies.
	Storage = machines.Storage
	// Stacks reads the Python stacks of attempts.
	Stacks = output.StackSource
	// Trees reaches the machines' caches of datasets and environments.
	Trees = datasets.Trees
	// EnvironmentQuery asks a machine for an environment or a program.
	EnvironmentQuery = submit.EnvironmentQuery
	// FoundEnvironment is the response to an EnvironmentQuery.
	FoundEnvironment = submit.FoundEnvironment
	// ScanOrder asks a machine to read a directory.
	ScanOrder = datasets.ScanOrder
	// ScanQuery asks for the state of a scan.
	ScanQuery = datasets.ScanQuery
	// Bootstrap is what a node offers to new machines.
	Bootstrap = bootstrap.Source
	// CacheStatus is the state of a machine's cache.
	CacheStatus = datasets.CacheStatus
)

// assistant serves a coding assistant. A browser cookie is not accepted: the web UI does not use
// this route, and other sites could try to.
func (s *Server) assistant(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Authorization") == "" {
		return api.NewError(http.StatusUnauthorized, message.New("api.assistant_token"), message.New("api.how_to_sign_in"))
	}
	s.assistants.ServeHTTP(w, r)
	return nil
}
