package server

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// backup gives the whole state as it is now, as lines of JSON that end with a checksum.
func (s *Server) backup(w http.ResponseWriter, r *http.Request) error {
	if err := s.Cluster.Barrier(r.Context()); err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := &handler.PatientWriter{ResponseWriter: w, Control: http.NewResponseController(w)}
	if err := s.Cluster.State().View().Write(out); err != nil {
		s.Log.DebugContext(r.Context(), "backup ended early", "error", err) // the reader sees that the checksum is not there
	}
	return nil
}

func (s *Server) cluster(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, s.status(r.Context()))
}

func (s *Server) joinOther(w http.ResponseWriter, r *http.Request) error {
	var q api.JoinRequest
	if err := handler.ReadBody(r, &q, false); err != nil {
		return err
	}
	members := 0
	for range s.Cluster.State().View().Nodes() {
		members++
	}
	if q.Peer == "" || q.Token == "" && members <= 1 { // a member of the own cluster needs none
		return api.NewError(http.StatusUnprocessableEntity, message.New("api.join_incomplete"), message.Plain("cvlab join PEER"))
	}
	if err := s.o.Joins.JoinOther(r.Context(), q.Peer, q.Token); err != nil {
		return api.NewError(http.StatusConflict, message.Of(err))
	}
	var out api.MessageAnswer
	out.Message = out.Codes.Say("message", message.New("api.joining", "peer", q.Peer))
	return handler.Answer(w, http.StatusAccepted, out)
}

func (s *Server) leave(w http.ResponseWriter, r *http.Request) error {
	if err := s.o.Joins.Leave(r.Context(), handler.CallerOf(r).User); err != nil {
		if errors.Is(err, api.ErrConflict) {
			return api.NewError(http.StatusConflict, refusalOf(err))
		}
		return err
	}
	return handler.Done(w, message.New("api.left_cluster"))
}

// refusalOf gives what an error around ErrConflict says beside that.
func refusalOf(err error) message.Message {
	if said, ok := errors.AsType[*message.Error](err); ok {
		return said.Message
	}
	return message.Plain(strings.TrimPrefix(err.Error(), api.ErrConflict.Error()+": "))
}

func (s *Server) reach(w http.ResponseWriter, r *http.Request) error {
	return handler.Answer(w, http.StatusOK, api.Reach{Node: s.o.NodeName, To: api.NonNil(s.Cluster.Reach(r.Context())), Now: time.Now().UTC()})
}

func (s *Server) replica(w http.ResponseWriter, _ *http.Request) error {
	v := s.Cluster.State().View()
	digest := v.Digest()
	return handler.Answer(w, http.StatusOK, api.Replica{Index: v.Index(), Digest: hex.EncodeToString(digest[:]), Goroutines: runtime.NumGoroutine()})
}

// raiseVersion brings the cluster to the newest common state version without waiting ten minutes.
func (s *Server) raiseVersion(w http.ResponseWriter, r *http.Request) error {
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

// status is the cluster as this node sees it, summed up in one word.
func (s *Server) status(ctx context.Context) api.ClusterStatus {
	x := s.Cluster.Status(ctx)
	x.Nodes, x.Versions = api.NonNil(x.Nodes), []string{}
	for _, n := range x.Nodes {
		if n.State == alive && n.Version != "" {
			x.Versions = append(x.Versions, n.Version)
		}
	}
	slices.Sort(x.Versions)
	x.Versions = slices.Compact(x.Versions)
	x.Health = healthOf(x)
	switch now, _ := s.Cluster.Freshness(); now {
	case cluster.Stale:
		x.AsOf = api.TimeOrNull(s.Cluster.Now().Add(-s.Cluster.Age()).Truncate(time.Second))
		x.WaitsFor = x.Codes.Say("waits_for", s.Cluster.WaitsFor())
	case cluster.Empty:
		x.WaitsFor = x.Codes.Say("waits_for", s.Cluster.WaitsFor())
		x.Note = x.Codes.Say("note", message.New("start.empty", "machines", s.Cluster.WaitsFor()))
	}
	return x
}

// alive is the state of a node that answers.
const alive = "alive"

// answering counts the voters that are heard, this node included if it votes, and whether any other is.
func answering(s api.ClusterStatus) (voters, heard int, others bool) {
	for _, n := range s.Nodes {
		if n.Role == "learner" {
			continue
		}
		voters++
		if n.State == alive && !n.Stuck {
			heard++
			others = others || n.ID != s.Answered.ID
		}
	}
	return voters, heard, others
}

func healthOf(s api.ClusterStatus) string {
	voters, heard, others := answering(s)
	switch {
	case s.Leader != nil && s.Trouble == "":
		return api.Healthy
	case heard > voters/2 && s.Leader != nil:
		return api.Stuck
	case heard > voters/2:
		return api.Electing
	case !others:
		return api.CutOff
	}
	return api.NoQuorum
}

// hello tells a page where it is, and where else it could be when this node is gone.
func (s *Server) hello(ctx context.Context) api.Hello {
	x := s.status(ctx)
	h := api.Hello{Node: s.o.NodeName, Version: s.o.Version, Term: x.Term, Health: x.Health, Peers: []api.Peer{}, Now: time.Now().UTC()}
	h.Voters, h.Answering, _ = answering(x)
	if x.Leader != nil {
		h.Leader = &x.Leader.Name
	}
	for _, n := range x.Nodes {
		if n.ID != x.Answered.ID && !n.NoUI && n.HTTP != "" {
			h.Peers = append(h.Peers, api.Peer{Name: n.Name, URL: "http://" + n.HTTP}) // sent on to TLS where that is needed
		}
	}
	return h
}

func (s *Server) healthz(w http.ResponseWriter, _ *http.Request) error {
	return handler.Answer(w, http.StatusOK, json.RawMessage(`{"status":"ok"}`))
}

// readyAge is how long a replica may be out of touch with the leader and still count as caught up.
const readyAge = 3 * time.Second

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) error {
	switch status := s.Cluster.Status(r.Context()); { // anybody may ask, so no machine is named here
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
