//go:build full

package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/plan"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func postponeSaves(o *Options) {
	o.SmallSave = plan.LargeFile
	o.CopyWithin = func(runs.Ref) time.Duration { return time.Hour }
}

func TestRunningJobHasOneCopy(t *testing.T) {
	t.Parallel()
	l := newLab(t, 4, postponeSaves)
	a := l.machines["a"]
	first, second := l.keepers(a.run)[0], l.keepers(a.run)[1]
	saves := []string{string(noise(1, 1<<20)), string(noise(2, 1<<20))}
	awaitProtection := func(holds func(runs.Protection) bool) (p runs.Protection) {
		until(t, "the protection", func() (err error) {
			if p, err = second.Protected(t.Context(), a.run); err == nil && !holds(p) {
				err = fmt.Errorf("got %+v", p)
			}
			return err
		})
		return p
	}
	a.write(t, runs.Output, "epoch 1\n")
	a.write(t, "last.pt", saves[0])
	copied := awaitProtection(func(p runs.Protection) bool { return !p.Saved.IsZero() })
	a.write(t, "last.pt", saves[1])
	awaitProtection(func(p runs.Protection) bool { return p.Saved.Equal(copied.Saved) && p.Newest.After(p.Saved) })
	must(t, first.copied(a.run, "last.pt", saves[0]))
	if second.best(a.run, snapshot.Quiet).Rev > 0 || second.catalog.HasTails(a.run) {
		t.Error("a second machine has a copy")
	}

	l.finish(a.run)
	for _, keeper := range []*machine{first, second} {
		until(t, "the final copy on "+keeper.id, func() error { return keeper.copied(a.run, "last.pt", saves[1]) })
	}
}

// countingCluster records the largest write to any connection that a machine has opened.
type countingCluster struct {
	Cluster
	largest *atomic.Int64
}

type countingConn struct {
	net.Conn
	largest *atomic.Int64
}

func (c countingCluster) Dial(ctx context.Context, node string) (net.Conn, error) {
	conn, err := c.Cluster.Dial(ctx, node)
	return countingConn{conn, c.largest}, err
}

func (c countingConn) Write(p []byte) (int, error) {
	if n := int64(len(p)); n > c.largest.Load() {
		c.largest.Store(n)
	}
	return c.Conn.Write(p)
}

func TestNewFileIsSentWithoutTheListing(t *testing.T) {
	t.Parallel()
	const files = 500
	var largest atomic.Int64
	l := newLab(t, 4, func(o *Options) {
		if o.Self == "a" {
			o.Cluster = countingCluster{o.Cluster, &largest}
		}
	})
	a := l.machines["a"]
	add := func(name string) {
		a.write(t, name, name)
		until(t, name, func() error { return l.keepers(a.run)[0].copied(a.run, name, name) })
	}
	for i := range files {
		a.write(t, fmt.Sprintf("images/%d.png", i), fmt.Sprint(i))
	}
	add("first.pt")
	want := files + 1
	// A repair round that overlaps a transfer lists everything, and they are frequent in this lab.
	until(t, "a copy without a large message", func() error {
		largest.Store(0)
		want++
		add(fmt.Sprint(want, ".pt"))
		if n := largest.Load(); n > 8*files {
			return fmt.Errorf("sent one of %d bytes", n)
		}
		return nil
	})
	if got := len(l.keepers(a.run)[0].best(a.run, snapshot.Quiet).Entries); got != want {
		t.Errorf("the copy has %d files, want %d", got, want)
	}
}

// No copy shows what a save that waits should contain, so its own file must be durable.
func TestPowerLossWhileASaveWaits(t *testing.T) {
	disk := powerloss.New(t)
	m := &machine{id: "a", dir: disk.Dir, run: runs.Ref{Experiment: 3, Attempt: 1, Node: "a"}}
	m.run.Token.RecoveryEpoch = 1
	m.run.Token.Index = 7
	m.change = func(o *Options) {
		postponeSaves(o)
		o.Job = func(string) Job { return Job{State: JobRunning} }
	}
	m.Archive = openArchive(t, m.options())
	must(t, os.MkdirAll(m.path("."), 0o700))
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	m.service.Archiver.Watch(ctx, m.run, &watching)
	save := func(data []byte) {
		must(t, os.WriteFile(m.path("last.pt"), data, 0o644))
		info, err := os.Stat(m.path("last.pt"))
		must(t, err)
		until(t, "the save", func() error {
			if saved, err := m.service.Archiver.Saved(m.run); err != nil || !saved.Equal(info.ModTime()) {
				return errors.Join(errors.New("it has not been seen"), err)
			}
			return nil
		})
	}
	save(noise(1, 2*plan.LargeFile))
	disk.Settle()
	want := noise(2, 2*plan.LargeFile)
	save(want)
	seen := disk.Now()
	cancel()
	watching.Wait()
	disk.EachCrash(func(c powerloss.Crash) error {
		after := machine{dir: c.Dir, run: m.run}
		if got, err := os.ReadFile(after.path("last.pt")); c.After(seen) && !bytes.Equal(got, want) {
			return fmt.Errorf("the save has %d bytes: %v", len(got), err)
		}
		return nil
	})
}
