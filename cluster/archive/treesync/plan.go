package treesync

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

const (
	// window is the number of requested bytes at which a source gets no further request: one piece
	// is on its way while the next is read.
	window = 2*trees.PieceSize - trees.PieceSize/4
	// maxRequests limits the outstanding requests to one source, and maxBusy the number of sources
	// that have any, since each needs a buffer.
	maxRequests = 16
	maxBusy     = 12
	// runLength is the number of consecutive pieces that stay together when the order is shuffled,
	// so that disks still see long sequential runs.
	runLength = 8
)

// plan decides which piece is requested from which source. It does no I/O and no locking.
//
// Its queues may hold pieces that have been requested or received since they were added. Those are
// skipped, which keeps every operation constant in amortized time.
type plan struct {
	pieces  []piece
	sources []*source
	random  *rand.Rand
	timeout time.Duration // Options.Timeout

	rare     []int      // a stack of pieces that only seeds have
	common   []deferred // pieces that seeds are asked for only if receivers do not deliver them soon
	referred []deferred // pieces that another receiver is expected to offer
}

type piece struct {
	want     trees.Want
	needed   bool // not yet received
	requests int  // outstanding
	holders  int  // sources that offer it, not counting seeds
}

type deferred struct {
	piece int
	until time.Time
	node  string // of a referral
}

// source is a connected peer. A seed had every piece when it connected.
type source struct {
	seed    bool
	has     []bool // nil for a seed
	offered []int  // pieces in has that may still be needed

	queue []request // outstanding, in the order of their responses
	bytes int       // their total size
	began time.Time // when the first of them became the first
	heard time.Time // when content last arrived, or began if that is later
	send  func(request)
}

func newPlan(pieces int, missing []trees.Want, random *rand.Rand, timeout time.Duration) *plan {
	p := &plan{pieces: make([]piece, pieces), random: random, timeout: timeout}
	runs := slices.Collect(slices.Chunk(missing, runLength))
	random.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })
	for _, run := range runs {
		for _, w := range slices.Backward(run) {
			p.pieces[w.Piece] = piece{want: w, needed: true}
			p.rare = append(p.rare, w.Piece)
		}
	}
	return p
}

// free reports whether a piece should be requested.
func (p *plan) free(i int) bool { return p.pieces[i].needed && p.pieces[i].requests == 0 }

// add adds a source with the pieces that it has. Seeds come first, so they are never left idle in
// favor of receivers.
func (p *plan) add(has []int, send func(request), now time.Time) *source {
	s := &source{seed: len(has) == len(p.pieces), send: send}
	if s.seed {
		p.sources = slices.Insert(p.sources, 0, s)
		return s
	}
	s.has = make([]bool, len(p.pieces))
	p.sources = append(p.sources, s)
	p.offer(s, has, now)
	return s
}

// offer records that a source has further pieces.
func (p *plan) offer(s *source, pieces []int, now time.Time) {
	for _, i := range pieces {
		if s.seed || s.has[i] {
			continue
		}
		s.has[i] = true
		p.pieces[i].holders++
		if p.pieces[i].needed {
			s.offered = append(s.offered, i)
			if p.pieces[i].holders == 1 {
				p.common = append(p.common, deferred{piece: i, until: now.Add(p.timeout / 30)})
			}
		}
	}
}

// remove removes a source and reschedules its requests.
func (p *plan) remove(s *source) {
	p.sources = slices.DeleteFunc(p.sources, func(other *source) bool { return other == s })
	for i, has := range s.has {
		if has {
			p.pieces[i].holders--
			if p.pieces[i].holders == 0 && p.free(i) {
				p.rare = append(p.rare, i)
			}
		}
	}
	for _, r := range s.queue {
		p.pieces[r.Piece].requests--
		p.requeue(r.Piece)
	}
	s.queue = nil
}

// requeue makes a free piece available to all sources that have it.
func (p *plan) requeue(i int) {
	if !p.free(i) {
		return
	}
	p.rare = append(p.rare, i)
	if p.pieces[i].holders > 0 {
		p.common = append(p.common, deferred{piece: i})
	}
	p.reoffer(i)
}

func (p *plan) reoffer(i int) {
	for _, s := range p.sources {
		if !s.seed && s.has[i] {
			s.offered = append(s.offered, i)
		}
	}
}

// pop removes the oldest outstanding request of a source, which has responded to it.
func (p *plan) pop(s *source, now time.Time) request {
	r := s.queue[0]
	s.queue = s.queue[1:]
	s.bytes -= r.Bytes
	s.began = now
	s.heard = now
	p.pieces[r.Piece].requests--
	return r
}

// received records that a source has sent a piece, and reports whether it is still needed.
func (p *plan) received(s *source, now time.Time) (trees.Want, bool) {
	r := p.pop(s, now)
	needed := p.pieces[r.Piece].needed
	p.pieces[r.Piece].needed = false
	return r.Want, needed
}

// rejected records that a received piece failed verification.
func (p *plan) rejected(i int) {
	p.pieces[i].needed = true
	p.requeue(i)
}

// refer records that a source has sent the piece to node instead.
func (p *plan) refer(s *source, node string, now time.Time) {
	i := p.pop(s, now).Piece
	p.referred = append(p.referred, deferred{piece: i, until: now.Add(p.timeout), node: node})
	p.reoffer(i)
}

// expire returns referred pieces to the seeds if they are overdue or their receiver is not usable.
func (p *plan) expire(now time.Time, usable func(node string) bool) {
	p.referred = slices.DeleteFunc(p.referred, func(d deferred) bool {
		if p.pieces[d.piece].needed && now.Before(d.until) && usable(d.node) {
			return false
		}
		p.common = append(p.common, deferred{piece: d.piece})
		return true
	})
}

// dispatch sends requests until every source's window is full or it has nothing to offer.
func (p *plan) dispatch(now time.Time) {
	busy := 0
	for _, s := range p.sources {
		if len(s.queue) > 0 && !p.slow(s, now) {
			busy++
		}
	}
	// One request per source and round spreads a small tree over all of them.
	for sent := true; sent; {
		sent = false
		for _, s := range p.sources {
			if s.bytes >= window || len(s.queue) >= maxRequests || (len(s.queue) == 0 && busy >= maxBusy) {
				continue
			}
			i, noReferral, ok := p.pick(s, now)
			if !ok {
				continue
			}
			if len(s.queue) == 0 {
				s.began, s.heard = now, now
				busy++
			}
			r := request{Want: p.pieces[i].want, noReferral: noReferral}
			p.pieces[i].requests++
			s.queue = append(s.queue, r)
			s.bytes += r.Bytes
			sent = true
			s.send(r)
		}
	}
}

// pick returns the next piece for a source.
func (p *plan) pick(s *source, now time.Time) (i int, noReferral, ok bool) {
	for len(s.offered) > 0 {
		// A random choice keeps receivers from all asking for the same piece.
		at := p.random.IntN(len(s.offered))
		last := len(s.offered) - 1
		i, s.offered[at] = s.offered[at], s.offered[last]
		s.offered = s.offered[:last]
		if p.free(i) {
			return i, true, true
		}
	}
	for s.seed && len(p.rare) > 0 {
		i, p.rare = p.rare[len(p.rare)-1], p.rare[:len(p.rare)-1]
		if p.free(i) && p.pieces[i].holders == 0 {
			return i, false, true
		}
	}
	for s.seed && len(p.common) > 0 {
		d := p.common[0]
		if p.free(d.piece) && now.Before(d.until) {
			break
		}
		p.common = p.common[1:]
		if p.free(d.piece) {
			return d.piece, true, true
		}
	}
	if len(s.queue) > 0 {
		return 0, false, false
	}
	// An idle source duplicates the requests of a slow one.
	for _, other := range p.sources {
		if !p.slow(other, now) {
			continue
		}
		for _, r := range other.queue {
			if c := p.pieces[r.Piece]; c.needed && c.requests == 1 && (s.seed || s.has[r.Piece]) {
				return r.Piece, true, true
			}
		}
	}
	return 0, false, false
}

// slow reports whether a source has paused, or takes very long for one piece.
func (p *plan) slow(s *source, now time.Time) bool {
	return len(s.queue) > 0 && (now.Sub(s.heard) > p.timeout/10 || now.Sub(s.began) > p.timeout)
}
