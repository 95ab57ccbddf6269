package treesync

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// transfer is the state that a tree's fetch shares with the sessions that serve the same tree.
type transfer struct {
	traffic
	users    atomic.Int32
	fetching chan struct{} // holds a token while a fetch runs
	content  atomic.Int64  // uncompressed bytes of pieces received

	mu          sync.Mutex
	done, total int64
	rate        int64
	grown       chan struct{} // closed and replaced when pieces have been stored
	handed      map[int]*link // the open connection on which each piece was first sent
}

func newTransfer() *transfer {
	return &transfer{fetching: make(chan struct{}, 1), grown: make(chan struct{})}
}

// lock waits until no other fetch of the tree runs.
func (t *transfer) lock(ctx context.Context) error {
	select {
	case t.fetching <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (t *transfer) unlock() {
	t.mu.Lock()
	t.rate = 0
	t.mu.Unlock()
	<-t.fetching
}

func (t *transfer) progress() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	return Progress{Done: t.done, Total: t.total, Rate: t.rate, Received: t.received.Load(), Sent: t.sent.Load()}
}

func (t *transfer) setProgress(done, total, rate int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done = done
	t.total = total
	t.rate = rate
}

// growth returns a channel that is closed when more pieces are available.
func (t *transfer) growth() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.grown
}

func (t *transfer) grow() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.grown)
	t.grown = make(chan struct{})
}

// hand records that a piece is sent on l. If another machine got it first and is still connected,
// hand returns that machine instead.
func (t *transfer) hand(piece int, l *link) (first string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if to := t.handed[piece]; to != nil && to.node != l.node {
		return to.node
	}
	if t.handed == nil {
		t.handed = map[int]*link{}
	}
	t.handed[piece] = l
	return ""
}

// forget removes the records of a closed connection.
func (t *transfer) forget(l *link) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.handed, func(_ int, to *link) bool { return to == l })
	if len(t.handed) == 0 {
		t.handed = nil
	}
}

// meter computes a moving average of a counter's rate.
type meter struct {
	at             time.Time
	count          int64
	bytes, seconds float64 // both decay
}

// rate takes the counter's current value and returns its increase per second.
func (m *meter) rate(count int64, now time.Time) int64 {
	const memory = 5 // seconds
	elapsed := now.Sub(m.at).Seconds()
	keep := memory / (memory + elapsed)
	m.bytes = m.bytes*keep + float64(count-m.count)
	m.seconds = m.seconds*keep + elapsed
	m.at = now
	m.count = count
	if m.seconds <= 0 {
		return 0
	}
	return int64(m.bytes / m.seconds)
}
