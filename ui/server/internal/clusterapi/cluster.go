// Package clusterapi serves the routes for the cluster as a whole: status, membership, backup, the
// audit log and health probes.
package clusterapi

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
	"github.com/deveronica/cvlab/ui/server/internal/live"
)

// Handlers serves the cluster routes.
type Handlers struct {
	*handler.Base
	Live  *live.Status
	Joins interface {
		JoinOther(ctx context.Context, peer, token string) error
		Leave(ctx context.Context, by string) error
	}
	Doctor   func(ctx context.Context) api.Check // nil if unsupported
	NodeName string
	NodeID   string
	// Release returns an error until a machine has handed over its last copies, and then what is
	// lost.
	Release func(*http.Request, *fsm.Node, api.Departure) (api.MessageAnswer, error)
}

// Backup serves the current state without credentials as JSON lines, followed by a checksum.
func (s *Handlers) Backup(w http.ResponseWriter, r *http.Request) error {
	if err := s.Cluster.Barrier(r.Context()); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := &handler.DeadlineWriter{ResponseWriter: w, Control: http.NewResponseController(w)}
	if err := s.Cluster.State().View().WriteBackup(out, spec.ForBackup); err != nil {
		// The client detects the missing checksum.
		s.Log.DebugContext(r.Context(), "backup interrupted", "error", err)
	}
	return nil
}

func (s *Handlers) Status(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, s.Live.ClusterStatus(r.Context()))
}

func (s *Handlers) Join(w http.ResponseWriter, r *http.Request, q api.JoinRequest) error {
	members := 0
	for range s.Cluster.State().View().Nodes() {
		members++
	}
	if q.Peer == "" || (q.Token == "" && members <= 1) { // a member of this cluster needs no token
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.join_incomplete"), message.Plain("cvlab join PEER"))
	}
	if err := s.Joins.JoinOther(r.Context(), q.Peer, q.Token); err != nil {
		return api.NewError(http.StatusConflict, message.Of(err))
	}
	var out api.MessageAnswer
	out.Message = out.Codes.Say("message", message.New("api.joining", "peer", q.Peer))
	return handler.Answer(w, http.StatusAccepted, out)
}

func (s *Handlers) Leave(w http.ResponseWriter, r *http.Request) (err error) {
	var out api.MessageAnswer
	v := s.Cluster.State().View()
	// The only machine is refused below, and one that is no member any more has nothing to hand
	// over.
	if n := v.Node(s.NodeID); n != nil && !n.Removed && len(slices.Collect(v.Nodes())) > 1 {
		if out, err = s.Release(r, n, api.Departure{AcceptLoss: handler.Flag(r, "accept_loss")}); err != nil {
			return err
		}
	}
	if err := s.Joins.Leave(r.Context(), handler.CallerOf(r).User); err != nil {
		if errors.Is(err, api.ErrConflict) {
			return api.NewError(http.StatusConflict, refusalOf(err))
		}
		return err
	}
	out.Message = out.Codes.Say("message", message.New("api.left_cluster"))
	return handler.Answer(w, http.StatusOK, out)
}

// refusalOf returns the message of an error that wraps ErrConflict, without the ErrConflict prefix.
func refusalOf(err error) message.Message {
	if said, ok := errors.AsType[*message.Error](err); ok {
		return said.Message
	}
	return message.Plain(strings.TrimPrefix(err.Error(), api.ErrConflict.Error()+": "))
}

func (s *Handlers) Reach(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, api.Reach{Node: s.NodeName, To: api.NonNil(s.Cluster.Reach(r.Context())), Now: time.Now().UTC()})
}

func (s *Handlers) Replica(w http.ResponseWriter, _ *http.Request) error {
	v := s.Cluster.State().View()
	digest := v.Digest()
	return handler.Answer(w, http.StatusOK, api.Replica{Index: v.Index(), Digest: hex.EncodeToString(digest[:]), Goroutines: runtime.NumGoroutine()})
}

// RaiseVersion raises the cluster to the newest common state version without waiting ten minutes.
func (s *Handlers) RaiseVersion(w http.ResponseWriter, r *http.Request) error {
	key, err := handler.RequestKey(r)
	if err != nil {
		return err
	}
	w.Header().Set(api.HeaderKey, key)
	version, err := s.Cluster.RaiseVersion(r.Context(), handler.CallerOf(r).User, key)
	if no, refused := errors.AsType[*message.Error](err); refused {
		return api.NewError(http.StatusConflict, no.Message)
	}
	if err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, api.StateVersion{Version: version})
}

func (s *Handlers) Healthz(w http.ResponseWriter, _ *http.Request) error {
	return handler.Answer(w, http.StatusOK, json.RawMessage(`{"status":"ok"}`))
}

// readyAge is how long a replica may go without leader contact and still count as caught up.
const readyAge = 3 * time.Second

func (s *Handlers) Readyz(w http.ResponseWriter, r *http.Request) error {
	switch status := s.Cluster.Status(r.Context()); { // unauthenticated, so do not name machines
	case status.Leader == nil:
		return handler.Unavailable(message.New("api.not_ready_leader"))
	case status.Trouble != "":
		return handler.Unavailable(message.New("api.not_ready_commit"))
	}
	if now, _ := s.Cluster.Freshness(); now != cluster.Fresh {
		return handler.NotReady(message.New("start.catching_up"))
	}
	if s.Cluster.Age() > readyAge {
		return handler.Unavailable(message.New("api.not_ready_contact"))
	}
	return handler.Answer(w, http.StatusOK, json.RawMessage(`{"status":"ready"}`))
}

// SetAccounts configures the OS accounts under which experiments run.
func (s *Handlers) SetAccounts(w http.ResponseWriter, r *http.Request, q api.AccountsPatch) error {
	c := &fsm.SetAccounts{Rule: q.Rule, MayGain: q.AllowSetuid, Shared: q.AllowShared}
	if q.FirstID != 0 || q.LastID != 0 {
		c.IDs = &fsm.IDRange{First: q.FirstID, Last: q.LastID}
	}
	if _, err := s.CommitAndApply(w, r, c); err != nil {
		return err
	}
	return handler.Answer(w, http.StatusOK, s.Cluster.Status(r.Context()).Accounts)
}

// Certificates serves the certificates of all machines as one file, which curl, Python and
// Prometheus accept as a CA bundle.
func (s *Handlers) Certificates(w http.ResponseWriter, _ *http.Request) error {
	var text strings.Builder
	for n := range s.Cluster.State().View().Nodes() {
		if n.Certificates != "" {
			fmt.Fprintf(&text, "# %s\n%s", n.Name, n.Certificates)
		}
	}
	if text.Len() == 0 {
		return api.NewError(http.StatusConflict, message.New("api.no_certificates"), message.New("api.raise_first"))
	}
	w.Header().Set("Content-Type", "application/x-pem-file")
	w.Header().Set("Content-Disposition", `attachment; filename="cvlab.pem"`)
	_, _ = io.WriteString(w, text.String()) // fails only if the client has disconnected
	return nil
}
