package treesync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// tickEvery is how often a fetch updates its peers, timeouts and progress.
const tickEvery = 50 * time.Millisecond

// fetch is one call of Fetch or FetchManifest.
type fetch struct {
	Request
	s *Syncer
	t *transfer

	mu    sync.Mutex
	peers map[string]*peer
}

// peer is what a fetch knows about a machine that Request.Peers has listed.
type peer struct {
	Peer
	listed  bool
	fault   *SourceError // why it is no longer used
	err     error        // why the last connection failed; nil while one works
	delay   time.Duration
	retryAt time.Time

	cancel context.CancelCauseFunc // ends the connection; nil if there is none
	source *source                 // nil until it has announced its pieces
}

// Fetch copies a tree into the cache and returns when the copy is committed, or at once if the tree
// is complete here. After an error, the next call resumes the copy, also after a restart.
//
// The error wraps ErrNoSource if the peers cannot supply the tree, and trees.ErrNoSpace if it does
// not fit.
func (s *Syncer) Fetch(ctx context.Context, req Request) error {
	return s.exclusively(ctx, req, func(f *fetch) error {
		summary, err := f.manifest(ctx)
		if err != nil {
			return err
		}
		if info, _ := s.o.Cache.Info(req.Tree); !info.Complete() {
			f.t.setProgress(0, summary.Bytes, 0)
			if err := f.content(ctx); err != nil {
				return err
			}
		}
		f.t.setProgress(summary.Bytes, summary.Bytes, 0)
		return nil
	})
}

// exclusively calls do when no other fetch of the tree is running.
func (s *Syncer) exclusively(ctx context.Context, req Request, do func(*fetch) error) error {
	t, release := s.acquire(req.Tree)
	defer release()
	if err := t.lock(ctx); err != nil {
		return err
	}
	defer t.unlock()
	return do(&fetch{Request: req, s: s, t: t, peers: map[string]*peer{}})
}

// refreshPeers returns the current peers in random order, complete ones first. It disconnects those
// that are no longer listed.
func (f *fetch) refreshPeers() []*peer {
	listed := f.Peers()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.peers {
		p.listed = false
	}
	var complete, receiving []*peer
	for _, i := range rand.Perm(len(listed)) {
		p := cmp.Or(f.peers[listed[i].ID], &peer{})
		if p.listed {
			continue
		}
		if p.Complete != listed[i].Complete {
			p.Complete = listed[i].Complete
			p.retryAt = time.Time{}
		}
		p.listed = true
		if f.peers[listed[i].ID] == nil {
			p.ID = listed[i].ID
			f.peers[listed[i].ID] = p
		}
		if p.Complete {
			complete = append(complete, p)
		} else {
			receiving = append(receiving, p)
		}
	}
	for _, p := range f.peers {
		if !p.listed && p.cancel != nil {
			p.cancel(&absentError{p.ID})
		}
	}
	return append(complete, receiving...)
}

// failed records a peer's error. A *SourceError excludes the peer; after any other it is retried.
func (f *fetch) failed(p *peer, err error) {
	fault, _ := errors.AsType[*SourceError](err)
	f.mu.Lock()
	known := p.fault != nil
	if !known {
		p.fault = fault
		p.err = err
		p.delay = min(max(2*p.delay, tickEvery), f.s.o.Timeout/30)
		p.retryAt = time.Now().Add(p.delay)
	}
	if fault != nil && p.cancel != nil {
		p.cancel(fault)
	}
	f.mu.Unlock()
	if fault == nil || known {
		return
	}
	f.s.o.Logger.Warn("a machine cannot supply a tree", "tree", f.Tree, "error", fault)
	if f.SourceFailed != nil {
		f.SourceFailed(fault)
	}
}

// expired reports whether a fetch without progress should give up. Without hope for a complete
// holder, it waits only long enough for the caller's list of peers to catch up.
func (f *fetch) expired(idle time.Duration, hope bool) bool {
	return idle > f.s.o.Timeout || (!hope && idle > f.s.o.Timeout/10)
}

// noSource returns ErrNoSource with the peers' errors, faults first.
func (f *fetch) noSource() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var faults, others []error
	for _, id := range slices.Sorted(maps.Keys(f.peers)) {
		if p := f.peers[id]; p.fault != nil {
			faults = append(faults, p.fault)
		} else if p.err != nil && p.listed {
			// Only the text is kept: a dial timeout must not look like the caller's deadline.
			others = append(others, errors.New(p.err.Error()))
		}
	}
	err := ErrNoSource
	separator := ":"
	for _, cause := range append(faults, others...) {
		err = fmt.Errorf("%w%s %w", err, separator, cause)
		separator = ";"
	}
	return err
}

// content receives and commits the copy.
func (f *fetch) content(ctx context.Context) error {
	in, err := f.s.o.Cache.Receive(ctx, f.Tree)
	if err != nil {
		return err
	}
	defer in.Close()
	f.t.grow()
	if missing := in.Missing(); len(missing) > 0 {
		if err := newDownload(f, in, missing).run(ctx); err != nil {
			return err
		}
	}
	return in.Commit(ctx)
}
