package discovery

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
)

const (
	// addressTick is how often this machine's addresses are polled when the kernel reports no
	// change.
	addressTick = 30 * time.Second
	// addressRest is the delay that lets a multi-step change finish: an address is removed, another
	// is added, then the routes change.
	addressRest = 100 * time.Millisecond
)

// AddressWatcher announces changes of this machine's address, and closes the connections that a
// change on either side has made useless.
type AddressWatcher struct {
	Log      *slog.Logger
	RPC      time.Duration // see cluster.Tuning
	Mesh     *mesh.Mesh
	Gossip   *membership.Gossip
	File     *membership.FileStore
	Locator  *Locator
	Contacts *Contacts
	// Announce writes this node's addresses to the registry.
	Announce func(context.Context) error
}

// Run detects when this machine gains, changes or loses its address, and sends the new address to
// the other members.
func (w *AddressWatcher) Run(ctx context.Context) error {
	news, wait := membership.AddressChanges(ctx)
	defer wait()
	for told := true; ; {
		if w.moved(ctx) {
			told = false
		}
		pause := addressTick
		if !told {
			told = w.tellAddress(ctx)
			if !told {
				pause = time.Second
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-w.Gossip.MovesChanged:
			w.leaveOldPlaces()
		case <-time.After(pause):
		case <-news:
			select {
			case <-ctx.Done():
			case <-time.After(addressRest):
			}
		}
	}
}

// moved determines this machine's current address and reports whether it has changed.
func (w *AddressWatcher) moved(ctx context.Context) bool {
	was := w.Locator.where.Get()
	toward := []string{}
	for _, p := range w.Contacts.Others() {
		toward = append(toward, p.Mesh)
	}
	now := w.Locator.look(ctx, toward, was)
	w.Locator.where.Set(now)
	w.leaveLostAddresses()
	if now.Host == was.Host {
		// Its name may resolve to a new address.
		return now.Told && !membership.IsAddress(now.Host) && w.Gossip.TellsOther(w.Locator.gossipAddress())
	}
	w.Log.Info("this machine's address has changed; notifying the other members", "was", was.Host, "is", now.Host)
	return true
}

// leaveLostAddresses closes connections from addresses that this machine no longer has, once it has
// another one. Their users would otherwise wait in vain for them to close.
func (w *AddressWatcher) leaveLostAddresses() {
	own, err := net.InterfaceAddrs()
	if others, _ := membership.OwnAddresses(); err != nil || len(others) == 0 {
		return
	}
	w.Mesh.Cut(func(_ string, local, _ netip.Addr) bool {
		return local.IsValid() && !local.IsLoopback() && !slices.ContainsFunc(own, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(local.AsSlice())
		})
	})
}

// tellAddress announces the address through gossip and the registry, and reports whether both
// succeeded.
func (w *AddressWatcher) tellAddress(ctx context.Context) bool {
	if err := w.Gossip.Tell(w.Locator.DescribeSelf()); err != nil {
		w.Log.Debug("could not gossip the new address", "error", err)
	}
	var telling sync.WaitGroup
	defer telling.Wait()
	telling.Go(func() { w.Contacts.rejoin(w.Contacts.Others(), RejoinTries) })
	if err := w.File.Update(func(f *membership.ClusterFile) { f.Mesh = w.Locator.MeshAddr() }); err != nil {
		w.Log.Warn("could not save the new address", "error", err)
	}
	ctx, cancel := context.WithTimeout(ctx, w.RPC)
	defer cancel()
	if err := w.Announce(ctx); err != nil {
		w.Log.Debug("could not register the new address", "error", err)
		return false
	}
	return true
}

// leaveOldPlaces closes connections to the old addresses of members that have moved, because those
// no longer respond.
func (w *AddressWatcher) leaveOldPlaces() {
	for node, host := range w.Gossip.MovedTo() {
		now, _ := netip.ParseAddr(host)
		w.Mesh.Cut(func(peer string, _, remote netip.Addr) bool { return peer == node && remote != now })
	}
}
