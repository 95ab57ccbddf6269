// Package treesync copies trees between the caches of a cluster's machines.
//
//	s := treesync.New(treesync.Options{Cache: cache, Dial: dial, Who: mesh.PeerID, Logger: logger})
//	go s.Run(ctx, listener) // serves the cache
//	err = s.Fetch(ctx, treesync.Request{Tree: id, Peers: peers})
//
// A fetch draws from all holders at once, including those that are still receiving. See DESIGN.md.
package treesync

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/deveronica/cvlab/cluster/archive/internal/wire"
	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// Protocol is the name of the mesh protocol for tree transfers.
const Protocol = "trees"

// uploadSlots is the number of pieces that the server holds in memory at most.
const uploadSlots = 12

// Options configures a Syncer.
type Options struct {
	Cache *trees.Cache
	// Dial opens a connection with Protocol to a member.
	Dial func(ctx context.Context, node string) (net.Conn, error)
	// Who returns the member at the other end of an accepted connection.
	Who func(net.Conn) string
	// Rate limits the bytes sent per second; 0 is no limit.
	Rate int64
	// Failed, if set, is called when this machine's original or copy of a tree turns out to be
	// changed, unreadable or damaged. It may be called concurrently and repeatedly.
	Failed func(trees.ID, *SourceError)
	// Timeout is how long a fetch waits for unreachable peers; its other timeouts are multiples of
	// this one. The default is 30 seconds.
	Timeout time.Duration
	Logger  *slog.Logger
}

// Peer is a machine that has all or part of a tree.
type Peer struct {
	ID       string
	Complete bool // false if it is still receiving
}

// Request describes a fetch.
type Request struct {
	Tree trees.ID
	// Peers returns the other machines that hold or are receiving the tree. It is called several
	// times per second.
	Peers func() []Peer
	// SourceFailed, if set, is called once for each peer that the fetch stops using because of its
	// data. It is not called for network errors, which are retried.
	SourceFailed func(*SourceError)
}

// Progress is the state of a tree's transfer, in bytes.
type Progress struct {
	Done, Total int64 // content; both are zero until the manifest has arrived
	Rate        int64 // content per second, averaged over a few seconds
	// Received and Sent count all network traffic for the tree since the Syncer was created.
	Received, Sent int64
}

// Syncer serves a cache's trees and fetches trees into it. It is safe for concurrent use.
type Syncer struct {
	o       Options
	limit   *rate.Limiter
	uploads chan struct{} // a semaphore of uploadSlots
	buffers sync.Pool     // of *[]byte, for pieces
	total   traffic

	mu        sync.Mutex
	transfers map[trees.ID]*transfer
}

// traffic counts the bytes of frames.
type traffic struct{ sent, received atomic.Int64 }

// New returns a Syncer.
func New(o Options) *Syncer {
	if o.Timeout <= 0 {
		o.Timeout = wire.Stall
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Syncer{
		o: o, limit: wire.NewLimiter(o.Rate),
		uploads: make(chan struct{}, uploadSlots), transfers: map[trees.ID]*transfer{},
		buffers: sync.Pool{New: func() any { return new(make([]byte, 0, trees.PieceSize)) }},
	}
}

// Run serves other machines on l until ctx ends.
func (s *Syncer) Run(ctx context.Context, l net.Listener) error {
	if err := wire.Serve(ctx, l, s.serve); err != nil {
		return fmt.Errorf("serve trees: %w", err)
	}
	return nil
}

// Progress returns the state of a tree's transfer, and whether a fetch is running.
func (s *Syncer) Progress(id trees.ID) (p Progress, active bool) {
	s.mu.Lock()
	t := s.transfers[id]
	s.mu.Unlock()
	if t == nil {
		return Progress{}, false
	}
	return t.progress(), len(t.fetching) > 0
}

// Totals returns the bytes sent and received for all trees since the Syncer was created.
func (s *Syncer) Totals() (sent, received int64) {
	return s.total.sent.Load(), s.total.received.Load()
}

// acquire returns the shared state of a tree's transfers. Call release when done.
func (s *Syncer) acquire(id trees.ID) (t *transfer, release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t = s.transfers[id]
	if t == nil {
		for other, o := range s.transfers {
			if _, known := s.o.Cache.Info(other); !known && o.users.Load() == 0 {
				delete(s.transfers, other)
			}
		}
		t = newTransfer()
		s.transfers[id] = t
	}
	t.users.Add(1)
	return t, func() { t.users.Add(-1) }
}

// buffer returns an empty buffer for a piece. Return it to s.buffers.
func (s *Syncer) buffer() *[]byte {
	buf := s.buffers.Get().(*[]byte)
	*buf = (*buf)[:0]
	return buf
}
