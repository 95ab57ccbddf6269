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

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// jobsPart measures how many jobs that do nothing three nodes get through, and what each costs.
type jobsPart struct {
	b            *bench
	jobs, rounds int
}

func (b *bench) jobsCommand() *cobra.Command {
	p := jobsPart{b: b}
	c := b.part("jobs", "Jobs of true a second, from their submission to their ends, and the processor time of each; task-spooler and bare raft in turns",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.jobs, "jobs", 1000, "jobs of one round")
	c.Flags().IntVar(&p.rounds, "rounds", 3, "how often they are run")
	needSweep(c, "jobs", &p.jobs)
	needPositive(c, "rounds", &p.rounds)
	return c
}

func (p jobsPart) measure(ctx context.Context) error {
	const rate, cost, peer = "jobs of true", "processor time of a job", "task-spooler"
	p.b.r.figure(row{Part: "jobs", Name: rate, Unit: "1/s"})
	p.b.r.figure(row{Part: "jobs", Name: cost, Unit: "ms"})
	spooler := p.b.findPeer("tsp", peer)
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab) {
		bare, err := startBareRaft(ctx, p.b.self, l.o.dir)
		l.must(err)
		defer bare.end()
		for range p.rounds {
			before := measureAll(l)
			took := l.runSweep(ctx, p.jobs, "true")
			l.waitQuiet(ctx) // copies and sizes of the runs follow their ends, and are part of the cost
			var own, children time.Duration
			for i, after := range measureAll(l) {
				own, children = own+after.cpu-before[i].cpu, children+after.children-before[i].children
			}
			n := float64(p.jobs)
			p.b.r.add("jobs", rate, n/took.Seconds())
			p.b.r.add("jobs", cost, ms(own+children)/n)
			p.b.r.line("jobs: %d in %v, %.0f a second; each took %.1f ms in the nodes, and %.1f ms in its supervisor and itself",
				p.jobs, took.Round(time.Millisecond), n/took.Seconds(), ms(own)/n, ms(children)/n)
			took, err = bare.runJobs(ctx, p.jobs, len(l.nodes)*l.o.gpus)
			l.must(err)
			p.b.r.compare("jobs", rate, "bare raft", n/took.Seconds())
			if spooler != "" {
				took, err := spool(ctx, spooler, l.o.dir, p.jobs, len(l.nodes)*l.o.gpus)
				l.must(err)
				p.b.r.compare("jobs", rate, peer, n/took.Seconds())
			}
		}
	})
}

// sweepLimit bounds the wait for a sweep of short jobs.
const sweepLimit = 10 * time.Minute

// runSweep submits a sweep of jobs with one GPU each, and gives the time until all have completed.
func (l *lab) runSweep(ctx context.Context, jobs int, command ...string) time.Duration {
	leads, _ := l.leader(ctx)
	folds := int(math.Sqrt(float64(jobs))) // a grid of two lists
	for jobs%folds != 0 {
		folds--
	}
	var words []string
	for _, word := range command {
		words = append(words, strconv.Quote(word))
	}
	c, began := l.client(leads), time.Now()
	config := fmt.Sprintf("project: short\nfold: %s\nseed: %s\ncvlab:\n  command: [%s]\n  gpus: 1\n", numbers(folds), numbers(jobs/folds), strings.Join(words, ", "))
	_, err := c.Add(ctx, api.AddRequest{Config: config})
	l.mustf(err, "submit a sweep")
	return l.waitCompleted(ctx, leads, began)
}

// waitCompleted waits until all experiments have completed, and gives the time since began.
func (l *lab) waitCompleted(ctx context.Context, leads *member, began time.Time) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	for l.count(ctx, leads, fsm.Pending, fsm.Running) > 0 {
		l.must(backoff.Sleep(ctx, max(50*time.Millisecond, time.Since(began)/50))) // often enough for 2 %, and no load for the leader
	}
	took := time.Since(began)
	if n := l.count(ctx, leads, fsm.Failed, fsm.Cancelled); n > 0 {
		l.must(fmt.Errorf("%d jobs have not completed", n))
	}
	return took
}

// numbers gives a YAML list from 0 to n-1.
func numbers(n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = strconv.Itoa(i)
	}
	return "[" + strings.Join(list, ", ") + "]"
}

// count says how many experiments have one of some states.
func (l *lab) count(ctx context.Context, m *member, states ...fsm.Status) (n int) {
	// The counts are of all states. No experiment is held, so none has to be explained.
	list, err := l.client(m).Queue(ctx, api.QueueQuery{Status: []fsm.Status{fsm.Held}, Limit: 1})
	l.mustf(err, "count experiments")
	for _, s := range states {
		n += list.Counts[s]
	}
	return n
}

// waitQuiet waits until each node has used at most a twentieth of a core for some seconds.
func (l *lab) waitQuiet(ctx context.Context) {
	const span = 3 * time.Second
	l.until(ctx, sweepLimit, "the nodes to come to rest", func() bool {
		before := measureAll(l)
		l.must(backoff.Sleep(ctx, span))
		for i, after := range measureAll(l) {
			if after.cpu-before[i].cpu > span/20 {
				return false
			}
		}
		return true
	})
}

// runJobs does the least that a replicated queue must do for jobs of true, and gives the time for all: one entry each for the assignment, the start
// and the end, and the process. It has no supervisor, and writes no file.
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

// spool runs jobs of true through a task-spooler of its own, and gives the time until the last one has ended.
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
