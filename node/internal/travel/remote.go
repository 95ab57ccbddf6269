package travel

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// This file implements server.Trees. A request for another machine is forwarded to it.

const (
	// forwardTime limits a forwarded request, so that the API can still report a silent machine.
	forwardTime = 7 * time.Second
	// statusTime is how long a listing waits for the machines.
	statusTime = 700 * time.Millisecond
	// maxAsked is the maximum number of machines that are asked for their status at once.
	maxAsked = 32
)

// reply is the response to a forwarded request.
type reply[T any] struct {
	Result  T          `json:"result"`
	Refusal *api.Error `json:"refusal,omitempty"`
}

// operation is a request that any node can make of any other.
type operation[Q, T any] struct {
	path  string
	local func(context.Context, Q) (T, error)
}

func (op operation[Q, T]) call(ctx context.Context, s *Service, node string, q Q) (T, error) {
	if node == s.self {
		return op.local(ctx, q)
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTime)
	defer cancel()
	var r reply[T]
	if err := s.o.Peers.PostJSON(ctx, node, op.path, q, &r); err != nil || r.Refusal == nil {
		return r.Result, err
	}
	return r.Result, r.Refusal
}

func (op operation[Q, T]) mount(mux *http.ServeMux) {
	mux.HandleFunc("POST "+op.path, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !peer.ReadRequest(w, r, &q) {
			return
		}
		result, err := op.local(r.Context(), q)
		refusal, refused := errors.AsType[*api.Error](err)
		if err != nil && !refused {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		peer.Respond(w, reply[T]{result, refusal})
	})
}

func (s *Service) startOp() operation[server.ScanOrder, api.Scan] {
	return operation[server.ScanOrder, api.Scan]{"/trees/scan/start", s.startScan}
}

func (s *Service) queryOp() operation[server.ScanQuery, api.Scan] {
	return operation[server.ScanQuery, api.Scan]{"/trees/scan/query", s.queryScan}
}

func (s *Service) evictOp() operation[string, struct{}] {
	return operation[string, struct{}]{"/trees/evict", s.evictOnRequest}
}

func (s *Service) verifyOp() operation[string, verification] {
	return operation[string, verification]{"/trees/verify", s.verifyOnRequest}
}

func (s *Service) statusOp() operation[struct{}, server.CacheStatus] {
	return operation[struct{}, server.CacheStatus]{"/trees/status", s.status}
}

// Mount registers the handlers for requests from other nodes.
func (s *Service) Mount(mux *http.ServeMux) {
	s.startOp().mount(mux)
	s.queryOp().mount(mux)
	s.evictOp().mount(mux)
	s.verifyOp().mount(mux)
	s.statusOp().mount(mux)
}

// StartScan implements server.Trees.
func (s *Service) StartScan(ctx context.Context, node string, order server.ScanOrder) (api.Scan, error) {
	return s.startOp().call(ctx, s, node, order)
}

// Scan implements server.Trees.
func (s *Service) Scan(ctx context.Context, node string, query server.ScanQuery) (api.Scan, error) {
	return s.queryOp().call(ctx, s, node, query)
}

// Evict implements server.Trees.
func (s *Service) Evict(ctx context.Context, node, tree string) error {
	_, err := s.evictOp().call(ctx, s, node, tree)
	return err
}

// evictOnRequest drops this machine's holder. The loop then stops its transfer and deletes the
// copy, which may take longer than a request.
func (s *Service) evictOnRequest(ctx context.Context, tree string) (struct{}, error) {
	id, err := trees.ParseID(tree)
	if err == nil {
		// The state refuses once it knows that the original is lost. One that is offline or slow to
		// check does not overrule the user.
		limited, cancel := context.WithTimeout(ctx, verifyWait)
		defer cancel()
		_ = s.confirmOriginal(limited, id)
		err = s.drop(ctx, id)
	}
	if errors.Is(err, errRefused) {
		return struct{}{}, api.NewError(http.StatusConflict, plain(err))
	}
	return struct{}{}, err
}

// Caches implements server.Trees.
func (s *Service) Caches(ctx context.Context, nodes []string) map[string]server.CacheStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxAsked)
	all := map[string]server.CacheStatus{}
	for _, node := range nodes {
		g.Go(func() error {
			if status, err := s.statusOp().call(ctx, s, node, struct{}{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[node] = status
			}
			return nil
		})
	}
	_ = g.Wait() // a machine that does not respond is left out
	return all
}

func (s *Service) status(context.Context, struct{}) (server.CacheStatus, error) {
	m := s.space.measured()
	status := server.CacheStatus{Used: m.used, Limit: cmp.Or(s.o.Size, m.used+max(0, s.space.available(m, 0, s.space.yieldable())))}
	for _, t := range s.Travel().Transfers {
		status.Incoming = append(status.Incoming, api.Incoming{Tree: t.Tree, TransferProgress: api.NewTransferProgress(t.Done, t.Total, t.Rate)})
	}
	return status, nil
}
