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
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/kitapi"
	"github.com/deveronica/cvlab/ui/server/internal/output"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// Options are what a Server is made of.
type Options struct {
	Cluster  handler.Cluster
	Machines Machines
	// Runs has the unmasked files of runs. Handlers read them through Server.gate.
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
	o        Options
	gate     *runaccess.Gate
	signin   *signin.Handlers
	output   *output.Handlers
	kit      *kitapi.Handlers
	router   *mux.Router
	counters counters
	devices  feed[[]api.Device]
	alive    feed[[]api.Experiment]
	openapi  func() ([]byte, error)
	// assistants answers over the handler of all routes, with the token that came.
	assistants http.Handler
	// bodyTime is how long a request's body may take to arrive: less than handlerTime, so that a refusal can be told.
	bodyTime time.Duration
}

// New makes a Server. All of Cluster, Machines, Runs, Charts, Code, Joins, Imports and Logger are required.
func New(o Options) (*Server, error) {
	if o.Cluster == nil || o.Machines == nil || o.Runs == nil || o.Charts == nil || o.Code == nil || o.Joins == nil || o.Imports == nil || o.Logger == nil {
		return nil, errors.New("make API server: Cluster, Machines, Runs, Charts, Code, Joins, Imports and Logger are required")
	}
	base := &handler.Base{Cluster: o.Cluster, Log: o.Logger.With("component", "api"), Local: o.Local}
	var secrets runaccess.Secrets
	if o.Secrets != nil {
		secrets = o.Secrets.Values
	}
	gate := runaccess.New(o.Runs, func() fsm.View { return o.Cluster.State().View() }, secrets)
	o.Runs = nil // so that no handler can bypass the gate
	s := &Server{
		Base: base, o: o, gate: gate, bodyTime: handler.Timeout * 8 / 10,
		signin: signin.New(base, o.NodeName, o.Joins),
		output: &output.Handlers{Base: base, Gate: gate, Charts: o.Charts, Waiting: o.Machines},
		kit:    &kitapi.Handlers{Base: base, Charts: o.Charts},
	}
	if o.Secrets != nil {
		s.signin.Secrets = o.Secrets
	}
	s.devices.look = func(ctx context.Context) []api.Device {
		devices, _ := s.allDevices(ctx)
		return devices
	}
	s.alive.look = s.living
	s.openapi = sync.OnceValues(func() ([]byte, error) { return describe(s.routes(), o.Version) })
	s.assistants = assistant.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.Handler().ServeHTTP(w, r) }), o.Version)
	s.router = s.newRouter(s.routes())
	return s, nil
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
