package inputs

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/server"
)

// API implements server.Trees. It forwards a request to the machine that it concerns.
type API struct {
	*machine
	scans     *Scans
	originals *Originals
	space     *Space
	reporter  *Reporter

	// Locate must be set before the node serves requests.
	Locate Locator

	mu        sync.Mutex
	confirmed map[string]time.Time // when the check of some trees ended; zero while it runs
}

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

func (op operation[Q, T]) call(ctx context.Context, m *machine, node string, q Q) (T, error) {
	return slowOperation[Q, T](op).call(ctx, m, node, forwardTime, q)
}

// slowOperation is an operation that may take longer than a peer waits for the header of a response.
type slowOperation[Q, T any] operation[Q, T]

func (op slowOperation[Q, T]) mount(mux *http.ServeMux) {
	mux.HandleFunc("POST "+op.path, func(w http.ResponseWriter, r *http.Request) {
		var q Q
		if !peer.ReadRequest(w, r, &q) || http.NewResponseController(w).Flush() != nil {
			return
		}
		result, err := op.local(r.Context(), q)
		response := reply[T]{Result: result}
		if err != nil {
			response.Refusal = api.NewError(http.StatusServiceUnavailable, plain(err))
		}
		peer.Respond(w, response)
	})
}

func (op slowOperation[Q, T]) call(ctx context.Context, m *machine, node string, limit time.Duration, q Q) (T, error) {
	if node == m.self {
		return op.local(ctx, q)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var r reply[T]
	if err := m.opts.Peers.PostJSON(ctx, node, op.path, q, &r); err != nil || r.Refusal == nil {
		return r.Result, err
	}
	return r.Result, r.Refusal
}

// callAll returns the results of the machines that respond within limit.
func (op operation[Q, T]) callAll(ctx context.Context, m *machine, nodes []string, limit time.Duration, q Q) map[string]T {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var mu sync.Mutex
	var g errgroup.Group
	g.SetLimit(maxAsked)
	all := map[string]T{}
	for _, node := range nodes {
		g.Go(func() error {
			if result, err := op.call(ctx, m, node, q); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[node] = result
			}
			return nil
		})
	}
	_ = g.Wait() // a machine that does not respond is left out
	return all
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

func (a *API) startOp() operation[server.ScanOrder, api.Scan] {
	return operation[server.ScanOrder, api.Scan]{"/trees/scan/start", a.scans.startScan}
}

func (a *API) queryOp() operation[server.ScanQuery, api.Scan] {
	return operation[server.ScanQuery, api.Scan]{"/trees/scan/query", a.scans.queryScan}
}

func (a *API) evictOp() operation[string, struct{}] {
	return operation[string, struct{}]{"/trees/evict", a.space.evictOnRequest}
}

func (a *API) statusOp() operation[struct{}, server.CacheStatus] {
	return operation[struct{}, server.CacheStatus]{"/trees/status", a.status}
}

// Mount registers the handlers for requests from other nodes.
func (a *API) Mount(mux *http.ServeMux) {
	a.startOp().mount(mux)
	a.queryOp().mount(mux)
	a.evictOp().mount(mux)
	a.findOp().mount(mux)
	a.originals.verifyOp().mount(mux)
	a.statusOp().mount(mux)
	a.usableOp().mount(mux)
	a.differsOp().mount(mux)
	a.hasOp().mount(mux)
	a.chooseOp().mount(mux)
	a.widenOp().mount(mux)
	a.digestOp().mount(mux)
	a.refreshOp().mount(mux)
	a.originals.outages.silentOp().mount(mux)
}

// StartScan implements server.Trees.
func (a *API) StartScan(ctx context.Context, node string, order server.ScanOrder) (api.Scan, error) {
	return a.startOp().call(ctx, a.machine, node, order)
}

// Scan implements server.Trees.
func (a *API) Scan(ctx context.Context, node string, query server.ScanQuery) (api.Scan, error) {
	return a.queryOp().call(ctx, a.machine, node, query)
}

// Evict implements server.Trees.
func (a *API) Evict(ctx context.Context, node, tree string) error {
	_, err := a.evictOp().call(ctx, a.machine, node, tree)
	return err
}

// Caches implements server.Trees.
func (a *API) Caches(ctx context.Context, nodes []string) map[string]server.CacheStatus {
	return a.statusOp().callAll(ctx, a.machine, nodes, statusTime, struct{}{})
}

func (a *API) status(context.Context, struct{}) (server.CacheStatus, error) {
	m := a.space.measured()
	status := server.CacheStatus{Used: m.used, Limit: cmp.Or(a.opts.Size, m.used+max(0, a.space.available(m, 0, a.space.yieldable())))}
	for _, t := range a.reporter.InputStatus().Transfers {
		status.Incoming = append(status.Incoming, api.Incoming{Tree: t.Tree, TransferProgress: api.NewTransferProgress(t.Done, t.Total, t.Rate)})
	}
	status.Added = map[string]int{}
	for _, info := range a.cache.List() {
		if info.Added > 0 {
			status.Added[info.ID.String()] = info.Added
		}
	}
	return status, nil
}
