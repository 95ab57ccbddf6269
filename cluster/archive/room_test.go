//go:build full

package archive

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/catalog"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

// evictAll restarts machines without any room, and waits for a pass of their eviction.
func evictAll(machines ...*machine) {
	for _, m := range machines {
		m.stop()
	}
	for _, m := range machines {
		release := m.hold(passes.ArchiveRepair) // its locks would make the eviction give up early
		defer release()
		change, tight := m.change, m.options()
		tight.Size = 1
		m.change = func(o *Options) { *o = tight }
		m.start()
		m.change = change
	}
	for _, m := range machines {
		m.awaitPass(passes.ArchiveSpace)
	}
}

// When there is no room and no checkpoint is left to give up, small files and logs of old runs go too, as long as others have them.
func TestFullArchiveGivesUpOldRuns(t *testing.T) {
	t.Parallel()
	var size atomic.Int64
	l := newLab(t, 2, func(o *Options) {
		if o.Self == "b" {
			o.Size = size.Load()
		}
	})
	m, keeper := l.machines["a"], l.machines["b"]
	want := map[string]string{"metrics.csv": "step,loss\n1,2\n"}
	for i := range 40 {
		want[fmt.Sprintf("pictures/%d.png", i)] = string(noise(byte(i), 100_000))
	}
	for name, text := range want {
		m.write(t, name, text)
	}
	l.finish(m.run)
	until(t, "the whole run", func() error {
		if !keeper.hasFinal(m.run) {
			return errors.New("not ended")
		}
		return nil
	})
	m.stop()
	evictAll(keeper)
	for name, text := range want {
		if err := keeper.copied(m.run, name, text); err != nil {
			t.Fatalf("the only copy was given up: %v", err)
		}
	}
	m.start()
	keeper.stop()
	size.Store(1 << 20)
	keeper.start()
	until(t, "room", func() error {
		used, err := keeper.store.Size()
		if used > size.Load() {
			return errors.Join(err, fmt.Errorf("%d bytes are used", used))
		}
		return err
	})
	for name, text := range want {
		if got := keeper.read(t, m.run, name); got != text {
			t.Errorf("%s is not read from the run's own machine", name)
		}
	}
}

// Code that nothing needs goes when there is no room, and is not brought back by the others. What is needed, or new, stays.
func TestUnneededCodeIsGivenUp(t *testing.T) {
	var needed atomic.Pointer[map[Digest]bool]
	needed.Store(&map[Digest]bool{})
	var caughtUp atomic.Bool
	l := newLab(t, 2, func(o *Options) {
		o.Code = func() (map[Digest]bool, bool) { return *needed.Load(), caughtUp.Load() }
	})
	m := l.machines["a"]
	save := func(text string, age time.Duration) Digest {
		d, err := m.Save(t.Context(), files(map[string]string{"train.py": text}))
		if err == nil {
			then := time.Now().Add(-age)
			err = os.Chtimes(m.treePath(d), then, then)
		}
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	used, old, fresh := save("used", 100*24*time.Hour), save("old", 100*24*time.Hour), save("fresh", 0)
	if n, err := m.trees.Evict(); n != 0 || err != nil {
		t.Fatalf("a machine whose replica lags evicted %d trees, %v", n, err)
	}
	needed.Store(&map[Digest]bool{used: true})
	caughtUp.Store(true)
	evictAll(m)
	for d, stays := range map[Digest]bool{used: true, old: false, fresh: true} {
		if _, err := os.Stat(m.treePath(d)); (err == nil) != stays {
			t.Errorf("%s: %v, want it to stay: %v", d, err, stays)
		}
	}
	if err := m.Unpack(t.Context(), used, filepath.Join(t.TempDir(), "code")); err != nil {
		t.Error(err)
	}
}

// When the maker is gone, of two that have a file only one may give it up: they could do so at the same time.
func TestTwoKeepersDoNotRelyOnEachOther(t *testing.T) {
	t.Parallel()
	l := newLab(t, 3, nil)
	m := l.machines["a"]
	m.write(t, "model.bin", "weights")
	l.finish(m.run)
	until(t, "the end", func() error {
		if !l.keepers(m.run)[0].hasFinal(m.run) {
			return errors.New("not ended")
		}
		return nil
	})
	m.stop()
	l.remove("a")
	for _, id := range []string{"b", "c"} {
		keeper := l.machines[id]
		until(t, "the copy on "+id, func() error { return keeper.copied(m.run, "model.bin", "weights") })
	}
	b, c := l.machines["b"], l.machines["c"]
	evictAll(b, c)
	until(t, "exactly one copy", func() error {
		onB, onC := b.copied(m.run, "model.bin", "weights"), c.copied(m.run, "model.bin", "weights")
		if (onB == nil) == (onC == nil) {
			return fmt.Errorf("on b: %v, on c: %v", onB, onC)
		}
		return nil
	})
}

// An archive in which nothing can be given up says so to people.
func TestFullArchiveWarns(t *testing.T) {
	l := newLab(t, 1, func(o *Options) { o.Size = 1 })
	until(t, "the warning", func() error {
		if w := l.machines["a"].Warnings(); len(w) != 1 {
			return fmt.Errorf("warnings: %q", w)
		}
		return nil
	})
}

func TestAnInventoryDoesNotRetainGarbage(t *testing.T) {
	m := newMachine(t, "a")
	pins := m.store.Pin()
	garbage, err := m.store.Write(t.Context(), bytes.NewReader(noise(1, 1<<20)), pins)
	must(t, err)
	pins.Release()
	freed, err := m.store.Prune(t.Context(), func(func(store.Content) error) error {
		_, err := m.service.Inventory(t.Context(), catalog.Only(m.run), []store.Content{garbage})
		return err
	})
	if err != nil || freed < garbage.Size {
		t.Errorf("freed %d bytes, want %d: %v", freed, garbage.Size, err)
	}
}
