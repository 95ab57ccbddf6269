package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// scalePart measures a lab of years: whether a long queue and a long past make a node slow or fat.
type scalePart struct {
	b           *bench
	experiments int // that have ended in the end
	imported    int // of these, runs with curves and results
	pending     int
	rounds      int  // in each of which submissions are made with and without those that wait
	short       bool // without a snapshot, for which nodes take minutes
}

// Sizes of the short form, and what a sweep has at most.
const (
	scaleShort  = 20_000
	scaleRuns   = 200 // imported ones of the short form
	scaleSweep  = fsm.MaxBatch
	scaleAsk    = 12               // of each list
	scaleWrites = time.Second      // of each round, with and without a queue
	scaleDump   = 4 * time.Minute  // bounds the wait for a snapshot; a node looks every minute or two whether it is time for one
	scaleBack   = 30 * time.Second // bounds a restart
)

func (b *bench) scaleCommand() *cobra.Command {
	p := scalePart{b: b}
	c := b.part("scale", "Measure memory, lists, submissions, snapshots and restarts with 100,000 finished and 10,000 pending experiments",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.experiments, "experiments", 100_000, "number of finished experiments")
	c.Flags().IntVar(&p.imported, "imported", 2000, "how many of the finished experiments are imported runs, with an attempt, files and results")
	c.Flags().IntVar(&p.pending, "pending", scaleSweep, "number of pending experiments")
	c.Flags().IntVar(&p.rounds, "rounds", 12, "rounds of submissions with and without the pending experiments")
	lab.RequireSweepSize(c, "pending", &p.pending)
	lab.RequirePositive(c, "rounds", &p.rounds)
	lab.Validate(c, func() error {
		if p.imported < 1 || p.imported > p.experiments {
			return lab.Usagef("--imported %d: must be between 1 and --experiments", p.imported)
		}
		return nil
	})
	return c
}

func (p scalePart) measure(ctx context.Context) error {
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		s := &scaled{scalePart: p, lab: l, witnesses: p.b.newJobs(l, "scale")}
		steps := []func(context.Context){s.takeIn, s.busy, s.queue, s.lists, s.restart, s.fill, s.lists}
		if !p.short {
			steps = append(steps, s.snapshots, s.resident, s.restart)
		}
		for _, step := range append(steps, s.resident) {
			step(ctx)
		}
	})
}

// scaled is the cluster that grows.
type scaled struct {
	scalePart
	lab       *lab.Cluster
	witnesses *workload.Jobs
	// ended and waiting are how many experiments do.
	ended, waiting int
}

// size says how large the cluster is, for the names of figures.
func (s *scaled) size() string { return fmt.Sprintf("%d finished, %d pending", s.ended, s.waiting) }

// takeIn imports runs on all machines at once.
func (s *scaled) takeIn(ctx context.Context) {
	began := time.Now()
	var g sync.WaitGroup
	for i, m := range s.lab.Nodes {
		n := s.imported / len(s.lab.Nodes)
		if i == 0 {
			n += s.imported % len(s.lab.Nodes)
		}
		g.Go(func() { s.lab.Mustf(s.takeInAt(ctx, m, n), "import on %s", m.Name) })
	}
	s.lab.Wait(&g)
	s.ended += s.imported
	s.b.Logf("scale: %d runs imported in %v", s.imported, time.Since(began).Round(time.Second))
}

func (s *scaled) takeInAt(ctx context.Context, m *lab.Node, n int) error {
	logs := filepath.Join(s.lab.Options.Dir, m.Name+"-logs")
	if err := writeRuns(logs, m.Name, n); err != nil {
		return err
	}
	taken := 0
	err := s.lab.Client(m).Import(ctx, api.ImportRequest{Dir: logs}, func(x api.Imported) {
		if x.State == api.ImportNew {
			taken++
		}
	})
	if err == nil && taken != n {
		err = fmt.Errorf("%d of %d runs were imported", taken, n)
	}
	return err
}

// busy gives every GPU a job that runs all the time, so that what waits has to.
func (s *scaled) busy(ctx context.Context) {
	for range len(s.lab.Nodes) * s.b.GPUs {
		s.witnesses.Start(ctx, "", 24*3600, 0)
	}
}

// sweep submits so many experiments at once; two keys are swept.
func (s *scaled) sweep(ctx context.Context, c *client.Client, n int, hold bool) uint64 {
	var seeds []string
	for i := range (n + 99) / 100 {
		seeds = append(seeds, strconv.Itoa(i))
	}
	var rates []string
	for i := range min(n, 100) {
		rates = append(rates, fmt.Sprintf("%.4f", 0.0001*float64(i+1)))
	}
	text := "project: sweeps\nagent: supervised\nepochs: 100\nseed: [" + strings.Join(seeds, ", ") + "]\noptimizer:\n  lr: [" + strings.Join(rates, ", ") +
		"]\ncvlab:\n  command: \"true\"\n  gpus: 1\n"
	added, err := c.Add(ctx, api.AddRequest{Config: text, Hold: hold})
	s.lab.Mustf(err, "submit a sweep")
	return added.Experiments[0].ID
}

func (s *scaled) bulk(ctx context.Context, c *client.Client, action string, sweep uint64) {
	_, err := c.Bulk(ctx, api.BulkRequest{Action: action, Select: &api.BulkSelect{Sweep: sweep}})
	s.lab.Mustf(err, "%s a sweep", action)
}

// queue compares submissions with and without a long queue, in turns: what else the computer does is shared by both.
func (s *scaled) queue(ctx context.Context) {
	leads, _ := s.lab.Leader(ctx)
	c, clients := s.lab.Client(leads), newWriters(s.lab, leads, 8, heldRecord())
	sweep := s.sweep(ctx, c, s.pending, true)
	name := fmt.Sprintf("time per submission with %d pending, relative to none", s.pending)
	s.b.r.figure(row{Part: "scale", Name: name, Unit: "%"})
	// The queue stands held, released, released, held, held …: what else the computer does falls on both alike.
	for i := range s.rounds {
		var rate [2]float64 // with none waiting, and with all
		for j := range rate {
			waits := (i + j) % 2
			took, whole := measureRate(ctx, s.lab, clients, scaleWrites)
			rate[waits] = float64(len(took)) / whole.Seconds()
			if j == 0 {
				s.bulk(ctx, c, [2]string{"release", "hold"}[waits], sweep)
			}
		}
		s.b.r.add("scale", name, 100*rate[0]/rate[1])
		s.b.Logf("scale: %.0f submissions/s with none pending, %.0f with %d", rate[0], rate[1], s.pending)
	}
	s.waiting = s.pending
	if s.rounds%2 == 0 { // else they wait already
		s.bulk(ctx, c, "release", sweep)
	}
}

// fill adds sweeps that have ended without a run, which is all that can be made in numbers within minutes.
func (s *scaled) fill(ctx context.Context) {
	leads, _ := s.lab.Leader(ctx)
	c := s.lab.Client(leads)
	began := time.Now()
	for s.ended < s.experiments {
		n := min(s.experiments-s.ended, scaleSweep)
		s.bulk(ctx, c, "cancel", s.sweep(ctx, c, n, true))
		s.ended += n
	}
	s.b.Logf("scale: %d finished experiments; creating and cancelling the last ones took %v", s.ended, time.Since(began).Round(time.Second))
}

// lists asks as the pages do, and for all that an answer may have.
func (s *scaled) lists(ctx context.Context) {
	leads, others := s.lab.Leader(ctx)
	nodes := append(slices.Clone(others), leads)
	me, err := s.lab.Client(leads).Me(ctx)
	s.lab.Must(err)
	for _, q := range []struct{ name, query string }{
		{"one page", "limit=200"},
		{"the queue", "limit=10000&status=pending&sort=queue"},
		{"one page, sorted by a result", "limit=200&sort=-metrics.val_acc"},
		{"a search", "limit=200&text=" + url.QueryEscape("val_acc>0.9 loss<0.05 user:"+me.User)},
		{"all imported", "limit=10000&project=" + scaleProject},
		{"all imported, sorted by a result", "limit=10000&project=" + scaleProject + "&sort=-metrics.val_acc"},
	} {
		name := s.size() + ": " + q.name
		s.b.r.figure(row{Part: "scale", Name: name, Unit: "ms"})
		before := measureAll(s.lab)
		for i := range scaleAsk {
			began := time.Now()
			status, text, err := s.lab.Get(ctx, nodes[i%len(nodes)], "/api/queue?"+q.query)
			s.lab.Must(err)
			if status != http.StatusOK {
				s.lab.Must(fmt.Errorf("%s: status %d: %.200s", q.name, status, text))
			}
			s.b.r.add("scale", name, lab.Millis(time.Since(began)))
		}
		used := time.Duration(0)
		for i, after := range measureAll(s.lab) {
			used += after.cpu - before[i].cpu
		}
		s.b.r.figure(row{Part: "scale", Name: name + ", CPU", Unit: "ms"})
		s.b.r.add("scale", name+", CPU", lab.Millis(used)/scaleAsk)
	}
}

// snapshots goes on submitting until every node has written a snapshot of all, and tells how long somebody waits who submits one after
// the other. Between these, others make the log grow, since a snapshot needs eight thousand entries.
func (s *scaled) snapshots(ctx context.Context) {
	leads, _ := s.lab.Leader(ctx)
	all, err := s.lab.Status(ctx, leads)
	s.lab.Must(err)
	clients := newWriters(s.lab, leads, 8, heldRecord())
	s.b.r.figure(row{Part: "scale", Name: "submission while snapshots are written", Unit: "ms"})
	began := time.Now()
	added := 0
	for !s.dumped(all.Index) {
		if time.Since(began) > scaleDump {
			s.lab.Must(fmt.Errorf("some nodes wrote no complete snapshot within %v", scaleDump))
		}
		crowd, _, err := saturate(ctx, clients, 300*time.Millisecond)
		s.lab.Must(err)
		took, _, err := saturate(ctx, clients[:1], 700*time.Millisecond)
		s.lab.Must(err)
		s.b.r.add("scale", "submission while snapshots are written", millis(took)...)
		added += len(crowd) + len(took)
	}
	s.b.Logf("scale: every node has a complete snapshot after %v and %d more experiments of 1 KiB each", time.Since(began).Round(time.Second), added)
}

// dumped says whether each node has a finished snapshot that is not older than the log index.
func (s *scaled) dumped(index uint64) bool {
	for _, m := range s.lab.Nodes {
		files, _ := filepath.Glob(filepath.Join(m.Dir, "raft", "snapshots", "*-*-*", "seal")) // the pattern is right
		newest := uint64(0)
		for _, f := range files {
			parts := strings.Split(filepath.Base(filepath.Dir(f)), "-") // TERM-INDEX-TIME
			if at, err := strconv.ParseUint(parts[1], 10, 64); err == nil {
				newest = max(newest, at)
			}
		}
		if newest < index {
			return false
		}
	}
	return true
}

// restart kills each node once, and tells how long it takes from its start to a list of all.
func (s *scaled) restart(ctx context.Context) {
	name := s.size() + ": restart to the first list"
	s.b.r.figure(row{Part: "scale", Name: name, Unit: "ms"})
	s.b.r.figure(row{Part: "scale", Name: name + ", CPU", Unit: "ms"})
	for _, m := range s.lab.Nodes {
		before, err := s.lab.Status(ctx, m)
		s.lab.Must(err)
		s.lab.Must(m.Kill())
		began := time.Now()
		s.lab.Restart(m)
		s.lab.Until(ctx, scaleBack, m.Name+" to respond", func() bool {
			if now, err := s.lab.Status(ctx, m); err != nil || now.Index < before.Index {
				return false
			}
			status, _, err := s.lab.Get(ctx, m, "/api/queue?limit=200")
			return err == nil && status == http.StatusOK
		})
		s.b.r.add("scale", name, lab.Millis(time.Since(began)))
		used, err := measureProcess(m.Daemon().Process.Pid)
		s.lab.Must(err)
		s.b.r.add("scale", name+", CPU", lab.Millis(used.cpu))
		s.lab.WaitHealthyBusy(ctx)
	}
}

// resident tells what nodes hold now, and held at most since their start: while they wrote a snapshot, or read one.
func (s *scaled) resident(ctx context.Context) {
	leads, _ := s.lab.Leader(ctx)
	for _, m := range s.lab.Nodes {
		role := "follower"
		if m == leads {
			role = "leader"
		}
		now, most, err := measureMemory(m.Daemon().Process.Pid)
		s.lab.Must(err)
		for name, v := range map[string]float64{"resident memory": now, "peak resident memory": most} {
			name = fmt.Sprintf("%s: %s, %s", s.size(), role, name)
			s.b.r.figure(row{Part: "scale", Name: name, Unit: "MB"})
			s.b.r.add("scale", name, v)
		}
	}
}
