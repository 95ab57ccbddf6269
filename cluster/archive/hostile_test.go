//go:build full

package archive

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/executor/testlib/needs"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// A receiver that dies again and again goes on where it was: nothing is sent twice but what was under way.
func TestReceiverIsKilledAgainAndAgain(t *testing.T) {
	needs.Machine(t)
	l := newLab(t, 2, func(o *Options) { o.Rate = 24 << 20 })
	m, keeper := l.machines["a"], l.machines["b"]
	weights := string(noise(3, 24<<20))
	m.write(t, "model.bin", weights)
	for range 4 {
		before, err := keeper.store.Size()
		if err != nil {
			t.Fatal(err)
		}
		until(t, "some more bytes", func() error {
			now, err := keeper.store.Size()
			if now < before+1<<20 && keeper.copied(m.run, "model.bin", weights) != nil {
				return errors.Join(fmt.Errorf("%d bytes", now), err)
			}
			return err
		})
		keeper.stop()
		keeper.start()
	}
	until(t, "the copy", func() error { return keeper.copied(m.run, "model.bin", weights) })
	if size, err := keeper.store.Size(); err != nil || size > 40<<20 {
		t.Errorf("24 MiB took %d bytes: %v", size, err)
	}
}

// A file that shrinks, grows and is replaced all the time never ends the copying, and the last state is what counts.
func TestFileChangesWhileItIsRead(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	for i := range 200 {
		m.write(t, "state.bin", string(noise(byte(i), (i*7919)%300_000)))
		m.write(t, "metrics.csv", strings.Repeat("1,2\n", (i*7919)%5000))
		if i%3 == 0 {
			if err := os.Remove(m.path("state.bin")); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(time.Millisecond)
	}
	m.write(t, "state.bin", "the end")
	m.write(t, "metrics.csv", "step,loss\n")
	l.finish(m.run)
	for name, text := range map[string]string{"state.bin": "the end", "metrics.csv": "step,loss\n"} {
		until(t, name, func() error { return keeper.copied(m.run, name, text) })
	}
}

func TestFlippedBitsInACopyAreHealed(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	weights := string(noise(4, 3<<20))
	m.write(t, "model.bin", weights)
	l.finish(m.run)
	until(t, "the copy", func() error { return keeper.copied(m.run, "model.bin", weights) })
	until(t, "the end", func() error {
		if !keeper.hasFinal(m.run) {
			return errors.New("not ended")
		}
		return nil
	})
	keeper.stop()
	packs, err := filepath.Glob(filepath.Join(keeper.dir, "archive", "packs", "*.pack"))
	if err != nil || len(packs) == 0 {
		t.Fatal(packs, err)
	}
	for _, p := range packs {
		data, err := os.ReadFile(p)
		if err != nil {
			t.Fatal(err)
		}
		data[len(data)/2] ^= 1
		if err := os.WriteFile(p, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	keeper.hold(passes.ArchiveScrub) // or the copy may be healed before it is read
	keeper.start()
	if err := keeper.copied(m.run, "model.bin", weights); !errors.Is(err, store.ErrDamaged) {
		t.Errorf("a damaged copy was read: %v", err)
	}
	if got := keeper.read(t, m.run, "model.bin"); got != weights {
		t.Error("the run's own machine was not asked")
	}
	keeper.awaitPass(passes.ArchiveScrub)
	until(t, "the copy again", func() error { return keeper.copied(m.run, "model.bin", weights) })
}

func TestDamagedRecordComesAgain(t *testing.T) {
	t.Parallel()
	l := newLab(t, 2, nil)
	m, keeper := l.machines["a"], l.machines["b"]
	m.write(t, "config.yaml", "lr: 1\n")
	l.finish(m.run)
	until(t, "the final copy", func() error {
		if !keeper.hasFinal(m.run) {
			return errors.New("not ended")
		}
		return nil
	})
	keeper.stop()
	name := filepath.Join(keeper.catalogDir(m.run), "record")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	data[len(data)/2] ^= 1
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	keeper.start()
	keeper.best(m.run, snapshot.Final)
	if _, err := os.Stat(name + ".damaged"); err != nil {
		t.Errorf("a damaged record was read: %v", err)
	}
	until(t, "the copy again", func() error { return keeper.copied(m.run, "config.yaml", "lr: 1\n") })
}

// An archive that is full gives up checkpoints that a newer one has replaced, and only while another machine has them.
func TestFullArchiveGivesUpOldCheckpoints(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, func(o *Options) {
		if o.Self == "b" {
			o.Size = 9 << 20
		}
	})
	m, keeper := l.machines["a"], l.machines["b"]
	old := time.Now().Add(-time.Hour)
	for i := range 6 {
		name := fmt.Sprintf("ckpt/%d.pt", i)
		m.write(t, name, string(noise(byte(10+i), 2<<20)))
		if err := os.Chtimes(m.path(name), old, old.Add(time.Duration(i)*time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	m.write(t, "metrics.csv", "step,loss\n1,2\n")
	l.finish(m.run)
	newest := string(noise(15, 2<<20))
	until(t, "the newest checkpoint, and room", func() error {
		size, err := keeper.store.Size()
		if size > 9<<20 {
			err = errors.Join(err, fmt.Errorf("%d bytes are used", size))
		}
		if oldest := keeper.copied(m.run, "ckpt/0.pt", ""); !errors.Is(oldest, peer.ErrAbsent) {
			err = errors.Join(err, fmt.Errorf("the oldest checkpoint is still there: %w", oldest))
		}
		return errors.Join(err, keeper.copied(m.run, "ckpt/5.pt", newest), keeper.copied(m.run, "metrics.csv", "step,loss\n1,2\n"))
	})
	if got := keeper.read(t, m.run, "ckpt/0.pt"); got != string(noise(10, 2<<20)) {
		t.Error("what was given up is not read from the run's own machine")
	}
	m.stop()
	evictAll(keeper)
	if err := keeper.copied(m.run, "ckpt/5.pt", newest); err != nil {
		t.Errorf("the only copy was given up: %v", err)
	}
}
