//go:build full

package treesync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/trees"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

func TestFetchCopiesATree(t *testing.T) {
	l := &lab{TB: t}
	dir := l.dataset(700, 100, 1)
	l.write(dir, "empty", nil)
	l.write(dir, "라벨 목록.txt", bytes.Repeat([]byte("cat,dog,bird\n"), 500_000))
	check(t, os.Symlink("large.bin", filepath.Join(dir, "latest")))
	origin, m := l.machine(), l.machine()
	tree := origin.scan(dir)

	check(t, m.Fetch(t.Context(), from(tree, origin)))
	m.mustHold(tree, dir)
	p, active := m.Progress(tree.ID)
	if active || p.Done != tree.Bytes || p.Total != tree.Bytes || p.Received != m.received() {
		t.Errorf("progress is %+v (active: %v) for %d bytes", p, active, tree.Bytes)
	}
	if p.Received < trees.PieceSize || p.Received > trees.PieceSize+500_000 {
		t.Errorf("received %d bytes; want the large file and the compressed text", p.Received)
	}
	if theirs, _ := origin.Progress(tree.ID); theirs.Sent != p.Received {
		t.Errorf("sent %d bytes, but received %d", theirs.Sent, p.Received)
	}

	check(t, m.Fetch(t.Context(), from(tree, origin)))
	if m.received() != p.Received {
		t.Error("a complete tree was fetched again")
	}
}

func TestTreeWithoutContent(t *testing.T) {
	l := &lab{TB: t}
	dir := l.dataset(3, 0, 0)
	origin, m := l.machine(), l.machine()
	tree := origin.scan(dir)
	check(t, m.Fetch(t.Context(), from(tree, origin)))
	m.mustHold(tree, dir)
}

func TestFetchManifestAllowsAdoption(t *testing.T) {
	l := &lab{TB: t}
	origin, m := l.machine(), l.machine()
	tree := origin.scan(l.dataset(10, 10_000, 0))
	summary, err := m.FetchManifest(t.Context(), from(tree, origin))
	check(t, err)
	same, err := m.cache.Adopt(t.Context(), tree.ID, l.dataset(10, 10_000, 0), nil)
	if err != nil || !same || summary.Bytes != tree.Bytes || m.received() > 5000 {
		t.Errorf("adopted: %v, %v; summary %+v; received %d bytes", same, err, summary, m.received())
	}
}

// With files of 500 bytes, the whole manifest would be a tenth of the tree.
func TestNewVersionSendsOnlyItsChanges(t *testing.T) {
	needs.Slow(t)
	const files, size = 2000, 500
	l := &lab{TB: t}
	dir := l.dataset(files, size, 0)
	origin, m := l.machine(), l.machine()
	check(t, m.Fetch(t.Context(), from(origin.scan(dir), origin)))
	for n, i := range rand.New(rand.NewPCG(1, 2)).Perm(files)[:files/100] {
		switch n % 4 {
		case 0:
			check(t, os.Remove(filepath.Join(dir, smallName(i))))
		case 1:
			l.write(dir, smallName(i)+".new", noise(files+i, size))
		default:
			l.write(dir, smallName(i), noise(files+i, size))
		}
	}
	tree := origin.scan(dir)
	before := origin.sent() + m.sent()
	check(t, m.Fetch(t.Context(), from(tree, origin)))
	m.mustHold(tree, dir)
	sent := origin.sent() + m.sent() - before
	if t.Logf("sent %d of %d bytes", sent, tree.Bytes); sent*100 >= tree.Bytes*3 {
		t.Error("want under 3 %")
	}
}

func die(context.Context, []byte) ([]byte, error) { return nil, net.ErrClosed }

func stall(ctx context.Context, _ []byte) ([]byte, error) {
	<-ctx.Done()
	return nil, net.ErrClosed
}

// corrupt changes the content of data frames, but not their headers. It changes many bytes, because
// a compressed frame with one changed byte may still decode to the same content.
func corrupt(_ context.Context, p []byte) ([]byte, error) {
	if len(p) > 4096 {
		p = slices.Clone(p)
		copy(p[len(p)/2:], noise(-7, 64))
	}
	return p, nil
}

func TestFetchContinuesFromAnotherHolder(t *testing.T) {
	needs.Slow(t)
	for name, fault := range map[string]func(context.Context, []byte) ([]byte, error){"dies": die, "stalls": stall, "corrupts": corrupt} {
		t.Run(name, func(t *testing.T) {
			l := &lab{TB: t}
			dir := l.dataset(0, 0, 5)
			var failing atomic.Bool
			first := l.machine(after(5*trees.PieceSize/2, func(ctx context.Context, p []byte) ([]byte, error) {
				failing.Store(true)
				return fault(ctx, p)
			}))
			second, m := l.machine(), l.machine(timeout(10*time.Second))
			tree := first.scan(dir)
			second.scan(dir)

			var blamed []*SourceError
			check(t, m.Fetch(t.Context(), Request{
				Tree: tree.ID,
				Peers: func() []Peer {
					peers := []Peer{{first.id, true}}
					if failing.Load() {
						peers = append(peers, Peer{second.id, true})
					}
					return peers
				},
				SourceFailed: func(e *SourceError) { blamed = append(blamed, e) },
			}))
			m.mustHold(tree, dir)
			if name != "corrupts" {
				if len(blamed) > 0 {
					t.Errorf("a network fault was blamed on the data: %v", blamed)
				}
			} else if len(blamed) != 1 || blamed[0].Node != first.id || !errors.Is(blamed[0], trees.ErrInvalid) {
				t.Errorf("blamed %v, want the first holder once", blamed)
			}
			if second.sent() > 4*trees.PieceSize+frameSize {
				t.Errorf("the second holder sent %d bytes, although two of five pieces had arrived", second.sent())
			}
		})
	}
}

func TestFetchDrawsFromAllHolders(t *testing.T) {
	l := &lab{TB: t}
	dir := l.dataset(0, 0, 4)
	// Neither holder sends content until both have been asked for some.
	var asked sync.WaitGroup
	holder := func() *machine {
		asked.Add(1)
		done := sync.OnceFunc(asked.Done)
		l.Cleanup(done)
		return l.machine(after(frameSize, func(_ context.Context, p []byte) ([]byte, error) {
			done()
			asked.Wait()
			return p, nil
		}))
	}
	a := holder()
	b := holder()
	m := l.machine()
	tree := a.scan(dir)
	b.scan(dir)
	check(t, m.Fetch(t.Context(), from(tree, a, b)))
	m.mustHold(tree, dir)
	if min(a.sent(), b.sent()) < trees.PieceSize || m.received() > tree.Bytes+frameSize {
		t.Errorf("the holders sent %d and %d of %d bytes", a.sent(), b.sent(), tree.Bytes)
	}
}

func TestFetchResumesAfterARestart(t *testing.T) {
	l := &lab{TB: t}
	dir := l.dataset(0, 0, 4)
	origin, m := l.machine(after(2*trees.PieceSize+frameSize, stall)), l.machine()
	tree := origin.scan(dir)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	req := Request{Tree: tree.ID, Peers: func() []Peer {
		if p, active := m.Progress(tree.ID); active && p.Done == 2*trees.PieceSize && p.Rate > 0 {
			cancel()
		}
		return []Peer{{origin.id, true}}
	}}
	if err := m.Fetch(ctx, req); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want a cancellation", err)
	}
	m.mustNotHold(tree)

	m.stop()
	m.start()
	other := l.machine()
	other.scan(dir)
	check(t, m.Fetch(t.Context(), from(tree, other)))
	m.mustHold(tree, dir)
	if got := m.received(); got > 2*trees.PieceSize+frameSize {
		t.Errorf("received %d bytes for the two missing pieces", got)
	}
}

func TestChangedOriginalIsReportedOnBothSides(t *testing.T) {
	needs.Slow(t)
	for name, change := range map[string]func(path string) error{
		"rewritten": func(path string) error { return os.WriteFile(path, noise(-5, 100), 0o644) },
		"truncated": func(path string) error { return os.Truncate(path, 10) },
		"removed":   os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := &lab{TB: t}
			dir := l.dataset(10, 100, 0)
			own := make(chan *SourceError, 10)
			origin := l.machine(func(_ *machine, o *Options) { o.Failed = func(_ trees.ID, e *SourceError) { own <- e } })
			tree := origin.scan(dir)
			check(t, change(filepath.Join(dir, smallName(7))))

			m := l.machine(timeout(10 * time.Second))
			err := m.Fetch(t.Context(), from(tree, origin))
			theirs, ok := errors.AsType[*SourceError](err)
			if !ok || !errors.Is(err, ErrNoSource) || theirs.Node != origin.id {
				t.Fatalf("got %v, want ErrNoSource with the origin's fault", err)
			}
			for _, e := range []*SourceError{theirs, <-own} {
				if !errors.Is(e, trees.ErrChanged) || !strings.HasSuffix(e.Path, smallName(7)) || !strings.Contains(e.Error(), e.Path) {
					t.Errorf("got %#v, want a change of %s", e, smallName(7))
				}
			}
			m.mustNotHold(tree)
		})
	}
}

func TestCorruptManifestIsRejected(t *testing.T) {
	t.Parallel()
	l := &lab{TB: t}
	dir := l.dataset(300, 10, 0)
	bad, m := l.machine(after(0, corrupt)), l.machine(timeout(10*time.Second))
	tree := bad.scan(dir)
	if err := m.Fetch(t.Context(), from(tree, bad)); !errors.Is(err, ErrNoSource) || !errors.Is(err, trees.ErrInvalid) {
		t.Errorf("got %v, want ErrNoSource because of invalid data", err)
	}
	if _, known := m.cache.Info(tree.ID); known {
		t.Error("the manifest was stored")
	}
}

func TestFetchGivesUpWithoutASource(t *testing.T) {
	l := &lab{TB: t}
	gone := l.machine()
	empty := l.machine()
	m := l.machine(timeout(200 * time.Millisecond))
	tree := gone.scan(l.dataset(1, 10, 0))
	patient := l.machine()
	_, err := patient.FetchManifest(t.Context(), from(tree, gone))
	check(t, err)
	gone.stop()
	for name, req := range map[string]Request{
		"no peers": from(tree), "unreachable": from(tree, gone), "no tree": from(tree, empty), "only a manifest": from(tree, patient),
	} {
		if err := m.Fetch(t.Context(), req); !errors.Is(err, ErrNoSource) || errors.Is(err, trees.ErrNotFound) {
			t.Errorf("%s: got %v, want ErrNoSource", name, err)
		}
	}
}

func TestFullDiskIsNotBlamedOnTheSource(t *testing.T) {
	needs.Root(t)
	l := &lab{TB: t}
	dir := l.dataset(0, 0, 3)
	var filler string
	// The disk fills up after the receiver has checked its free space.
	fill := sync.OnceFunc(func() { _ = os.WriteFile(filler, make([]byte, 32<<20), 0o600) })
	m := l.machine(func(m *machine, _ *Options) {
		if err := unix.Mount("tmpfs", m.dir, "tmpfs", 0, "size=24m"); err != nil {
			needs.Missing(t, "mount a small disk: %v", err)
		}
		t.Cleanup(func() { check(t, unix.Unmount(m.dir, unix.MNT_DETACH)) })
		filler = filepath.Join(m.dir, "filler")
	})
	origin := l.machine(after(frameSize, func(_ context.Context, p []byte) ([]byte, error) {
		fill()
		return p, nil
	}))
	tree := origin.scan(dir)
	req := from(tree, origin)
	req.SourceFailed = func(e *SourceError) { t.Errorf("the source was blamed: %v", e) }
	if err := m.Fetch(t.Context(), req); !errors.Is(err, trees.ErrNoSpace) {
		t.Fatalf("got %v, want ErrNoSpace", err)
	}
	m.mustNotHold(tree)
	check(t, os.Remove(filler))
	check(t, m.Fetch(t.Context(), req))
	m.mustHold(tree, dir)
}

func TestSwarmTakesOneCopyFromTheOrigin(t *testing.T) {
	needs.Slow(t)
	l := &lab{TB: t}
	dir := l.dataset(0, 0, 10)
	origin := l.machine()
	tree := origin.scan(dir)
	peers := []Peer{{origin.id, true}}
	var receivers []*machine
	for range 5 {
		m := l.machine()
		// With an empty copy in place, a machine accepts its peers before its own fetch is
		// scheduled.
		_, err := m.FetchManifest(t.Context(), from(tree, origin))
		check(t, err)
		in, err := m.cache.Receive(t.Context(), tree.ID)
		check(t, err)
		check(t, in.Close())
		receivers, peers = append(receivers, m), append(peers, Peer{ID: m.id})
	}
	var g errgroup.Group
	for _, m := range receivers {
		others := slices.DeleteFunc(slices.Clone(peers), func(p Peer) bool { return p.ID == m.id })
		g.Go(func() error {
			return m.Fetch(t.Context(), Request{Tree: tree.ID, Peers: func() []Peer { return others }})
		})
	}
	check(t, g.Wait())
	for _, m := range receivers {
		m.mustHold(tree, dir)
		if m.received() > tree.Bytes+frameSize {
			t.Errorf("a machine received %d bytes for a tree of %d", m.received(), tree.Bytes)
		}
	}
	if copies := float64(origin.sent()) / float64(tree.Bytes); copies > 1.25 {
		t.Errorf("the origin sent %.2f copies", copies)
	}
}

// BenchmarkFetch copies incompressible files over a real mesh, until they are durable.
func BenchmarkFetch(b *testing.B) {
	for _, c := range []struct{ small, largePieces int }{{20_000, 0}, {0, 64}} {
		b.Run(fmt.Sprintf("small=%d/blocks=%d", c.small, c.largePieces), func(b *testing.B) {
			l := &lab{TB: b}
			origin, m := l.machine(), l.machine()
			tree := origin.scan(l.dataset(c.small, 4096, c.largePieces))
			b.SetBytes(tree.Bytes)
			b.ReportAllocs()
			for b.Loop() {
				check(b, m.Fetch(b.Context(), from(tree, origin)))
				b.StopTimer()
				check(b, m.cache.Remove(tree.ID))
				b.StartTimer()
			}
		})
	}
}
