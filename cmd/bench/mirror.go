package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
)

// mirrorPart measures how fast a file of a run gets to another machine, beside rsync in the same run.
type mirrorPart struct {
	b      *bench
	rounds int
	size   int // MiB
}

func (b *bench) mirrorCommand() *cobra.Command {
	p := mirrorPart{b: b}
	c := b.part("mirror", "Measure copying an incompressible checkpoint to another node, compared with rsync (required) and rsync over ssh",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.rounds, "rounds", 5, "number of rounds")
	c.Flags().IntVar(&p.size, "size", 1024, "file size in MiB")
	lab.RequirePositive(c, "rounds", &p.rounds)
	lab.RequirePositive(c, "size", &p.size)
	return c
}

func (p mirrorPart) measure(ctx context.Context) error {
	if _, err := exec.LookPath("rsync"); err != nil {
		return lab.Usagef("mirror requires rsync for its comparison; install it")
	}
	return p.b.withLab(ctx, 2, nil, func(ctx context.Context, l *lab.Cluster) {
		m := &mirrored{mirrorPart: p}
		var d api.Detail
		d, m.host, m.other = runOne(ctx, l, []string{"sleep", "3600"})
		m.run = filepath.Join(m.host.Dir, "runs", strconv.FormatUint(d.ID, 10), "1")
		l.Until(ctx, workload.StartTimeout, "the run directory", func() bool {
			_, err := os.Stat(m.run)
			return err == nil
		})
		l.Must(m.turns(ctx))
	})
}

// runOne starts an experiment on a cluster of two, waits until it runs, and says where it does and where not.
func runOne(ctx context.Context, l *lab.Cluster, argv []string) (d api.Detail, host, other *lab.Node) {
	c := l.Client(l.Nodes[0])
	added, err := c.Add(ctx, api.AddRequest{Command: argv, CopyWithin: new(spec.Duration)})
	l.Mustf(err, "start a run")
	l.Until(ctx, workload.StartTimeout, "the run to start", func() bool {
		d, err = c.Get(ctx, added.Experiments[0].ID)
		l.Must(err)
		return d.Status == fsm.Running
	})
	host, other = l.Nodes[0], l.Nodes[1]
	if d.Node != host.Name {
		host, other = other, host
	}
	return d, host, other
}

// mirrored is a run whose files are copied from host to other.
type mirrored struct {
	mirrorPart
	host, other *lab.Node
	run         string  // its directory
	spent       float64 // seconds of processor time of both for all first versions
}

func (m *mirrored) turns(ctx context.Context) error {
	servers, err := startRsync(ctx, filepath.Join(m.b.Dir, "rsync"))
	if err != nil {
		return err
	}
	defer servers.end()
	const ours, ratio = "cvlab: first byte to complete copy", "cvlab / rsync"
	m.b.r.figure(row{Part: "mirror", Name: ours, Unit: "ms"})
	m.b.r.figure(row{Part: "mirror", Name: "cvlab: file creation to complete copy", Unit: "ms"})
	file := filepath.Join(m.b.Dir, "file")
	for i := range m.rounds {
		if err := writeNoise(file, uint64(i), m.size<<20); err != nil {
			return err
		}
		took := map[string]float64{}
		kinds := append([]string{ours}, servers.kinds...)
		for k := range kinds {
			kind := kinds[(k+i)%len(kinds)]
			var err error
			if kind == ours {
				before := m.processors()
				took[kind], err = m.copyOnce(ctx, file, fmt.Sprintf("model-%d.bin", i))
				m.spent += m.processors() - before
			} else {
				took[kind], err = servers.copyOnce(ctx, kind, file)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", kind, err)
			}
			m.b.r.add("mirror", kind, took[kind])
			m.b.Logf("mirror: %s: %.0f ms, %.0f MB/s", kind, took[kind], float64(m.size<<20)/1e3/took[kind])
		}
		for _, kind := range servers.kinds {
			name := "time of " + ratio + " " + kind
			m.b.r.figure(row{Part: "mirror", Name: name, Unit: "x"})
			m.b.r.add("mirror", name, took[ours]/took[kind])
		}
		if err := m.change(ctx, file, i, took[ours]); err != nil {
			return err
		}
	}
	gib := float64(m.rounds*m.size) / 1024
	for kind, s := range servers.spent() {
		m.b.r.figure(row{Part: "mirror", Name: "CPU time of " + kind, Unit: "s/GiB"})
		m.b.r.add("mirror", "CPU time of "+kind, s/gib)
	}
	m.b.r.figure(row{Part: "mirror", Name: "CPU time of cvlab", Unit: "s/GiB"})
	m.b.r.add("mirror", "CPU time of cvlab", m.spent/gib)
	return m.b.peakMemory("mirror", m.host, m.other)
}

// processors gives the seconds of processor time that both nodes have used so far.
func (m *mirrored) processors() float64 {
	own := 0.0
	for _, n := range []*lab.Node{m.host, m.other} {
		used, _ := measureProcess(n.Daemon().Process.Pid) // a node that is gone fails the copy
		own += used.cpu.Seconds()
	}
	return own
}

// copyOnce puts a copy of a file into the run and waits until the other machine has all of it.
func (m *mirrored) copyOnce(ctx context.Context, file, name string) (ms float64, err error) {
	ready := filepath.Join(m.host.Dir, "ready")
	if err := fsutil.CopyFile(file, ready, 0o644, nil); err != nil {
		return 0, err
	}
	past := time.Now().Add(-time.Minute) // nobody writes to it any more
	if err := errors.Join(os.Chtimes(ready, past, past), os.Rename(ready, filepath.Join(m.run, name))); err != nil {
		return 0, fmt.Errorf("put a file into the run: %w", err)
	}
	before, began := m.stored(), time.Now()
	first := began
	for {
		if m.has(name) {
			break
		}
		if first == began && m.stored() > before+1<<20 {
			first = time.Now()
		}
		if time.Since(began) > 5*time.Minute || ctx.Err() != nil {
			return 0, errors.Join(errors.New("the copy is incomplete after five minutes"), ctx.Err())
		}
		<-time.After(10 * time.Millisecond) // looking costs the copy what it does not cost rsync
	}
	m.b.r.add("mirror", "cvlab: file creation to complete copy", float64(time.Since(began).Microseconds())/1000)
	return float64(time.Since(first).Microseconds()) / 1000, nil
}

// stored gives the bytes of chunks that the other machine has.
func (m *mirrored) stored() (n int64) {
	packs, _ := filepath.Glob(filepath.Join(m.other.Dir, "archive", "packs", "*.pack")) // the pattern is right
	for _, p := range packs {
		if info, err := os.Stat(p); err == nil {
			n += info.Size()
		}
	}
	return n
}

func (m *mirrored) has(name string) bool {
	snapshots, _ := filepath.Glob(filepath.Join(m.other.Dir, "archive", "runs", "*", "point")) // the pattern is right
	for _, r := range snapshots {
		if data, err := os.ReadFile(r); err == nil && bytes.Contains(data, []byte(name)) {
			return true
		}
	}
	return false
}

// change copies a second version of the file, of which a hundredth is new, in ten places.
func (m *mirrored) change(ctx context.Context, file string, round int, first float64) error {
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		return fmt.Errorf("change the file: %w", err)
	}
	size := m.size << 20
	for i := range 10 {
		if _, err := f.WriteAt(noise(uint64(1000+10*round+i), size/1000), int64(size/10*i+12345)); err != nil {
			return errors.Join(fmt.Errorf("change the file: %w", err), f.Close())
		}
	}
	if err := f.Close(); err != nil {
		return fmt.Errorf("change the file: %w", err)
	}
	before := m.stored()
	took, err := m.copyOnce(ctx, file, fmt.Sprintf("second-%d.bin", round))
	if err != nil {
		return err
	}
	part := 100 * float64(m.stored()-before) / float64(size)
	m.b.r.figure(row{Part: "mirror", Name: "second version, 1 % changed: bytes", Unit: "%"})
	m.b.r.add("mirror", "second version, 1 % changed: bytes", part)
	m.b.r.figure(row{Part: "mirror", Name: "second version, 1 % changed: time", Unit: "%"})
	m.b.r.add("mirror", "second version, 1 % changed: time", 100*took/first)
	m.b.Logf("mirror: second version: %.1f %% of the bytes, %.0f ms after the first byte (the first version: %.0f)", part, took, first)
	return nil
}

// peakMemory notes the most that some daemons have ever had resident.
func (b *bench) peakMemory(part string, nodes ...*lab.Node) error {
	for _, n := range nodes {
		_, most, err := measureMemory(n.Daemon().Process.Pid)
		if err != nil {
			return err
		}
		b.r.figure(row{Part: part, Name: "peak memory of a daemon", Unit: "MB"})
		b.r.add(part, "peak memory of a daemon", most)
	}
	return nil
}

func noise(seed uint64, n int) []byte {
	p := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), 'm'}).Read(p) // never fails
	return p
}

func writeNoise(path string, seed uint64, n int) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("create a file: %w", err)
	}
	_, err = io.CopyN(f, rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}), int64(n))
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("create a file: %w", err)
	}
	return nil
}
