package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// neighborsPart measures what a busy neighbor and the node's monitoring cost a training.
type neighborsPart struct {
	b      *bench
	rounds int
	length time.Duration
}

const (
	besideName  = "speed beside 32 busy processes"
	machineName = "CPU of node and supervisor"
	outsideName = "speed alone"

	// busyScript starts 32 busy processes, and then creates the file $0.
	busyScript = `for i in $(seq 32); do while :; do :; done & done; : > "$0"; wait`
)

func (b *bench) neighborsCommand() *cobra.Command {
	p := neighborsPart{b: b}
	c := b.part("neighbors", "Measure a training beside 32 busy processes, and the cost of monitoring", func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.rounds, "rounds", 3, "number of repetitions")
	c.Flags().DurationVar(&p.length, "length", 10*time.Second, "duration of each training")
	lab.RequirePositive(c, "rounds", &p.rounds)
	lab.RequireDuration(c, "length", &p.length)
	lab.Validate(c, func() error {
		if b.GPUs < 2 {
			return lab.Usagef("--gpus %d: the training and its neighbor need one GPU each", b.GPUs)
		}
		return nil
	})
	return c
}

func (p neighborsPart) measure(ctx context.Context) error {
	r := p.b.r
	cores := float64(runtime.NumCPU())
	r.figure(row{Part: "neighbors", Name: besideName, Unit: "% of alone on its share", Bars: []bar{{Of: "median", AtLeast: 80}}})
	r.figure(row{Part: "neighbors", Name: machineName, Unit: "% of the machine", Bars: []bar{{Of: "median", Less: 1}}})
	r.figure(row{Part: "neighbors", Name: outsideName, Unit: "% of outside cvlab"})
	return p.b.withLab(ctx, 1, nil, func(ctx context.Context, l *lab.Cluster) {
		for round := range p.rounds {
			outside := p.outside(ctx, l)
			alone, monitoring := p.inside(ctx, l)
			busy := filepath.Join(p.newDir(l), "busy")
			neighbor := submitOnOneGPU(ctx, l, "sh", "-c", busyScript, busy)
			awaitFile(ctx, l, busy)
			beside, _ := p.inside(ctx, l)
			_, err := l.Client(l.Nodes[0]).Cancel(ctx, neighbor, "")
			l.Mustf(err, "cancel the neighbor")
			awaitStatus(ctx, l, neighbor, fsm.Cancelled)

			r.add("neighbors", besideName, 100*beside/(alone*min(1, cores/float64(p.b.GPUs))))
			r.add("neighbors", machineName, 100*monitoring/cores)
			r.add("neighbors", outsideName, 100*alone/outside)
			p.b.Logf("neighbors: round %d: %.0f steps/s outside cvlab, %.0f alone, %.0f beside the neighbor; monitoring used %.2f %% of a core",
				round+1, outside, alone, beside, 100*monitoring)
		}
	})
}

func (p neighborsPart) newDir(l *lab.Cluster) string {
	dir, err := os.MkdirTemp(p.b.Dir, "training")
	l.Must(err)
	return dir
}

// outside returns the steps per second of a training that is not an experiment.
func (p neighborsPart) outside(ctx context.Context, l *lab.Cluster) float64 {
	dir := p.newDir(l)
	cmd := exec.CommandContext(ctx, p.b.Self, "train", dir)
	cmd.Dir = dir
	l.Mustf(cmd.Start(), "start a training")
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}() // it has exited unless the trial failed
	speed, _ := p.watch(ctx, l, dir)
	return speed
}

// inside is like watch for a training that runs as an experiment.
func (p neighborsPart) inside(ctx context.Context, l *lab.Cluster) (speed, monitoring float64) {
	dir := p.newDir(l)
	id := submitOnOneGPU(ctx, l, p.b.Self, "train", dir)
	speed, monitoring = p.watch(ctx, l, dir)
	awaitStatus(ctx, l, id, fsm.Completed)
	return speed, monitoring
}

// watch lets a training run, and returns its steps per second and the cores that the node and its
// supervisors used meanwhile.
func (p neighborsPart) watch(ctx context.Context, l *lab.Cluster, dir string) (speed, monitoring float64) {
	awaitFile(ctx, l, filepath.Join(dir, "started"))
	l.Must(backoff.Sleep(ctx, time.Second))
	began := time.Now()
	before := measureAll(l)[0]
	l.Must(backoff.Sleep(ctx, p.length))
	after := measureAll(l)[0]
	monitoring = (after.cpu + after.children - before.cpu - before.children).Seconds() / time.Since(began).Seconds()

	l.Must(os.WriteFile(filepath.Join(dir, "stop"), nil, 0o600))
	awaitFile(ctx, l, filepath.Join(dir, "speed"))
	text, err := os.ReadFile(filepath.Join(dir, "speed"))
	if err == nil {
		_, err = fmt.Sscan(string(text), &speed)
	}
	l.Mustf(err, "read the training's speed")
	return speed, monitoring
}

func submitOnOneGPU(ctx context.Context, l *lab.Cluster, argv ...string) uint64 {
	added, err := l.Client(l.Nodes[0]).Add(ctx, api.AddRequest{Command: argv, GPUs: new(1)})
	l.Mustf(err, "submit a run")
	return added.Experiments[0].ID
}

func awaitFile(ctx context.Context, l *lab.Cluster, path string) {
	l.Until(ctx, workload.StartTimeout, "the file "+path, func() bool { _, err := os.Stat(path); return err == nil })
}

func awaitStatus(ctx context.Context, l *lab.Cluster, id uint64, want fsm.Status) {
	l.Until(ctx, workload.EndTimeout, fmt.Sprintf("experiment %d to be %s", id, want), func() bool {
		d, err := l.Detail(ctx, l.Nodes[0], id)
		l.Must(err)
		return d.Status == want
	})
}

// train is the program "train DIR". It computes on one core and logs like a training, from the
// creation of DIR/started until DIR/stop exists. Then it writes its steps per second to DIR/speed.
func train(args []string, stdout, stderr io.Writer) int {
	if len(args) != 1 {
		_, _ = fmt.Fprintln(stderr, "usage: train DIR")
		return 2
	}
	if err := trainUntilStopped(args[0], stdout); err != nil {
		_, _ = fmt.Fprintln(stderr, "train:", err)
		return 1
	}
	return 0
}

func trainUntilStopped(dir string, stdout io.Writer) (err error) {
	metrics, err := os.Create(filepath.Join(os.Getenv("CVLAB_RUN_DIR"), "metrics.jsonl"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, metrics.Close()) }()
	if err := os.WriteFile(filepath.Join(dir, "started"), nil, 0o600); err != nil {
		return err
	}
	batch := make([]byte, 256<<10)
	began := time.Now()
	for step, logged := 1, began; ; step++ {
		sum := sha256.Sum256(batch)
		copy(batch, sum[:])
		if time.Since(logged) < 100*time.Millisecond {
			continue
		}
		logged = time.Now()
		if _, err := fmt.Fprintf(io.MultiWriter(stdout, metrics), "{\"step\": %d, \"loss\": %g}\n", step, 1/float64(step)); err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(dir, "stop")); err == nil {
			speed := filepath.Join(dir, "speed")
			err := os.WriteFile(speed+".new", fmt.Append(nil, float64(step)/time.Since(began).Seconds()), 0o600)
			return errors.Join(err, os.Rename(speed+".new", speed))
		}
	}
}
