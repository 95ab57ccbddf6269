package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/leader"
	"github.com/deveronica/cvlab/node/worker"
)

// renewals carries questions about leases to the leader: directly, or through a member that can reach it when this machine
// cannot.
type renewals struct {
	member leadership
	peers  *peers
	leader ruler
	others func() []string // members that are alive, without this one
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
func (r *renewals) Renew(ctx context.Context, tokens []fsm.Token) (worker.Verdict, error) {
	question := renewal{For: r.member.ID(), Tokens: tokens}
	lead, known := r.member.Leader()
	err := errors.New("no leader is known")
	if known {
		var v leader.Verdict
		if v, err = r.ask(ctx, lead, question); err == nil {
			return worker.Verdict(v), nil
		}
	}
	question.Relay = true
	for _, id := range r.others() {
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
func (r *renewals) ask(ctx context.Context, node string, q renewal) (leader.Verdict, error) {
	if node == r.member.ID() {
		return r.leader.Renew(ctx, q.For, q.Tokens)
	}
	limit := oneWay
	if end, has := ctx.Deadline(); has {
		limit = min(limit, time.Until(end)/2) // something must be left for the next way
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var a renewalAnswer
	if err := r.peers.postJSON(ctx, node, "/renew", q, &a); err != nil {
		return leader.Verdict{}, err
	}
	return leader.Verdict(a), nil
}

// relay answers a question of another node, or passes it on to the leader.
func (r *renewals) relay(ctx context.Context, q renewal) (leader.Verdict, error) {
	v, err := r.leader.Renew(ctx, q.For, q.Tokens)
	if !errors.Is(err, leader.ErrNotLeading) || !q.Relay {
		return v, err
	}
	lead, known := r.member.Leader()
	if !known || lead == r.member.ID() || lead == q.For {
		return leader.Verdict{}, err
	}
	q.Relay = false
	return r.ask(ctx, lead, q)
}

func (s *peerServer) renew(w http.ResponseWriter, r *http.Request) {
	from, _ := r.Context().Value(peerKey{}).(string)
	var q renewal
	if !readQuestion(w, r, &q) {
		return
	}
	if q.Relay && q.For != from {
		http.Error(w, "renew: only a node itself may ask for a relay", http.StatusForbidden)
		return
	}
	v, err := s.renewals.relay(r.Context(), q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	answer(w, renewalAnswer(v))
}

// members gives the other members of the cluster, those that are alive first.
func (n *Node) members() []string {
	var alive, silent []string
	for _, m := range n.member.Members() {
		switch {
		case m.ID == n.member.ID() || !m.Registered:
		case m.Alive == cluster.Alive:
			alive = append(alive, m.ID)
		default:
			silent = append(silent, m.ID)
		}
	}
	return append(alive, silent...)
}

// voters says how many machines vote.
func (n *Node) voters() int {
	count := 0
	for _, m := range n.member.Members() {
		if m.Role == cluster.RoleVoter {
			count++
		}
	}
	return count
}
