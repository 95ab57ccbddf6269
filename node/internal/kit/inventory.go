package kit

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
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

	mu   sync.Mutex
	read time.Time
	last *spec.Inventory // nil if unknown
}

const (
	// inventoryFor is how long an inventory is cached. It is short because users resubmit a config
	// right after writing a component for it.
	inventoryFor = 5 * time.Second
	// elsewhereFor is how long another machine's inventory is cached.
	elsewhereFor = time.Minute
	askInventory = 2 * time.Second
)

// Get returns the inventory, or nil if none is known. The returned value is never modified.
func (k *Inventory) Get(ctx context.Context) *spec.Inventory {
	k.mu.Lock()
	defer k.mu.Unlock()
	good := inventoryFor
	if k.Kit.Dir == "" {
		good = elsewhereFor
	}
	if !k.read.IsZero() && time.Since(k.read) < good {
		return k.last
	}
	if k.last = k.Kit.Inventory(); k.last == nil {
		k.last = k.elsewhere(ctx)
	}
	k.read = time.Now()
	return k.last
}

// elsewhere requests the inventory from the first machine that has a kit.
func (k *Inventory) elsewhere(ctx context.Context) *spec.Inventory {
	for n := range k.View().Nodes() {
		if n.ID == k.Self || !n.Kit || n.KitCode == "" {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, askInventory)
		defer cancel()
		var i *spec.Inventory
		if err := k.Peers.GetJSON(ctx, n.ID, "/kit", nil, &i); err != nil {
			k.Logger.DebugContext(ctx, "could not fetch another machine's kit inventory", "node", n.Name, "error", err)
		}
		return i
	}
	return nil
}

// Mount registers the handler that returns this machine's inventory to other nodes.
func (k *Inventory) Mount(mux *http.ServeMux) {
	mux.HandleFunc("GET /kit", func(w http.ResponseWriter, _ *http.Request) { peer.Respond(w, k.Kit.Inventory()) })
}
