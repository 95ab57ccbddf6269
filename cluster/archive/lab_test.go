//go:build full

package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/fsm"
)

// lab is a cluster of archives in one process, connected by real sockets.
type lab struct {
	t        testing.TB
	machines map[string]*machine

	mu    sync.Mutex
	gone  map[string]bool // removed for good
	ended map[string]bool // runs, by key
	// deleted are the machines that know that the files of run a were deleted.
	deleted map[string]bool
}

// named is a connection that knows who is at its other end, as those of the mesh do.
type named struct {
	net.Conn
	who string
}

// doors is a listener that others reach through a lab.
type doors struct {
	conns chan net.Conn
	once  sync.Once
	shut  chan struct{}
}

func (d *doors) Accept() (net.Conn, error) {
	select {
	case c := <-d.conns:
		return c, nil
	case <-d.shut:
		return nil, net.ErrClosed
	}
}

func (d *doors) Close() error   { d.once.Do(func() { close(d.shut) }); return nil }
func (d *doors) Addr() net.Addr { return nil }

// machine is the data directory of one node, with one run in it.
type machine struct {
	*Archive
	lab   *lab
	id    string
	dir   string
	run   runs.Ref
	more  []runs.Ref // which run here too
	doors *doors

	end     context.CancelFunc // nil while it is off
	running sync.WaitGroup
	change  func(*Options)
	passes  passes.Control
}

func newLab(t testing.TB, n int, change func(*Options)) *lab {
	l := &lab{t: t, machines: map[string]*machine{}, gone: map[string]bool{}, ended: map[string]bool{}, deleted: map[string]bool{}}
	for i := range n {
		id := string(rune('a' + i))
		m := &machine{lab: l, id: id, dir: t.TempDir(), run: runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: uint64(7 + i)}, Experiment: uint64(3 + i), Attempt: 1, Node: id}, change: change}
		l.machines[id] = m
	}
	for _, m := range l.machines {
		m.start()
		t.Cleanup(m.stop)
	}
	return l
}

func (m *machine) options() Options {
	o := Options{
		Dir: filepath.Join(m.dir, "archive"), RunsDir: filepath.Join(m.dir, "runs"), Self: m.id, Classifier: saves.Classifier{}, Logger: slog.New(slog.DiscardHandler),
		Records: func(token string) string { return filepath.Join(m.dir, "attempts", token) },
		Passes:  &m.passes,
	}
	if m.lab != nil {
		o.Cluster, o.Patience, o.Who = view{m}, 3*time.Second, func(c net.Conn) string { return c.(*named).who }
		o.Logger = slog.New(slog.NewTextHandler(m.lab.t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("machine", m.id)
	}
	if m.change != nil {
		m.change(&o)
	}
	return o
}

func (m *machine) start() {
	t := m.lab.t
	a, err := New(m.options())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	doors := &doors{conns: make(chan net.Conn), shut: make(chan struct{})}
	m.lab.mu.Lock()
	m.Archive, m.doors, m.end = a, doors, cancel
	m.lab.mu.Unlock()
	m.running.Go(func() {
		if err := a.Run(ctx, doors); err != nil {
			t.Errorf("archive of %s: %v", m.id, err)
		}
	})
}

func (m *machine) stop() {
	m.lab.mu.Lock()
	end := m.end
	m.end = nil
	m.lab.mu.Unlock()
	if end == nil {
		return
	}
	end()
	m.running.Wait()
	if err := m.Close(); err != nil {
		m.lab.t.Errorf("close the archive of %s: %v", m.id, err)
	}
}

// awaitPass triggers a pass of a background loop, and waits for its end.
func (m *machine) awaitPass(loop passes.Loop) {
	m.lab.t.Helper()
	ctx, cancel := context.WithTimeout(m.lab.t.Context(), patience)
	defer cancel()
	if err := m.passes.Await(ctx, loop); err != nil {
		m.lab.t.Fatalf("wait for a pass of %q on %s: %v", loop, m.id, err)
	}
}

// hold limits a background loop to the passes that awaitPass asks for, until release is called.
func (m *machine) hold(loop passes.Loop) (release func()) {
	m.lab.t.Helper()
	ctx, cancel := context.WithTimeout(m.lab.t.Context(), patience)
	defer cancel()
	if err := m.passes.Hold(ctx, loop); err != nil {
		m.lab.t.Fatalf("hold %q on %s: %v", loop, m.id, err)
	}
	return func() { m.passes.Release(loop) }
}

// view is the cluster as a machine sees it.
type view struct{ m *machine }

func (v view) Peers() []Peer {
	l := v.m.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	var peers []Peer
	for id, m := range l.machines {
		if id != v.m.id && !l.gone[id] {
			peers = append(peers, Peer{ID: id, Away: m.end == nil})
		}
	}
	return peers
}

func (v view) Dial(ctx context.Context, node string) (net.Conn, error) {
	l := v.m.lab
	l.mu.Lock()
	m := l.machines[node]
	if m == nil || m.end == nil || l.gone[node] {
		l.mu.Unlock()
		return nil, errors.New("connection refused")
	}
	doors := m.doors
	l.mu.Unlock()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		return nil, err
	}
	s, err := ln.Accept()
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	select {
	case doors.conns <- &named{s, v.m.id}:
		return c, nil
	case <-doors.shut:
	case <-ctx.Done():
	}
	return nil, errors.Join(errors.New("connection refused"), c.Close(), s.Close())
}

func (v view) Running() []runs.Ref {
	v.m.lab.mu.Lock()
	more := slices.Clone(v.m.more)
	v.m.lab.mu.Unlock()
	if _, err := os.Stat(v.m.path("")); err != nil || v.Over(v.m.run) {
		return nil
	}
	return append(more, v.m.run)
}

func (v view) Made(uint64) ([]runs.Ref, uint64) {
	if v.Over(v.m.run) && !v.Deleted(v.m.run) {
		return []runs.Ref{v.m.run}, 0
	}
	return nil, 0
}

func (v view) Over(run runs.Ref) bool {
	v.m.lab.mu.Lock()
	defer v.m.lab.mu.Unlock()
	return v.m.lab.ended[snapshot.Key(run)]
}

func (v view) Deleted(run runs.Ref) bool {
	v.m.lab.mu.Lock()
	defer v.m.lab.mu.Unlock()
	return v.m.lab.deleted[v.m.id] && run.Node == "a"
}

// Changed says so ten times a second: in this lab a run begins when somebody writes a file of it.
func (v view) Changed() <-chan struct{} {
	c := make(chan struct{})
	time.AfterFunc(100*time.Millisecond, func() { close(c) })
	return c
}

func (l *lab) finish(run runs.Ref) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ended[snapshot.Key(run)] = true
}

func (l *lab) remove(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone[id] = true
}

// patience is how long a loaded machine may need for anything.
const patience = time.Minute

// until waits for a condition.
func until(t testing.TB, what string, holds func() error) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for {
		err := holds()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s: %v", what, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// copied says whether a machine's own copy of a file of a run is this text.
func (m *machine) copied(run runs.Ref, path, text string) error {
	f, err := m.reader.OpenAt(context.Background(), m.id, run, path)
	if err != nil {
		return err
	}
	defer f.Close()
	data := make([]byte, f.Size)
	if _, err := f.ReadAt(data, 0); err != nil && len(data) > 0 {
		return err
	}
	if string(data) != text {
		return fmt.Errorf("%s has %d bytes, want %d", path, len(data), len(text))
	}
	return nil
}

func dirOf(run runs.Ref) string { return fmt.Sprintf("%d/%d", run.Experiment, run.Attempt) }

func (m *machine) treePath(d Digest) string {
	return filepath.Join(m.dir, "archive", "trees", d.String())
}

func (m *machine) catalogDir(run runs.Ref) string {
	return filepath.Join(m.dir, "archive", "runs", snapshot.Key(run))
}

// best returns a machine's best snapshot with a label, or an empty one.
func (m *machine) best(run runs.Ref, label snapshot.Label) *snapshot.Snapshot {
	h, err := m.catalog.Load(catalog.Only(run))
	must(m.lab.t, err)
	return snapshot.Best(h.Snapshots, run, label)
}

// hasFinal reports whether a machine has stored the final snapshot of a run and all its content.
func (m *machine) hasFinal(run runs.Ref) bool {
	s := m.best(run, snapshot.Final)
	return s.Ended && !slices.ContainsFunc(s.Entries, func(e store.Entry) bool { return e.Dropped })
}

func (l *lab) keepers(run runs.Ref) []*machine {
	var list []*machine
	for _, id := range l.machines[run.Node].topo.PreferredPeers(run.Experiment, l.machines[run.Node].topo.Copies()) {
		list = append(list, l.machines[id])
	}
	return list
}

// noise gives bytes that nothing can compress.
func noise(seed byte, n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(p) // never fails
	return p
}
