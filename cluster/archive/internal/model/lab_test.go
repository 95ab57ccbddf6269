//go:build full

package model

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
)

const (
	ample      = 1 << 30 // an archive size that no history fills
	maxLatency = 20 * time.Millisecond
)

// lab is the cluster of one history.
type lab struct {
	t          *testing.T
	dir        string
	rand       *rand.Rand
	noise      *rand.ChaCha8
	latency    atomic.Int64
	trace      trace
	violations map[string]bool
	step       int
	lastID     int
	lastStart  time.Time // of any machine
	strained   bool      // an archive has been small or damaged

	// Only the test's goroutine writes the following, in update, so it reads them without the lock.
	mu          sync.Mutex
	machines    []*machine
	experiments []*experiment
	attempts    []*attempt
	state       *fsm.State
	mute        string // the machine that cannot open connections
	index       uint64
	changed     chan struct{}
}

type machine struct {
	id       string
	disk     *disk
	size     int64
	archive  *archive.Archive
	listener *listener // nil while the machine is off
	started  time.Time
	stop     func()
}

func (m *machine) up() bool    { return m.listener != nil }
func (m *machine) roomy() bool { return m.size == ample && !m.disk.crowded }

func filter[T any](list []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !keep(v) })
}

// pick returns a random element, or the zero value if there is none.
func pick[T any](l *lab, list ...T) (v T) {
	if at := l.rand.Float64(); len(list) > 0 {
		v = list[int(at*float64(len(list)))]
	}
	return v
}

func (l *lab) oneIn(n int) bool   { return l.rand.IntN(n) == 0 }
func (l *lab) online() []*machine { return filter(l.machines, (*machine).up) }
func (l *lab) allUp() bool        { return len(l.online()) == len(l.machines) }

// reader returns the machine on which the checks of this step run.
func (l *lab) reader() *machine { return l.online()[l.step%len(l.online())] }

// home returns the running machine that has an attempt's directory, or nil.
func (l *lab) home(a *attempt) *machine {
	for _, m := range l.online() {
		if m.disk == a.disk {
			return m
		}
	}
	return nil
}

func (l *lab) must(err error) {
	if err != nil {
		l.t.Helper()
		l.t.Fatal(err)
	}
}

// update changes the cluster's state.
func (l *lab) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
	l.index++
	close(l.changed)
	l.changed = make(chan struct{})
}

// advance moves the fake clock. When it returns, all other goroutines are blocked.
func (l *lab) advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
	for _, a := range filter(l.attempts, (*attempt).active) {
		if l.isQuiet(a) && !a.last().torn {
			a.last().seen = true
			a.applyBound()
		}
	}
}

func (l *lab) advanceUpTo(d time.Duration) { l.advance(1 + time.Duration(l.rand.Int64N(int64(d)))) }

// isQuiet reports whether the archive must have seen that a job is not saving.
func (l *lab) isQuiet(a *attempt) bool {
	watched := quietAfter
	if a.open[database] != nil {
		watched += staysOpenAfter
	}
	m := l.home(a)
	return m != nil && time.Since(m.started) >= watched && time.Since(a.last().since) >= quietAfter
}

// drain completes the exchanges in progress and removes the network's latency, so that the checks
// that follow see a single moment.
func (l *lab) drain() { l.advance(time.Duration(l.latency.Swap(0))) }

func (l *lab) addLatency() { l.latency.Store(1 + l.rand.Int64N(int64(maxLatency))) }

func (l *lab) logger(m *machine) *slog.Logger {
	if !*showLog {
		return slog.New(slog.DiscardHandler)
	}
	handler := slog.NewTextHandler(&l.trace, &slog.HandlerOptions{Level: slog.LevelDebug})
	return slog.New(handler).With("machine", m.id)
}

func (l *lab) add(d *disk, size int64) {
	l.lastID++
	m := &machine{id: fmt.Sprint("m", l.lastID), disk: d, size: size}
	l.logf("%s joins with an archive of %d KiB", m.id, size>>10)
	l.update(func() { l.machines = append(l.machines, m) })
	l.start(m)
}

func (l *lab) remove(m *machine) {
	l.update(func() { l.machines = filter(l.machines, func(o *machine) bool { return o != m }) })
}

func (l *lab) start(m *machine) {
	go l.prepare(m)()
	synctest.Wait()
}

// prepare opens a machine's archive, and returns the function that runs it.
func (l *lab) prepare(m *machine) (run func()) {
	a, err := archive.New(l.options(m))
	l.must(err)
	ln := &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
	ctx, cancel := context.WithCancel(l.t.Context())
	done := make(chan error, 1)
	m.archive = a
	m.started = time.Now()
	l.lastStart = time.Now()
	l.strained = l.strained || !m.roomy()
	m.stop = func() {
		l.update(func() { m.listener = nil })
		cancel()
		l.must(errors.Join(<-done, ln.Close(), a.Close()))
	}
	l.update(func() { m.listener = ln })
	return func() { done <- a.Run(ctx, ln) }
}

// query reads a property of an attempt for an archive.
func query[T any](l *lab, token string, get func(*attempt) T) (v T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.attempts {
		if a.run.Token.String() == token {
			return get(a)
		}
	}
	return v
}

func (l *lab) predicate(is func(*attempt) bool) func(runs.Ref) bool {
	return func(run runs.Ref) bool { return query(l, run.Token.String(), is) }
}

// view implements archive.Cluster for one machine.
type view struct {
	*lab
	self string
}

func (v view) Peers() (peers []archive.Peer) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, m := range v.machines {
		if m.id != v.self {
			peers = append(peers, archive.Peer{ID: m.id, Away: !m.up()})
		}
	}
	return peers
}

func (v view) Dial(ctx context.Context, node string) (net.Conn, error) {
	var ln *listener
	v.mu.Lock()
	for _, m := range v.machines {
		if m.id == node && v.self != v.mute {
			ln = m.listener
		}
	}
	v.mu.Unlock()
	if ln != nil {
		client, server := connect(v.self, node, &v.latency)
		select {
		case ln.conns <- server:
			return client, nil
		case <-ln.closed:
		case <-ctx.Done():
		}
	}
	return nil, errors.New("connection refused")
}

func (v view) own(keep func(*attempt) bool) (list []runs.Ref, index uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, a := range v.attempts {
		if a.run.Node == v.self && keep(a) {
			list = append(list, a.run)
		}
	}
	return list, v.index
}

func (v view) Running() []runs.Ref {
	list, _ := v.own((*attempt).active)
	return list
}

func (v view) Made(after uint64) ([]runs.Ref, uint64) {
	return v.own(func(a *attempt) bool { return a.retained() && after < v.index })
}

func (v view) Over(run runs.Ref) bool { return !v.predicate((*attempt).active)(run) }

func (v view) Deleted(run runs.Ref) bool {
	return v.predicate(func(a *attempt) bool { return a.deleted })(run)
}

func (v view) Changed() <-chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.changed
}
