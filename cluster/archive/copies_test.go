//go:build full

package archive

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/internal/peer"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/passes"
)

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

// TestOutputIsWholeAfterARestart: a run goes on printing while its machine's daemon is away, so
// the copies lack its last lines.
func TestOutputIsWholeAfterARestart(t *testing.T) {
	l := newLab(t, 2, nil)
	m, other := l.machines["a"], l.machines["b"]
	m.write(t, "config.yaml", "lr: 1\n")
	m.write(t, runs.Output, "epoch 1\n")
	until(t, "the copy", func() error { return other.copied(m.run, runs.Output, "epoch 1\n") })
	m.stop()
	m.write(t, runs.Output, "epoch 1\nepoch 2\n")
	l.finish(m.run)
	// Whoever has just asked the machine in vain gets the copy, and hears that it may lack
	// something.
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
