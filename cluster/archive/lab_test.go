package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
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
	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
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

// hold lets a background loop make only the passes that awaitPass asks for, until release is called.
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

func TestRunIsReadableWithoutItsMachine(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3, nil)
	m := l.machines["a"]
	weights := string(noise(1, 5<<20))
	want := map[string]string{"config.yaml": "lr: 1\n", runs.Output: "epoch 1\n", "metrics.csv": "step,loss\n1,2\n", "ckpt/1.pt": weights, "empty": "",
		`odd\name`: "1", "-rf": "2", "ü;$(x)\n.bin": "3"}
	for name, text := range want {
		m.write(t, name, text)
	}
	keeper := l.keepers(m.run)[0]
	for name, text := range want {
		until(t, name+" on "+keeper.id, func() error { return keeper.copied(m.run, name, text) })
	}
	f, err := os.OpenFile(m.path(runs.Output), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		want[runs.Output] += fmt.Sprintln("line", i)
		if _, err := fmt.Fprintln(f, "line", i); err != nil {
			t.Fatal(err)
		}
	}
	f.Close()
	until(t, "the tail", func() error { return keeper.copied(m.run, runs.Output, want[runs.Output]) })

	m.stop()
	if err := os.RemoveAll(m.dir); err != nil {
		t.Fatal(err)
	}
	for id, other := range l.machines {
		if id == "a" {
			continue
		}
		list, err := other.List(t.Context(), m.run, "", 100)
		if err != nil || len(list.Files) != len(want) {
			t.Fatalf("%s lists %+v: %v", id, list, err)
		}
		for name, text := range want {
			if got := other.read(t, m.run, name); got != text {
				t.Errorf("%s reads %s as %d bytes, want %d", id, name, len(got), len(text))
			}
		}
	}
	// The run is closed, its machine removed: what is left is copied until there are two again.
	l.finish(m.run)
	l.remove("a")
	for _, id := range []string{"b", "c"} {
		for name, text := range want {
			until(t, name+" on "+id, func() error { return l.machines[id].copied(m.run, name, text) })
		}
	}
}

// TestOutputIsWholeAfterARestart: a run goes on printing while its machine's daemon is away, so the copies lack its last lines.
func TestOutputIsWholeAfterARestart(t *testing.T) {
	l := newLab(t, 2, nil)
	m, other := l.machines["a"], l.machines["b"]
	m.write(t, "config.yaml", "lr: 1\n")
	m.write(t, runs.Output, "epoch 1\n")
	until(t, "the copy", func() error { return other.copied(m.run, runs.Output, "epoch 1\n") })
	m.stop()
	m.write(t, runs.Output, "epoch 1\nepoch 2\n")
	l.finish(m.run)
	// Whoever has just asked the machine in vain gets the copy, and hears that it may lack something.
	if _, err := other.topo.Pool.Ask(t.Context(), "a", peer.Request{Ask: peer.AskTailed}); err == nil || !other.topo.Pool.IsDown("a") {
		t.Fatalf("the machine does not count as down: %v", err)
	}
	if c, err := other.Follow(t.Context(), m.run, runs.Output, runs.Part{}); err != nil || string(c.Data) != "epoch 1\n" || !c.Ended || !c.Incomplete {
		t.Errorf("while the machine is away: %q, %+v, %v", c.Data, c, err)
	}
	m.start()
	if c, err := other.Follow(t.Context(), m.run, runs.Output, runs.Part{}); err != nil || string(c.Data) != "epoch 1\nepoch 2\n" || !c.Ended || c.Incomplete {
		t.Errorf("when it has just come back: %q, %+v, %v", c.Data, c, err)
	}
}

func TestEndedRunIsWholeElsewhere(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	m.write(t, "metrics.jsonl", `{"step":1}`)
	l.finish(m.run)
	until(t, "the record of the end", func() error {
		if !keeper.hasFinal(m.run) {
			return errors.New("not ended there")
		}
		return nil
	})
	for id, other := range l.machines {
		if n, err := other.Copies(t.Context(), m.run); err != nil || n != 2 {
			t.Errorf("%s counts %d copies: %v", id, n, err)
		}
	}
	f, err := keeper.reader.OpenAt(t.Context(), keeper.id, m.run, "metrics.jsonl")
	if err != nil || !f.Final {
		t.Errorf("final: %+v, %v", f, err)
	}
	if _, err := os.Stat(filepath.Join(keeper.catalogDir(m.run), "tails")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("tails are left: %v", err)
	}
	until(t, "the run to be let go", func() error {
		if logs := m.service.Archiver.Growing(m.run); slices.Contains(logs, "metrics.jsonl") {
			return fmt.Errorf("%q are still followed", logs)
		}
		return nil
	})
}

// Machines that join add the missing copy. Existing copies stay where they are.
func TestJoinedMachinesTakeTheirPart(t *testing.T) {
	t.Parallel()
	late := []string{"c", "d", "e"}
	l := newLab(t, 5, func(o *Options) { // before any machine starts, or it may find one of them down
		for _, id := range late {
			o.Cluster.(view).m.lab.remove(id)
		}
	})
	m := l.machines["a"]
	weights := string(noise(6, 1<<20))
	m.write(t, "model.bin", weights)
	l.finish(m.run)
	until(t, "the only copy there can be", func() error { return l.machines["b"].copied(m.run, "model.bin", weights) })
	until(t, "the record of the end", func() error {
		if !l.machines["b"].hasFinal(m.run) {
			return errors.New("not ended there")
		}
		return nil
	})
	// The restart empties the queue, whose tasks ask only the preferred machines and so overlook b.
	m.stop()
	m.start()
	l.mu.Lock()
	clear(l.gone)
	l.mu.Unlock()
	for _, other := range l.machines { // or the absence of a copy would prove nothing
		other.awaitPass(passes.ArchiveRepair)
	}
	to := []string{"b", peer.Prefer(m.run.Experiment, late)[0]}
	for id, other := range l.machines {
		if id == "a" {
			continue
		}
		until(t, id+" to have what it should", func() error {
			err := other.copied(m.run, "model.bin", weights)
			if !slices.Contains(to, id) {
				if err == nil {
					return errors.New("it has a copy that others keep")
				}
				return nil
			}
			return err
		})
	}
}

func TestTreeIsReadElsewhere(t *testing.T) {
	l := newLab(t, 3, nil)
	want := map[string]string{"train.py": "print(1)\n", "big.bin": string(noise(2, 3<<20)), "link": "-> train.py"}
	d, err := l.machines["a"].Save(t.Context(), files(want))
	if err != nil {
		t.Fatal(err)
	}
	into := filepath.Join(t.TempDir(), "code")
	if err := l.machines["b"].Unpack(t.Context(), d, into); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(into, "big.bin")); err != nil || string(got) != want["big.bin"] {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	until(t, "two copies", func() error {
		_, err := os.Stat(l.machines["c"].treePath(d))
		if slices.Contains(peer.Rank(d.String(), []string{"a", "b", "c"})[:2], "c") {
			return err
		}
		return nil
	})
}

// noise gives bytes that nothing can compress.
func noise(seed byte, n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(p) // never fails
	return p
}

// What was spread is on another machine before Spread returns: its maker may die at once.
func TestSpreadTreeOutlivesItsMaker(t *testing.T) {
	l := newLab(t, 3, nil)
	want := map[string]string{"train.py": "print(1)\n", "big.bin": string(noise(3, 3<<20))}
	d, err := l.machines["a"].Save(t.Context(), files(want))
	if err == nil {
		err = l.machines["a"].Spread(t.Context(), d)
	}
	if err != nil {
		t.Fatal(err)
	}
	l.machines["a"].stop()
	for _, id := range []string{"b", "c"} {
		into := filepath.Join(t.TempDir(), "code")
		if err := l.machines[id].Unpack(t.Context(), d, into); err != nil {
			t.Fatalf("on %s: %v", id, err)
		}
		if got, err := os.ReadFile(filepath.Join(into, "big.bin")); err != nil || string(got) != want["big.bin"] {
			t.Errorf("on %s: %d bytes, %v", id, len(got), err)
		}
	}
}
