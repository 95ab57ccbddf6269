package attach

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/coder/websocket"

	"github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// SSH tunnels the caller's SSH client to a server inside the run.
func (s *Handlers) SSH(w http.ResponseWriter, r *http.Request) error {
	if err := needToken(r); err != nil {
		return err
	}
	return s.upgrade(w, r, fsm.RecordAccess{Via: fsm.ViaSSH}, terminal.SSHProtocol, terminal.Relay)
}

// upgrade connects a WebSocket to a new session and passes both to serve. A request without an
// upgrade only checks that a session can be opened, because browsers hide a WebSocket's status.
func (s *Handlers) upgrade(w http.ResponseWriter, r *http.Request, access fsm.RecordAccess, protocol string, serve func(context.Context, *websocket.Conn, net.Conn)) (err error) {
	if access.Rank, err = handler.BoundedInt(r.URL.Query(), "rank", 0, 0, fsm.MaxGang-1); err != nil {
		return err
	}
	if r.Header.Get("Upgrade") == "" {
		x, err := s.open(r, access.Rank, 0)
		if err != nil {
			return err
		}
		_ = x.conn.Close()
		return handler.Answer(w, http.StatusOK, api.Inside{Experiment: x.experiment.ID, Rank: access.Rank, Node: x.node})
	}
	if r.Header.Get("Authorization") == "" && !fromOwnOrigin(r) {
		return api.NewError(http.StatusForbidden, message.New("api.cross_origin"))
	}
	return s.enter(w, r, access, startWait, func(ctx context.Context, conn net.Conn) {
		ws, err := websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: []string{protocol}, InsecureSkipVerify: true})
		if err == nil { // otherwise Accept has responded
			serve(ctx, ws, conn)
		}
	})
}

// fromOwnOrigin reports whether a page of this node opened a WebSocket. Browsers send the cookie
// with a WebSocket of any website, but always name that website in Origin.
func fromOwnOrigin(r *http.Request) bool {
	origin, err := url.Parse(r.Header.Get("Origin"))
	return err == nil && origin.Host != "" && strings.EqualFold(origin.Host, r.Host)
}

// session is a connection to an SSH server inside an attempt.
type session struct {
	conn       net.Conn
	experiment *fsm.Experiment
	attempt    fsm.Token
	node       string // name
}

// open authorizes the caller and starts a session in the requested experiment.
func (s *Handlers) open(r *http.Request, rank int, wait time.Duration) (*session, error) {
	e, err := s.authorize(r)
	if err != nil {
		return nil, err
	}
	if n := max(1, s.View(r).Spec(e).Device.Nodes); rank < 0 || rank >= n {
		return nil, api.NewError(http.StatusBadRequest, message.New("session.no_rank", "experiment", e.ID, "rank", rank), message.New("session.ranks", "last", n-1))
	}
	a, err := s.awaitStart(r.Context(), e.ID, wait)
	if err != nil {
		return nil, err
	}
	part := a.ByRank(rank)
	if !part.Open() {
		return nil, api.NewError(http.StatusGone, message.New("session.rank_ended", "experiment", e.ID, "rank", rank), message.New("session.other_rank"))
	}
	x := &session{experiment: e, attempt: a.Token, node: present.New(s.View(r)).NodeName(part.Node)}
	ctx, cancel := context.WithTimeout(r.Context(), handler.Timeout)
	defer cancel()
	if x.conn, err = s.Attachments.Session(ctx, part.Node, a.Token); err != nil {
		return nil, s.NotNow(r, err, message.New("api.attach_unreachable", "node", x.node))
	}
	return x, nil
}

// enter opens and audits a session, and passes it to use. The context of use is canceled when the
// caller loses access or the attempt ends. enter returns an error only if it did not call use.
func (s *Handlers) enter(w http.ResponseWriter, r *http.Request, access fsm.RecordAccess, wait time.Duration, use func(context.Context, net.Conn)) error {
	x, err := s.open(r, access.Rank, wait)
	if err != nil {
		return err
	}
	defer func() { _ = x.conn.Close() }()
	access.Experiment = x.experiment.ID
	if err := s.audit(w, r, x.experiment, &access); err != nil {
		return err
	}
	caller := handler.CallerOf(r)
	log := s.Log.With("user", caller.User, "token", caller.Access.ID, "from", signin.AddressOf(r),
		"experiment", access.Experiment, "rank", access.Rank, "via", access.Via)
	log.InfoContext(r.Context(), "session opened")
	defer log.InfoContext(r.Context(), "session closed")

	// The machine closes the session when the attempt ends, unless it is cut off from this node.
	ctx, stop := while(r.Context(), func() bool {
		a := s.Cluster.State().View().Attempt(x.attempt)
		return a != nil && a.Open() && s.stillAllowed(r, x.experiment)
	})
	defer stop()
	use(ctx, x.conn)
	return nil
}

// auditTime is how long a session waits for its audit record to be committed.
const auditTime = 4 * time.Second

// audit records an access in the cluster's audit log. If the cluster cannot commit, owners still
// get into their own runs, but administrators do not enter other users' runs unrecorded.
func (s *Handlers) audit(w http.ResponseWriter, r *http.Request, e *fsm.Experiment, access *fsm.RecordAccess) error {
	ctx, cancel := context.WithTimeout(r.Context(), auditTime)
	defer cancel()
	user := handler.CallerOf(r).User
	_, err := s.Propose(w, r.WithContext(ctx), fsm.Entry{By: user, At: time.Now(), Command: access})
	if err == nil {
		return nil
	}
	s.Log.WarnContext(ctx, "cannot audit a session", "user", user, "experiment", e.ID, "error", err)
	if user == e.User {
		return nil
	}
	return handler.Unavailable(message.New("session.not_audited"))
}
