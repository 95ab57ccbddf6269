package dispatch

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/leader"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/worker"
)

// Renewals carries questions about leases to the leader: directly, or through a member that can reach it when this machine
// cannot.
type Renewals struct {
	Member peer.Leadership
	Peers  *peer.Client
	Leader ruler
	Others func() []string // members that are alive, without this one
}

// ruler is the leader's work on this machine.
type ruler interface {
	Renew(ctx context.Context, node string, tokens []fsm.Token) (leader.Verdict, error)
}

// renewal is the question between nodes.
type renewal struct {
	// For is the node whose attempts they are; only a member that relays may name another one than itself.
	For    string      `json:"for"`
	Relay  bool        `json:"relay,omitempty"` // pass it on to the leader; what was passed on is not passed on again
	Tokens []fsm.Token `json:"tokens"`
}

type renewalAnswer struct {
	Valid   []fsm.Token `json:"valid,omitempty"`
	Revoked []fsm.Token `json:"revoked,omitempty"`
	Unknown []fsm.Token `json:"unknown,omitempty"` // absent in answers of before it was told
}

// oneWay is how long one way is tried before the next. A member that is frozen keeps connections open and says nothing.
const oneWay = 2 * time.Second

// Renew implements worker.Renewals. The direct way comes first; then every member is asked to relay.
func (r *Renewals) Renew(ctx context.Context, tokens []fsm.Token) (worker.Verdict, error) {
	question := renewal{For: r.Member.ID(), Tokens: tokens}
	lead, known := r.Member.Leader()
	err := errors.New("no leader is known")
	if known {
		var v leader.Verdict
		if v, err = r.ask(ctx, lead, question); err == nil {
			return worker.Verdict(v), nil
		}
	}
	question.Relay = true
	for _, id := range r.Others() {
		if ctx.Err() != nil {
			break
		}
		if id == lead {
			continue
		}
		v, again := r.ask(ctx, id, question)
		if again == nil {
			return worker.Verdict(v), nil
		}
		err = errors.Join(err, again)
	}
	return worker.Verdict{}, fmt.Errorf("renew leases: %w", err)
}

// ask asks one node, which may be this one.
func (r *Renewals) ask(ctx context.Context, node string, q renewal) (leader.Verdict, error) {
	if node == r.Member.ID() {
		return r.Leader.Renew(ctx, q.For, q.Tokens)
	}
	limit := oneWay
	if end, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(end)/2) // something must be left for the next way
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var a renewalAnswer
	if err := r.Peers.PostJSON(ctx, node, "/renew", q, &a); err != nil {
		return leader.Verdict{}, err
	}
	return leader.Verdict(a), nil
}

// relay answers a question of another node, or passes it on to the leader.
func (r *Renewals) relay(ctx context.Context, q renewal) (leader.Verdict, error) {
	v, err := r.Leader.Renew(ctx, q.For, q.Tokens)
	if !errors.Is(err, leader.ErrNotLeading) || !q.Relay {
		return v, err
	}
	lead, known := r.Member.Leader()
	if !known || lead == r.Member.ID() || lead == q.For {
		return leader.Verdict{}, err
	}
	q.Relay = false
	return r.ask(ctx, lead, q)
}

// Mount registers the handler for other nodes' requests.
func (r *Renewals) Mount(mux *http.ServeMux) { mux.HandleFunc("POST /renew", r.serve) }

func (r *Renewals) serve(w http.ResponseWriter, req *http.Request) {
	var q renewal
	if !peer.ReadRequest(w, req, &q) {
		return
	}
	if q.Relay && q.For != peer.From(req) {
		http.Error(w, "renew: a node may request a relay only for itself", http.StatusForbidden)
		return
	}
	v, err := r.relay(req.Context(), q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	peer.Respond(w, renewalAnswer(v))
}
