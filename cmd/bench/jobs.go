package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// jobsPart measures the throughput of three nodes for no-op jobs, and the cost per job.
type jobsPart struct {
	b            *bench
	jobs, rounds int
}

func (b *bench) jobsCommand() *cobra.Command {
	p := jobsPart{b: b}
	c := b.part("jobs", "Measure no-op jobs per second and CPU time per job, compared with task-spooler and bare raft",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.jobs, "jobs", 1000, "jobs per round")
	c.Flags().IntVar(&p.rounds, "rounds", 3, "number of rounds")
	lab.RequireSweepSize(c, "jobs", &p.jobs)
	lab.RequirePositive(c, "rounds", &p.rounds)
	return c
}

func (p jobsPart) measure(ctx context.Context) error {
	const rate, cost, peer = "no-op jobs", "CPU time per job", "task-spooler"
	p.b.r.figure(row{Part: "jobs", Name: rate, Unit: "1/s"})
	p.b.r.figure(row{Part: "jobs", Name: cost, Unit: "ms"})
	spooler := p.b.findPeer("tsp", peer)
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		bare, err := startBareRaft(ctx, p.b.Self, l.Options.Dir)
		l.Must(err)
		defer bare.end()
		for range p.rounds {
			before := measureAll(l)
			took := runSweep(ctx, l, p.jobs, "true")
			waitQuiet(ctx, l) // copying and sizing follow each run and count as cost
			var own, children time.Duration
			for i, after := range measureAll(l) {
				own = own + after.cpu - before[i].cpu
				children = children + after.children - before[i].children
			}
			n := float64(p.jobs)
			p.b.r.add("jobs", rate, n/took.Seconds())
			p.b.r.add("jobs", cost, lab.Millis(own+children)/n)
			p.b.Logf("jobs: %d in %v, %.0f/s; CPU time per job: %.1f ms in the nodes, %.1f ms in the supervisor and the job",
				p.jobs, took.Round(time.Millisecond), n/took.Seconds(), lab.Millis(own)/n, lab.Millis(children)/n)
			took, err = bare.runJobs(ctx, p.jobs, len(l.Nodes)*l.Options.GPUs)
			l.Must(err)
			p.b.r.compare("jobs", rate, "bare raft", n/took.Seconds())
			if spooler != "" {
				took, err := spool(ctx, spooler, l.Options.Dir, p.jobs, len(l.Nodes)*l.Options.GPUs)
				l.Must(err)
				p.b.r.compare("jobs", rate, peer, n/took.Seconds())
			}
		}
	})
}

// sweepLimit bounds the wait for a sweep of short jobs.
const sweepLimit = 10 * time.Minute

// runSweep submits a sweep of single-GPU jobs and returns the time until all have completed.
func runSweep(ctx context.Context, l *lab.Cluster, jobs int, command ...string) time.Duration {
	leads, _ := l.Leader(ctx)
	folds := int(math.Sqrt(float64(jobs))) // a grid of two lists
	for jobs%folds != 0 {
		folds--
	}
	var words []string
	for _, word := range command {
		words = append(words, strconv.Quote(word))
	}
	c := l.Client(leads)
	began := time.Now()
	config := fmt.Sprintf("project: short\nfold: %s\nseed: %s\ncvlab:\n  command: [%s]\n  gpus: 1\n", numbers(folds), numbers(jobs/folds), strings.Join(words, ", "))
	_, err := c.Add(ctx, api.AddRequest{Config: config})
	l.Mustf(err, "submit a sweep")
	return waitCompleted(ctx, l, leads, began)
}

// waitCompleted waits until all experiments have completed and returns the time since began.
func waitCompleted(ctx context.Context, l *lab.Cluster, leads *lab.Node, began time.Time) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	for countByStatus(ctx, l, leads, fsm.Pending, fsm.Running) > 0 {
		// 2% resolution without loading the leader.
		l.Must(backoff.Sleep(ctx, max(50*time.Millisecond, time.Since(began)/50)))
	}
	took := time.Since(began)
	if n := countByStatus(ctx, l, leads, fsm.Failed, fsm.Cancelled); n > 0 {
		l.Must(fmt.Errorf("%d jobs failed or were cancelled", n))
	}
	return took
}

// numbers returns a YAML list from 0 to n-1.
func numbers(n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strconv.Itoa(i)
	}
	return "[" + strings.Join(list, ", ") + "]"
}

// countByStatus returns the number of experiments in any of the given states.
func countByStatus(ctx context.Context, l *lab.Cluster, m *lab.Node, states ...fsm.Status) (n int) {
	// The counts cover all states regardless of the filter. No experiment is held, so the server
	// computes no wait reasons.
	list, err := l.Client(m).Queue(ctx, api.QueueQuery{Status: []fsm.Status{fsm.Held}, Limit: 1})
	l.Mustf(err, "count experiments")
	for _, s := range states {
		n += list.Counts[s]
	}
	return n
}

// waitQuiet waits until each node has used at most 5% of a core for a few seconds.
func waitQuiet(ctx context.Context, l *lab.Cluster) {
	const span = 3 * time.Second
	l.Until(ctx, sweepLimit, "the nodes to become idle", func() bool {
		before := measureAll(l)
		l.Must(backoff.Sleep(ctx, span))
		for i, after := range measureAll(l) {
			if after.cpu-before[i].cpu > span/20 {
				return false
			}
		}
		return true
	})
}

// runJobs does the minimum work of a replicated queue for jobs that run true(1), and returns the
// total time. Each job takes one process and one log entry each for its assignment, start and
// finish. It uses no supervisor and writes no files.
func (b *bareRaft) runJobs(ctx context.Context, jobs, slots int) (time.Duration, error) {
	var taken atomic.Int64
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for range slots {
		commit := b.writer()
		run := func(ctx context.Context) error { return exec.CommandContext(ctx, "true").Run() }
		g.Go(func() error {
			for taken.Add(1) <= int64(jobs) {
				for _, step := range []write{commit, commit, run, commit} {
					if err := step(ctx); err != nil {
						return fmt.Errorf("run jobs on bare raft: %w", err)
					}
				}
			}
			return nil
		})
	}
	err := g.Wait()
	return time.Since(began), err
}

// spool runs true(1) jobs through a private task-spooler instance and returns the time until the
// last one exits.
func spool(ctx context.Context, program, dir string, jobs, slots int) (time.Duration, error) {
	const script = `trap '"$0" -K' EXIT; "$0" -S "$2" && for _ in $(seq "$1"); do "$0" true; done && "$0" -w`
	cmd := exec.CommandContext(ctx, "sh", "-c", script, program, strconv.Itoa(jobs), strconv.Itoa(slots))
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir, "TS_SOCKET=" + filepath.Join(dir, "spooler")}
	began := time.Now()
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("run task-spooler: %w", err)
	}
	return time.Since(began), nil
}
