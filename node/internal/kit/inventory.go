package kit

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/chans"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/node/internal/peer"
	"github.com/deveronica/cvlab/node/worker"
)

// Inventory caches the inventory of the kit that will read a config: the local kit, or another
// machine's if there is no local one.
type Inventory struct {
	Kit    worker.Kit
	Self   string // ID of this node
	View   func() fsm.View
	Peers  *peer.Client
	Logger *slog.Logger

	mu    sync.Mutex
	until time.Time          // when last expires
	last  *kitinfo.Inventory // nil if unknown
}

const (
	// inventoryFor is how long an inventory is cached. It is short because users resubmit a config
	// right after writing a component for it, and an unknown name is rejected.
	inventoryFor = time.Second
	// unansweredFor is how long to wait before asking again if no machine has answered.
	unansweredFor = 10 * time.Second
	askInventory  = 3 * time.Second
)

// Get returns the inventory, or nil if none is known. The returned value is never modified.
func (k *Inventory) Get(ctx context.Context) *kitinfo.Inventory {
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Now().Before(k.until) {
		return k.last
	}
	found := k.Kit.Inventory()
	good := inventoryFor
	if found == nil {
		nodes := k.others()
		if len(nodes) == 0 {
			k.last = nil
			return nil // the first machine with a kit may join at any moment
		}
		found = k.elsewhere(ctx, nodes)
		if found == nil {
			found = k.last
			good = unansweredFor
		}
	}
	k.last = found
	k.until = time.Now().Add(good)
	return found
}

// others returns the other machines that have a kit.
func (k *Inventory) others() []*fsm.Node {
	var nodes []*fsm.Node
	for n := range k.View().Nodes() {
		if n.ID != k.Self && n.Kit {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// elsewhere returns the first inventory that one of the machines sends. They are asked in order
// with a head start each, so that one that is down does not delay a submission for long.
func (k *Inventory) elsewhere(ctx context.Context, nodes []*fsm.Node) *kitinfo.Inventory {
	// The result is shared, so a client that gives up must not cut it short.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), askInventory)
	defer cancel()
	var first atomic.Pointer[kitinfo.Inventory]
	var asking sync.WaitGroup
	for _, n := range nodes {
		answered := make(chan struct{})
		asking.Go(func() {
			defer close(answered)
			var i *kitinfo.Inventory
			if err := k.Peers.GetJSON(ctx, n.ID, "/kit", nil, &i); err != nil {
				k.Logger.DebugContext(ctx, "could not fetch another machine's kit inventory", "node", n.Name, "error", err)
			} else if i != nil && first.CompareAndSwap(nil, i) {
				cancel()
			}
		})
		chans.WaitUpTo(ctx, answered, askInventory/15)
		if ctx.Err() != nil {
			break
		}
	}
	asking.Wait()
	return first.Load()
}

// Mount registers the handler that returns this machine's inventory to other nodes.
func (k *Inventory) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /kit", func(w http.ResponseWriter, _ *http.Request) { peer.Respond(w, k.Kit.Inventory()) })
}
