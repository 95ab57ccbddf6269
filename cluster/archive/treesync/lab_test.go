//go:build full

package treesync

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/testlib/leaks"
)

func TestMain(m *testing.M) { os.Exit(leaks.Verify(m.Run())) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// lab is a set of machines on a real mesh.
type lab struct {
	testing.TB
	addresses sync.Map // by node ID
}

func (*lab) Cluster() (string, uint64) { return "lab", 1 }
func (*lab) IsMember(string) bool      { return true }

type machine struct {
	*Syncer
	lab     *lab
	id, dir string
	cache   *trees.Cache
	stop    func()
	// tamper, if set, sees each write to an accepted connection, with the total written before it.
	tamper  func(ctx context.Context, written int64, p []byte) ([]byte, error)
	written atomic.Int64
}

// machine starts a machine. Its long default timeout keeps a slow test from changing the counts.
func (l *lab) machine(configure ...func(*machine, *Options)) *machine {
	m := &machine{lab: l, dir: l.TempDir()}
	m.start(configure...)
	return m
}

func (m *machine) start(configure ...func(*machine, *Options)) {
	l := m.lab
	logger := slog.New(slog.DiscardHandler)
	o := Options{Who: mesh.PeerID, Timeout: time.Hour}
	for _, f := range configure {
		f(m, &o)
	}
	identity, _, err := mesh.LoadOrCreateIdentity(filepath.Join(l.TempDir(), "key"))
	check(l, err)
	port, err := mesh.Listen(mesh.Options{Addr: "127.0.0.1:0", Identity: identity, Logger: logger, Membership: l})
	check(l, err)
	m.id = identity.ID()
	l.addresses.Store(m.id, port.Addr().String())
	m.cache, err = trees.Open(trees.Config{DataDir: m.dir, Logger: logger})
	check(l, err)
	o.Cache = m.cache
	o.Dial = func(ctx context.Context, node string) (net.Conn, error) {
		addr, ok := l.addresses.Load(node)
		if !ok {
			return nil, net.ErrClosed
		}
		return port.Dial(ctx, node, addr.(string), Protocol)
	}
	m.Syncer = New(o)

	ctx, cancel := context.WithCancel(context.Background())
	listener := port.Accept(Protocol)
	if m.tamper != nil {
		listener = tamperedListener{listener, ctx, m}
	}
	var running sync.WaitGroup
	running.Go(func() { _ = port.Run(ctx) })
	running.Go(func() {
		if err := m.Run(ctx, listener); err != nil {
			l.Error(err)
		}
	})
	m.stop = func() {
		l.addresses.Delete(identity.ID())
		cancel()
		running.Wait()
	}
	l.Cleanup(m.stop)
	l.Cleanup(func() { // a copy's directories may be read-only
		_ = filepath.WalkDir(m.dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				_ = os.Chmod(path, 0o700)
			}
			return nil
		})
	})
}

func timeout(d time.Duration) func(*machine, *Options) {
	return func(_ *machine, o *Options) { o.Timeout = d }
}

// after calls fault instead of each write once the machine has sent n bytes.
func after(n int64, fault func(ctx context.Context, p []byte) ([]byte, error)) func(*machine, *Options) {
	return func(m *machine, _ *Options) {
		m.tamper = func(ctx context.Context, written int64, p []byte) ([]byte, error) {
			if written < n {
				return p, nil
			}
			return fault(ctx, p)
		}
	}
}

type tamperedListener struct {
	net.Listener
	ctx context.Context
	m   *machine
}

func (l tamperedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return tamperedConn{conn, l}, err
}

type tamperedConn struct {
	net.Conn
	from tamperedListener
}

func (c tamperedConn) NetConn() net.Conn { return c.Conn }

func (c tamperedConn) Write(p []byte) (int, error) {
	m := c.from.m
	p, err := m.tamper(c.from.ctx, m.written.Add(int64(len(p)))-int64(len(p)), p)
	if err != nil {
		c.Close()
		return 0, err
	}
	return c.Conn.Write(p)
}

func noise(seed, n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16), byte(seed >> 24)}).Read(p)
	return p
}

func smallName(i int) string { return fmt.Sprintf("train/%03d/%07d.jpg", i/500, i) }

func (l *lab) write(dir, name string, content []byte) {
	path := filepath.Join(dir, name)
	check(l, os.MkdirAll(filepath.Dir(path), 0o755))
	check(l, os.WriteFile(path, content, 0o644))
}

// dataset writes incompressible files: small ones of one size, and a large one of some pieces.
func (l *lab) dataset(small, size, largePieces int) string {
	dir := l.TempDir()
	for i := range small {
		l.write(dir, smallName(i), noise(i, size))
	}
	if largePieces > 0 {
		l.write(dir, "large.bin", noise(-1, largePieces*trees.PieceSize))
	}
	return dir
}

func (m *machine) scan(dir string) trees.Summary {
	r, err := m.cache.Scan(m.lab.Context(), dir, trees.Header{Owner: "ana", Kind: trees.Dataset, Lineage: "pets"}, nil)
	check(m.lab, err)
	return r.Summary
}

// from returns a request that lists some machines as complete holders.
func from(tree trees.Summary, holders ...*machine) Request {
	var peers []Peer
	for _, m := range holders {
		peers = append(peers, Peer{ID: m.id, Complete: true})
	}
	return Request{Tree: tree.ID, Peers: func() []Peer { return peers }}
}

func (m *machine) sent() int64 {
	sent, _ := m.Totals()
	return sent
}

func (m *machine) received() int64 {
	_, received := m.Totals()
	return received
}

// mustHold checks that the machine's copy has every file of dir.
func (m *machine) mustHold(tree trees.Summary, dir string) {
	m.lab.Helper()
	lease, err := m.cache.Use(tree.ID)
	check(m.lab, err)
	defer lease.Release()
	check(m.lab, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		want, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		got, err := os.ReadFile(filepath.Join(lease.Dir, name))
		if err == nil && !bytes.Equal(got, want) {
			err = fmt.Errorf("%s differs", name)
		}
		return err
	}))
}

func (m *machine) mustNotHold(tree trees.Summary) {
	m.lab.Helper()
	if lease, err := m.cache.Use(tree.ID); err == nil {
		lease.Release()
		m.lab.Error("an incomplete copy can be used")
	}
}
