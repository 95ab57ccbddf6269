package server

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/mux"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/assistant"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/runaccess"
	"github.com/deveronica/cvlab/ui/server/internal/attach"
	"github.com/deveronica/cvlab/ui/server/internal/clusterapi"
	"github.com/deveronica/cvlab/ui/server/internal/code"
	"github.com/deveronica/cvlab/ui/server/internal/events"
	"github.com/deveronica/cvlab/ui/server/internal/experiments"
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

// Options are what a Server is made of.
type Options struct {
	Cluster  handler.Cluster
	Machines Machines
	// Runs stores the unmasked files of runs. Handlers read them only through a runaccess.Gate.
	Runs runaccess.Store
	// Secrets seals and opens the values that runs get as variables; nil for a server that keeps none.
	Secrets Secrets
	Charts  curves.Charts
	Code    Code
	Joins   Joins
	Imports Imports
	// Programs gives machines another cvlab; nil for a server that cannot.
	Programs Programs
	// Attachments lead to terminals and ports; nil for a server that cannot.
	Attachments Attachments
	// Notifier sends notifications to try an address; nil for a server that cannot.
	Notifier Notifier
	// Kit gives what the cvlab-kit offers that will read a config; nil, also as its answer, when nobody knows.
	Kit      func(ctx context.Context) *spec.Inventory
	Version  string // of this program
	NodeName string
	NodeID   string
	Logger   *slog.Logger
	// Local is the token of this machine's own programs. It is good on this node before it was granted by a commit, so that
	// they can ask a node that has no leader yet; nil for none.
	Local *fsm.Access
	// AllowedHosts gives the names this node may be called by in a Host header, without port. localhost, IP addresses
	// and NodeName are always allowed. Nil adds none.
	AllowedHosts func() []string
	// NoUI serves no pages, only the API and the sign-in.
	NoUI bool
	// Pages serves everything that is not under /api/; nil is the same as NoUI.
	Pages http.Handler
}

// Server answers the REST API. It starts nothing by itself; its streams end with the context of their requests.
type Server struct {
	*handler.Base
	nodeName     string
	allowedHosts func() []string
	pages        http.Handler // nil without a web UI
	router       *mux.Router

	// The handlers of the route table, by resource.
	attach        *attach.Handlers
	cluster       *clusterapi.Handlers
	code          *code.Service
	events        *events.Handler
	experiments   *experiments.Handlers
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
	submit        *submit.Handlers
	users         *signin.Users

	openapi func() ([]byte, error)
	// assistants answers over the handler of all routes, with the token that came.
	assistants http.Handler
	// bodyTime is how long a request's body may take to arrive: less than handlerTime, so that a refusal can be told.
	bodyTime time.Duration
}

// New makes a Server. All of Cluster, Machines, Runs, Charts, Code, Joins, Imports and Logger are required.
func New(o Options) (*Server, error) {
	if o.Cluster == nil || o.Machines == nil || o.Runs == nil || o.Charts == nil || o.Code == nil || o.Joins == nil || o.Imports == nil || o.Logger == nil {
		return nil, errors.New("create API server: Cluster, Machines, Runs, Charts, Code, Joins, Imports and Logger are required")
	}
	base := &handler.Base{Cluster: o.Cluster, Log: o.Logger.With("component", "api"), Local: o.Local}
	s := &Server{
		Base: base, nodeName: o.NodeName, allowedHosts: o.AllowedHosts, bodyTime: handler.Timeout * 8 / 10,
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
	var values runaccess.Secrets
	if o.Secrets != nil {
		values = o.Secrets.Values
	}
	gate := runaccess.New(o.Runs, func() fsm.View { return o.Cluster.State().View() }, values)
	base, status := s.Base, live.New(s.Base, o.Machines, o.Charts)

	s.code = &code.Service{Base: base, Store: o.Code, Gate: gate}
	s.files = output.NewFiles(base, gate)
	s.metrics = &output.Metrics{Base: base, Charts: o.Charts}

	s.attach = &attach.Handlers{Base: base, Attachments: o.Attachments}
	s.cluster = &clusterapi.Handlers{Base: base, Live: status, Joins: o.Joins, NodeName: o.NodeName}
	s.events = events.New(base, status, o.NodeName, o.Version)
	s.experiments = &experiments.Handlers{Base: base, Live: status, Gate: gate, Machines: o.Machines}
	s.importer = &submit.Importer{Imports: o.Imports, NodeName: o.NodeName}
	s.kit = &kitapi.Handlers{Base: base, Charts: o.Charts}
	s.logs = output.NewLogs(base, gate, status)
	s.machines = &machines.Handlers{Base: base, Live: status, Machines: o.Machines, Programs: o.Programs}
	s.notifications = &notifications.Handlers{Base: base, Notifier: o.Notifier, Secrets: o.Secrets}
	s.projects = &projects.Handlers{Base: base}
	s.prometheus = &prometheus.Exporter{
		Base: base, Live: status, NodeID: o.NodeID, NodeName: o.NodeName, Version: o.Version,
	}
	s.reports = &reportapi.Handlers{Base: base, Files: s.files, Charts: o.Charts}
	s.results = &results.Handlers{Base: base, Metrics: s.metrics, Code: s.code}
	s.scheduling = &scheduling.Handlers{Base: base, Live: status, Machines: o.Machines}
	s.secrets = &secrets.Handlers{Base: base, Secrets: o.Secrets, NodeID: o.NodeID}
	s.signin = signin.New(base, o.NodeName, o.Secrets)
	s.submit = &submit.Handlers{Base: base, Code: s.code, Gate: gate, Machines: o.Machines, Kit: o.Kit}
	s.users = &signin.Users{Base: base, Joins: o.Joins}
}

// Handler gives the whole door: every layer and the router. The caller's http.Server sets the header limit and timeouts,
// and a BaseContext that ends the streams at shutdown.
func (s *Server) Handler() http.Handler {
	var h http.Handler = s.router
	h = s.straight(h)
	h = s.logged(h)
	h = s.signin.Identified(h)
	h = s.sameOrigin(h)
	h = s.knownHost(h)
	return s.limited(h)
}

// LoginLink makes a path that signs a browser in as the administrator, once and within 15 minutes, on this node only.
func (s *Server) LoginLink() string { return s.signin.NewLink() }

// Machines knows how the machines feel and why experiments wait; a node that does not lead asks the leader.
type Machines interface {
	// Devices gives what is known of every node's health, and how old that is.
	Devices(ctx context.Context) ([]api.Device, time.Duration)
	// Reasons gives for each of these waiting experiments why it waits; unknown ones are left out.
	Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message
	// Why explains at length why an experiment waits, or has waited.
	Why(ctx context.Context, id uint64) (api.Explanation, error)
	// Timeline gives, by UUID, what runs on each GPU and what is expected next. Callers share it, and must not change it.
	Timeline(ctx context.Context) map[string][]api.Span
	// Fits says what would become of so many experiments of a spec if they were submitted now.
	Fits(ctx context.Context, user string, spec *fsm.Spec, count int) (api.Fits, error)
	// KillOrphan ends an orphaned attempt of a node in somebody's name. One that is not there gives an error that wraps
	// fs.ErrNotExist.
	KillOrphan(ctx context.Context, node string, token fsm.Token, by string) error
}

// Joins lets machines in, and this machine into another cluster.
type Joins interface {
	// CreateJoinToken makes and commits a token. Its text is returned this once and stored nowhere.
	CreateJoinToken(ctx context.Context, by string, uses int, ttl time.Duration) (token string, access *fsm.Access, err error)
	// JoinOther makes this node leave its own cluster for the one of a peer. It refuses when somebody would miss the own
	// one, and returns before the node has changed over.
	// Without a token the peer is another member of the own cluster, which has moved.
	JoinOther(ctx context.Context, peer, token string) error
	// Leave gets this node out of its cluster, for a person, and returns before the node has ended. An error that wraps
	// ErrConflict says why it stays; those of package cluster mean that a repeat may succeed.
	Leave(ctx context.Context, by string) error
}

// Secrets seals values for the machines of the cluster, and opens them here.
type Secrets interface {
	// Values returns the secrets that a user's runs in a project receive; see runaccess.Secrets.
	Values(user, project string) (map[string]string, error)
	// Seal encrypts a value for every machine, or for those that are named.
	Seal(name fsm.SecretName, value string, only ...string) ([]fsm.SealedCopy, error)
	// Value opens one, "" if there is none.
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
)
