//go:build full

package archive

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/cluster/runs/saves"
	"github.com/deveronica/cvlab/fsm"
)

// everybody belongs to the cluster of a benchmark.
type everybody struct{}

func (everybody) Cluster() (string, uint64) { return "bench", 1 }
func (everybody) IsMember(string) bool      { return true }

// BenchmarkCopy sends a file that cannot be compressed from one machine to another over a real mesh, until it is durable there. A checkpoint is
// published before.
func BenchmarkCopy(b *testing.B) {
	b.Run("result", func(b *testing.B) { benchmarkCopy(b, false) })
	b.Run("checkpoint", func(b *testing.B) { benchmarkCopy(b, true) })
}

func benchmarkCopy(b *testing.B, published bool) {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	defer running.Wait()
	defer cancel()
	end := func(dir string, c func(*mesh.Mesh) Cluster) (*machine, *mesh.Mesh) {
		id, _, err := mesh.LoadOrCreateIdentity(filepath.Join(dir, "key"))
		if err != nil {
			b.Fatal(err)
		}
		m, err := mesh.Listen(mesh.Options{Addr: "127.0.0.1:0", Identity: id, Logger: slog.New(slog.DiscardHandler), Membership: everybody{}})
		if err != nil {
			b.Fatal(err)
		}
		a, err := New(Options{
			Dir: filepath.Join(dir, "archive"), RunsDir: filepath.Join(dir, "runs"), Self: id.ID(), Logger: slog.New(slog.DiscardHandler),
			Records: func(token string) string { return filepath.Join(dir, "attempts", token) }, Who: mesh.PeerID, Cluster: c(m),
			Classifier: saves.Classifier{},
		})
		if err != nil {
			b.Fatal(err)
		}
		l := m.Accept(Protocol)
		running.Go(func() { _ = m.Run(ctx) })
		running.Go(func() { _ = a.server.Run(ctx, l) })
		return &machine{Archive: a, id: id.ID(), dir: dir}, m
	}
	var far *mesh.Mesh
	dir := b.TempDir()
	there, far := end(b.TempDir(), func(*mesh.Mesh) Cluster { return dialler{} })
	here, _ := end(dir, func(m *mesh.Mesh) Cluster {
		return dialler{func(ctx context.Context, node string) (net.Conn, error) {
			return m.Dial(ctx, node, far.Addr().String(), Protocol)
		}}
	})
	const size = 256 << 20
	b.SetBytes(size)
	n, spent, publishing := 0, time.Duration(0), time.Duration(0)
	for b.Loop() {
		b.StopTimer()
		n++
		run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: uint64(n)}, Experiment: uint64(n), Attempt: 1, Node: here.id}
		path := filepath.Join(dir, "runs", dirOf(run), "model.bin")
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			b.Fatal(err)
		}
		if err := os.WriteFile(path, noise(byte(n), size), 0o644); err != nil {
			b.Fatal(err)
		}
		before := processorTime()
		b.StartTimer()
		if published {
			if err := publishFile(b, here, run, "model.bin"); err != nil {
				b.Fatal(err)
			}
			publishing += processorTime() - before
		}
		final, err := here.service.Archiver.Finalize(ctx, run)
		must(b, err)
		if err := here.send(ctx, final, there.id); err != nil || !there.catalog.Summary(run).Ended {
			b.Fatal(err)
		}
		b.StopTimer()
		spent += processorTime() - before
		os.Remove(path)
		b.StartTimer()
	}
	// Of both ends together; unlike the rate it says something on a busy machine too.
	b.ReportMetric(spent.Seconds()/float64(n)*(1<<30)/size, "cpu-s/GiB")
	b.ReportMetric(publishing.Seconds()/float64(n)*(1<<30)/size, "publishing-cpu-s/GiB")
}

func publishFile(b *testing.B, a *machine, run runs.Ref, path string) error {
	p := Publisher{Records: a.options().Records(run.Token.String()), Sum: a.SumContent, Turn: func(context.Context) (func(), error) { return func() {}, nil }}
	if err := os.MkdirAll(p.Records, 0o755); err != nil {
		return err
	}
	d, err := OpenRunDir(a.options().RunsDir, run)
	if err != nil {
		return err
	}
	defer d.Close()
	m := Manifest{Experiment: run.Experiment, Attempt: run.Attempt, Path: path}
	if m.Files, err = p.Read(b.Context(), d, path); err != nil {
		return err
	}
	data, _, err := m.Encode()
	if err != nil {
		return err
	}
	return p.Keep(1, data)
}

// processorTime gives what this process has used so far.
func processorTime() time.Duration {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r) // never fails
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// dialler is a cluster that can only dial.
type dialler struct {
	dial func(ctx context.Context, node string) (net.Conn, error)
}

func (d dialler) Dial(ctx context.Context, node string) (net.Conn, error) { return d.dial(ctx, node) }
func (dialler) Peers() []Peer                                             { return nil }
func (dialler) Running() []runs.Ref                                       { return nil }
func (dialler) Made(uint64) ([]runs.Ref, uint64)                          { return nil, 0 }
func (dialler) Over(runs.Ref) bool                                        { return true }
func (dialler) Deleted(runs.Ref) bool                                     { return false }
func (dialler) Changed() <-chan struct{}                                  { return nil }
