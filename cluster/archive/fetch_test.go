//go:build full

package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster/archive/internal/publish"
	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// big is larger than a single read.
const big = 3 << 20

// publishes writes a checkpoint of two files and publishes it, as a worker does.
func publishes(t *testing.T, o Options, run runs.Ref, sum publish.Summed) fsm.Checkpoint {
	t.Helper()
	dir := filepath.Join(o.RunsDir, dirOf(run), "checkpoints/e1")
	p := Publisher{Records: o.Records(run.Token.String()), Sum: sum, Turn: func(context.Context) (func(), error) { return func() {}, nil }}
	must(t, errors.Join(os.MkdirAll(dir, 0o755), os.MkdirAll(p.Records, 0o755)))
	must(t, os.WriteFile(dir+"/model", []byte(strings.Repeat("weights ", big/8)), 0o644))
	must(t, os.WriteFile(dir+"/state", []byte("adam"), 0o644))
	d, err := OpenRunDir(o.RunsDir, run)
	must(t, err)
	defer d.Close()
	m := Manifest{Experiment: run.Experiment, Attempt: run.Attempt, Path: "checkpoints/e1"}
	m.Files, err = p.Read(t.Context(), d, m.Path)
	must(t, err)
	data, digest, err := m.Encode()
	must(t, err)
	must(t, p.Keep(3, data))
	return fsm.Checkpoint{
		Experiment: run.Experiment, Attempt: run.Attempt, Token: run.Token, Seq: 3, Node: run.Node, Path: m.Path, Files: 2, Size: m.Size(), Digest: digest,
	}
}

func wantCopy(t *testing.T, into string) {
	t.Helper()
	model, err1 := os.ReadFile(filepath.Join(into, "e1", "model"))
	state, err2 := os.ReadFile(filepath.Join(into, "e1", "state"))
	if err := errors.Join(err1, err2); err != nil || len(model) != big || string(state) != "adam" {
		t.Errorf("the copy has %d bytes and %q, %v", len(model), state, err)
	}
}

func TestCheckpointsComeFromWhereTheyAre(t *testing.T) {
	for version := 1; version <= 2; version++ {
		t.Run(fmt.Sprintf("manifests of version %d", version), func(t *testing.T) { checkpointsComeFromWhereTheyAre(t, version) })
	}
}

// sums returns the checksum function for a manifest version.
func (m *machine) sums(version int) publish.Summed {
	if version == 1 {
		return SumSHA256
	}
	return m.SumContent
}

func checkpointsComeFromWhereTheyAre(t *testing.T, version int) {
	l := newLab(t, 2, nil)
	a, b := l.machines["a"], l.machines["b"]
	k := publishes(t, a.options(), a.run, a.sums(version))
	for _, m := range l.machines {
		into := filepath.Join(t.TempDir(), "resume")
		must(t, m.Fetch(t.Context(), k, into))
		wantCopy(t, into)
		if err := m.Fetch(t.Context(), k, into); !errors.Is(err, ErrWrite) {
			t.Errorf("into what is there already: %v", err)
		}
	}
	for name, text := range map[string]string{"model": strings.Repeat("weights ", big/8), "state": "adam"} {
		until(t, "the copy of "+name, func() error { return b.copied(a.run, publish.KeptPath(3, "checkpoints/e1/"+name), text) })
	}
	if version == 2 { // the copy matches the published content
		m, err := DecodeManifest([]byte(b.read(t, a.run, publish.ManifestPath(3))), k)
		must(t, err)
		r := b.best(a.run, snapshot.Published)
		for _, f := range m.Files {
			if e, ok := r.Entry(publish.KeptPath(3, f.Path)); !ok || e.Content != (store.Content{Digest: f.Digest, Size: int64(f.Size), List: f.List}) {
				t.Errorf("%s was published as %+v and is kept as %+v", f.Path, f, e)
			}
		}
	}
	a.stop()
	into := filepath.Join(t.TempDir(), "resume")
	must(t, b.Fetch(t.Context(), k, into))
	wantCopy(t, into)
}

// The disk corrupts a checkpoint without changing its timestamps. The checkpoint is
// copied as is, but never accepted as the published content.
func TestACheckpointThatRotsIsCopiedAsItIs(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, nil)
	a, b := l.machines["a"], l.machines["b"]
	b.stop()
	k := publishes(t, a.options(), a.run, a.SumContent)
	model := filepath.Join(a.options().RunsDir, dirOf(a.run), "checkpoints/e1/model")
	info, err := os.Stat(model)
	must(t, err)
	rotten := strings.Repeat("Weights ", big/8)
	must(t, errors.Join(os.WriteFile(model, []byte(rotten), 0o644), os.Chtimes(model, info.ModTime(), info.ModTime())))
	b.start()
	until(t, "the copy", func() error { return b.copied(a.run, "checkpoints/e1/model", rotten) })
	if b.copied(a.run, publish.KeptPath(3, "checkpoints/e1/model"), rotten) == nil {
		t.Error("the damaged file was copied as the published one")
	}
	if err := b.Fetch(t.Context(), k, filepath.Join(t.TempDir(), "resume")); !errors.Is(err, ErrDamaged) {
		t.Errorf("fetched: %v", err)
	}
}

func TestDamagedCheckpointsAreNotTaken(t *testing.T) {
	for name, damage := range map[string]func(records, e1 string) error{
		"changed": func(_, e1 string) error {
			return os.WriteFile(e1+"/model", []byte(strings.Repeat("Weights ", big/8)), 0o644)
		},
		"the last byte": func(_, e1 string) error { return os.WriteFile(e1+"/state", []byte("adan"), 0o644) },
		"shorter":       func(_, e1 string) error { return os.Truncate(e1+"/state", 3) },
		"longer":        func(_, e1 string) error { return appendTo(e1+"/state", "m") },
		"one file gone": func(records, e1 string) error {
			return errors.Join(os.RemoveAll(records+"/kept-3"), os.Remove(e1+"/state"))
		},
		"all gone": func(records, e1 string) error { return errors.Join(os.RemoveAll(records+"/kept-3"), os.RemoveAll(e1)) },
		"a link out": func(records, e1 string) error {
			return errors.Join(os.RemoveAll(records+"/kept-3"), os.Remove(e1+"/state"), os.Symlink("/etc/passwd", e1+"/state"))
		},
		"the manifest gone": func(records, _ string) error { return os.RemoveAll(records) },
		"another manifest":  func(records, _ string) error { return os.WriteFile(records+"/checkpoint-3.json", []byte("{}"), 0o644) },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 2, nil)
			a := l.machines["a"]
			// A run that is never replicated.
			run := runs.Ref{Token: fsm.Token{RecoveryEpoch: 1, Index: 100}, Experiment: 100, Attempt: 1, Node: "a"}
			k := publishes(t, a.options(), run, a.sums(1+len(name)%2))
			must(t, damage(a.options().Records(run.Token.String()), filepath.Join(a.options().RunsDir, dirOf(run), "checkpoints/e1")))
			for _, m := range l.machines {
				into := filepath.Join(t.TempDir(), "resume")
				if err := m.Fetch(t.Context(), k, into); err == nil || errors.Is(err, ErrWrite) {
					t.Errorf("on %s: %v", m.id, err)
				}
				if _, err := os.Lstat(into); err == nil {
					t.Error("half a copy is left behind")
				}
			}
		})
	}
}

// If a file changes between being opened and being copied, the copy is not accepted as intact.
func TestCopySeesChangesOfTheOriginal(t *testing.T) {
	r := newRun(t)
	k := publishes(t, r.o, r.run, SumSHA256)
	once := sync.OnceFunc(func() { r.write(t, "checkpoints/e1/state", "ADAM") })
	ctx := WithProgress(t.Context(), func(time.Duration) { once() })
	if err := r.Fetch(ctx, k, filepath.Join(t.TempDir(), "into")); !errors.Is(err, ErrDamaged) {
		t.Errorf("copied: %v", err)
	}
}

func TestCopyIntoAFullDisk(t *testing.T) {
	r := newRun(t)
	dir := t.TempDir()
	k := publishes(t, r.o, r.run, SumSHA256)
	needs.Disk(t, dir, "size=1m")
	if err := r.Fetch(t.Context(), k, filepath.Join(dir, "into")); !errors.Is(err, ErrWrite) || !errors.Is(err, unix.ENOSPC) {
		t.Errorf("copied into a full disk: %v", err)
	}
}

// silence is a Cluster whose machine b is unreachable.
type silence struct {
	Cluster
	dial func(ctx context.Context) (net.Conn, error)
}

func (silence) Peers() []Peer      { return []Peer{{ID: "b"}} }
func (silence) Over(runs.Ref) bool { return false }

func (silence) Deleted(runs.Ref) bool { return false }

func (s silence) Dial(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx) }

// The start of an attempt does not hang on an unreachable machine.
func TestSilentMachinesAreGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		dial func(ctx context.Context) (net.Conn, error)
		most time.Duration
	}{
		"it is off":          {func(ctx context.Context) (net.Conn, error) { <-ctx.Done(); return nil, ctx.Err() }, 3 * time.Second},
		"it does not listen": {func(context.Context) (net.Conn, error) { return nil, unix.ECONNREFUSED }, 0},
		"it says nothing": {func(context.Context) (net.Conn, error) {
			near, far := net.Pipe()
			var reading sync.WaitGroup
			reading.Go(func() { _, _ = io.Copy(io.Discard, far) })
			return near, nil
		}, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRun(t)
				o := r.o
				o.Cluster = silence{dial: c.dial}
				o.Patience = time.Minute
				o.Dir = t.TempDir()
				r.Archive = openArchive(t, o)
				k := fsm.Checkpoint{Experiment: 7, Attempt: 2, Token: r.run.Token, Seq: 3, Node: "b", Path: "checkpoints/e1"}
				began := time.Now()
				if err := r.Fetch(t.Context(), k, filepath.Join(t.TempDir(), "resume")); err == nil || time.Since(began) != c.most {
					t.Errorf("after %s: %v", time.Since(began), err)
				}
			})
		})
	}
}
