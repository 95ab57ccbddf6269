package treesync

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/archive/trees"
)

// maxWriters limits the goroutines that verify and store a fetch's pieces.
const maxWriters = 4

// errComplete ends a download that has stored all pieces.
var errComplete = errors.New("the download is complete")

// download receives the missing pieces of a tree. Each source has a goroutine that reads pieces and
// passes them to a pool of writers.
type download struct {
	*fetch
	in         *trees.Incoming
	deliveries chan delivery
	writers    int
	stop       context.CancelCauseFunc
	group      sync.WaitGroup

	// These are guarded by fetch.mu.
	plan    *plan
	missing int       // pieces that are not stored yet
	writing int       // pieces that are received but not stored yet
	active  time.Time // when a piece last advanced
}

type delivery struct {
	from    *peer
	want    trees.Want
	content *[]byte
}

func newDownload(f *fetch, in *trees.Incoming, missing []trees.Want) *download {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &download{
		fetch: f, in: in, deliveries: make(chan delivery), missing: len(missing), active: time.Now(),
		writers: min(maxWriters, max(2, runtime.GOMAXPROCS(0))),
		plan:    newPlan(in.Pieces(), missing, random, f.s.o.Timeout),
	}
}

func (d *download) run(ctx context.Context) error {
	ctx, d.stop = context.WithCancelCause(ctx)
	defer d.stop(nil)
	for range d.writers {
		d.group.Go(func() { d.write(ctx) })
	}
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	m := meter{at: time.Now(), count: d.t.content.Load()}
	for ctx.Err() == nil {
		if !d.tick(ctx, d.refreshPeers()) {
			d.stop(d.noSource())
		}
		d.report(&m)
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
	d.group.Wait()
	d.report(&m)
	if d.missing == 0 {
		return nil
	}
	return context.Cause(ctx)
}

func (d *download) report(m *meter) {
	p := d.in.Progress()
	d.t.setProgress(p.Bytes, p.TotalBytes, m.rate(d.t.content.Load(), time.Now()))
}

// tick connects to peers and applies the timeouts. It returns false if the download should give up.
func (d *download) tick(ctx context.Context, peers []*peer) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	if d.writing > d.writers { // sources are waiting for this machine's disk, not the reverse
		for _, s := range d.plan.sources {
			s.began, s.heard = now, now
		}
	}
	if d.writing > 0 {
		d.active = now
	}
	hope, waiting := false, false
	for _, p := range peers {
		if p.fault != nil {
			continue
		}
		if p.cancel == nil && !now.Before(p.retryAt) {
			d.start(ctx, p)
		}
		s := p.source
		if s != nil && len(s.queue) > 0 && now.Sub(s.heard) > 2*d.s.o.Timeout {
			p.cancel(fmt.Errorf("node %s: %w", p.ID, errStalled))
		}
		hope = hope || p.Complete
		// A holder that is still opening the tree, or has requests to respond to, gets more time.
		isOpening := s == nil && p.Complete && p.err == nil
		isServing := s != nil && (s.seed || len(s.queue) > 0)
		waiting = waiting || isOpening || isServing
	}
	d.plan.expire(now, d.usable)
	d.plan.dispatch(now)
	if waiting {
		return now.Sub(d.active) < 4*d.s.o.Timeout
	}
	return !d.expired(now.Sub(d.active), hope)
}

// usable reports whether a node can be expected to pass on the pieces that it receives.
func (d *download) usable(node string) bool {
	p := d.peers[node]
	if p == nil || !p.listed || p.fault != nil {
		return false
	}
	_, absent := errors.AsType[*absentError](p.err) // it had not begun when it was last asked
	return p.err == nil || absent
}

// start connects to a peer in the background. The caller holds d.mu.
func (d *download) start(parent context.Context, p *peer) {
	ctx, cancel := context.WithCancelCause(parent)
	p.cancel = cancel
	d.group.Go(func() {
		defer cancel(nil)
		err := d.s.connect(ctx, d.t, p.ID, frameOpen, d.Tree, func(l *link) error { return d.draw(ctx, l, p) })
		if _, fault := errors.AsType[*SourceError](err); !fault && ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		if parent.Err() == nil {
			d.failed(p, err)
		}
		d.update(func(time.Time) {
			if p.source != nil {
				d.plan.remove(p.source)
			}
			p.cancel, p.source = nil, nil
		})
	})
}

// update changes the plan and sends the requests that have become possible.
func (d *download) update(change func(now time.Time)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := time.Now()
	change(now)
	d.plan.dispatch(now)
}

// draw uses a connection as a source until it fails.
func (d *download) draw(ctx context.Context, l *link, p *peer) error {
	payload, err := l.expect(frameHave, 4*d.s.o.Timeout)
	if err != nil {
		return err
	}
	has, ok := decodeHave(payload, d.in.Pieces())
	if !ok {
		return l.unexpected(frameHave)
	}
	// The plan never exceeds maxRequests. Twice that leaves room for a peer that responds to
	// requests that it has not been sent; beyond it, dropping one makes that peer stall.
	requests := make(chan request, 2*maxRequests)
	send := func(r request) {
		select {
		case requests <- r:
		default:
		}
	}
	var s *source
	d.update(func(now time.Time) {
		s = d.plan.add(has, send, now)
		p.source = s
		p.err = nil
	})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return d.receive(ctx, l, p, s) })
	g.Go(func() error {
		for {
			select {
			case r := <-requests:
				if l.write(frameRequest, r.encode()) != nil {
					return nil // receive finds the cause, which may be a failure frame
				}
			case <-ctx.Done():
				return nil
			}
		}
	})
	return g.Wait()
}

// receive reads a source's frames. It returns only with an error.
func (d *download) receive(ctx context.Context, l *link, p *peer, s *source) error {
	store.Quietly()
	var content *[]byte // the piece that is arriving
	for {
		kind, n, err := l.next(0)
		if err != nil {
			return err
		}
		if content == nil && (kind == frameData || kind == frameS2 || kind == frameEnd) {
			content = d.s.buffer()
		}
		if kind == frameData || kind == frameS2 {
			before := len(*content)
			if *content, err = l.readContent(kind, n, *content); err != nil {
				return err
			}
			d.t.content.Add(int64(len(*content) - before))
			d.mu.Lock()
			s.heard = time.Now()
			d.active = s.heard
			d.mu.Unlock()
			continue
		}
		payload, err := l.payload(kind, n)
		if err != nil {
			return err
		}
		ok := false
		switch kind {
		case frameHave:
			var has []int
			has, ok = decodeHave(payload, d.in.Pieces())
			d.update(func(now time.Time) { d.plan.offer(s, has, now) })
		case frameReferral:
			d.update(func(now time.Time) {
				ok = len(s.queue) > 0 && !s.queue[0].noReferral
				if ok {
					d.plan.refer(s, string(payload), now)
				}
			})
		case frameEnd:
			ok = d.deliver(ctx, p, s, content)
			content = nil
		}
		if !ok {
			return l.unexpected(kind)
		}
	}
}

// deliver passes a received piece to the writers. It returns false if none was requested.
func (d *download) deliver(ctx context.Context, p *peer, s *source, content *[]byte) (requested bool) {
	piece := delivery{from: p, content: content}
	needed := false
	d.update(func(now time.Time) {
		requested = len(s.queue) > 0
		if !requested {
			return
		}
		if piece.want, needed = d.plan.received(s, now); needed {
			d.writing++
		}
		p.delay = 0
	})
	if !needed {
		d.s.buffers.Put(content)
		return requested
	}
	select {
	case d.deliveries <- piece:
	case <-ctx.Done():
		d.update(func(time.Time) {
			d.writing--
			d.plan.rejected(piece.want.Piece)
		})
	}
	return true
}

// write verifies and stores pieces until ctx ends.
func (d *download) write(ctx context.Context) {
	store.Quietly()
	for {
		var piece delivery
		select {
		case piece = <-d.deliveries:
		case <-ctx.Done():
			return
		}
		err := d.in.WritePiece(piece.want, *piece.content)
		d.s.buffers.Put(piece.content)
		switch {
		case err == nil:
			d.t.grow()
		case errors.Is(err, trees.ErrInvalid):
			d.failed(piece.from, sourceError(piece.from.ID, trees.ErrInvalid, err))
		default:
			d.stop(err)
			return
		}
		d.update(func(now time.Time) {
			d.writing--
			d.active = now
			if err != nil {
				d.plan.rejected(piece.want.Piece)
				return
			}
			d.missing--
			if d.missing == 0 {
				d.stop(errComplete)
			}
		})
	}
}
