package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// loadPart lets a cluster of three work hard for a while and looks whether it stays calm: the same leader, the same
// processes, quick answers.
type loadPart struct {
	b      *bench
	length time.Duration
}

// The load: what a busy lab does, and more.
const (
	loadSubmitters = 20
	loadEvery      = 200 * time.Millisecond // of each submitter
	loadShort      = 30                     // short jobs in the queue or running, all the time
	loadLong       = 4                      // jobs that run all the time
	loadWatchers   = 2                      // event streams
	loadCancels    = 0.05                   // share of submissions that are cancelled at once
	loadReads      = 0.10                   // share of submissions after which a consistent read follows
)

func (b *bench) loadCommand() *cobra.Command {
	p := loadPart{b: b}
	c := b.part("load", "Measure leader stability, job survival and latency under sustained load",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().DurationVar(&p.length, "length", 10*time.Minute, "duration of the load")
	lab.RequireDuration(c, "length", &p.length)
	return c
}

func (p loadPart) measure(ctx context.Context) error {
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		w := &working{lab: l, b: p.b, jobs: p.b.newJobs(l, "load")}
		w.run(ctx, p.length)
	})
}

// working is one cluster under load.
type working struct {
	lab  *lab.Cluster
	b    *bench
	jobs *workload.Jobs

	mu            sync.Mutex
	writes, reads []time.Duration
	events, short int
}

func (w *working) run(ctx context.Context, length time.Duration) {
	var long []uint64 // jobs that run all the time
	for range loadLong {
		long = append(long, w.jobs.Start(ctx, "", 24*3600, 0))
	}
	before, err := w.lab.Status(ctx, w.lab.Nodes[0])
	w.lab.Must(err)
	used, began := measureAll(w.lab), time.Now()
	w.work(ctx, length)
	after, err := w.lab.Status(ctx, w.lab.Nodes[0])
	w.lab.Must(err)
	w.report(float64(after.Term-before.Term), used, measureAll(w.lab), time.Since(began))
	w.checkLong(ctx, long)
}

func (w *working) report(changes float64, before, after []usageOf, took time.Duration) {
	r := w.b.r
	r.figure(row{Part: "load", Name: "leader changes", Unit: "", Bars: []bar{{Of: "max", Less: 1}}})
	r.add("load", "leader changes", changes)
	r.figure(row{Part: "load", Name: "submission or cancel", Unit: "ms"})
	r.add("load", "submission or cancel", millis(w.writes)...)
	r.figure(row{Part: "load", Name: "consistent read", Unit: "ms"})
	r.add("load", "consistent read", millis(w.reads)...)
	for i := range after {
		r.figure(row{Part: "load", Name: "CPU per node", Unit: "% of a core"})
		r.add("load", "CPU per node", 100*(after[i].cpu-before[i].cpu).Seconds()/took.Seconds())
		r.figure(row{Part: "load", Name: "resident memory", Unit: "MB"})
		r.add("load", "resident memory", after[i].rss)
	}
	w.b.Logf("load: %s: %d writes, %d consistent reads, %d short jobs, %d events; the leader changed %.0f times",
		took.Round(time.Second), len(w.writes), len(w.reads), w.short, w.events, changes)
}

// checkLong demands that they run on as they began: the same attempt, one process, no testimony missing.
func (w *working) checkLong(ctx context.Context, ids []uint64) {
	h := w.jobs.History()
	all := []error{h.CheckAttempts()}
	for _, id := range ids {
		d, err := w.lab.Detail(ctx, w.lab.Nodes[0], id)
		if err == nil && (d.Status != fsm.Running || d.Attempt != 1) {
			err = fmt.Errorf("experiment %d is %s in attempt %d, but should have run undisturbed:%s", id, d.Status, d.Attempt, lab.DescribeAttempts(d))
		}
		all = append(all, err)
	}
	w.lab.Must(errors.Join(all...))
}

// work does everything at once until during ends. Calls go on a little longer than that, so that none is cut off.
func (w *working) work(ctx context.Context, length time.Duration) {
	during, stop := context.WithTimeout(ctx, length)
	defer stop()
	var g sync.WaitGroup
	for i := range loadSubmitters {
		g.Go(func() { w.lab.Must(w.submit(ctx, during, w.client(i), rand.New(rand.NewPCG(uint64(i), 2)))) })
	}
	for i := range loadWatchers {
		g.Go(func() { w.lab.Must(w.watch(during, w.client(i))) })
	}
	g.Go(func() { w.lab.Must(w.feed(ctx, during, w.client(0))) })
	w.lab.Wait(&g)
	w.lab.Must(context.Cause(ctx))
}

func (w *working) client(i int) *client.Client {
	return w.lab.Client(w.lab.Nodes[i%len(w.lab.Nodes)], w.lab.Nodes[(i+1)%len(w.lab.Nodes)])
}

// submit is one person's script: held submissions at a steady pace, some taken back, some looked at.
func (w *working) submit(ctx, during context.Context, c *client.Client, rnd *rand.Rand) error {
	for {
		if backoff.Sleep(during, between(loadEvery/2, 3*loadEvery/2)) != nil {
			return nil
		}
		began := time.Now()
		added, err := c.Add(ctx, workload.Held())
		if err != nil {
			return fmt.Errorf("submit under load: %w", err)
		}
		w.took(&w.writes, began)
		if rnd.Float64() < loadCancels {
			began := time.Now()
			if _, err := c.Cancel(ctx, added.Experiments[0].ID, ""); err != nil {
				return fmt.Errorf("cancel under load: %w", err)
			}
			w.took(&w.writes, began)
		}
		if rnd.Float64() < loadReads {
			began := time.Now()
			path := fmt.Sprintf("/api/queue/%d?consistent=1", added.Experiments[0].ID)
			status, text, err := w.lab.Get(ctx, w.lab.Nodes[rnd.IntN(len(w.lab.Nodes))], path)
			if err != nil || status != http.StatusOK {
				return fmt.Errorf("read under load: %w", errors.Join(err, fmt.Errorf("status %d: %s", status, text)))
			}
			w.took(&w.reads, began)
		}
	}
}

func (w *working) took(of *[]time.Duration, began time.Time) {
	d := time.Since(began)
	w.mu.Lock()
	defer w.mu.Unlock()
	*of = append(*of, d)
}

// watch is a browser that follows everything.
func (w *working) watch(during context.Context, c *client.Client) error {
	err := c.Events(during, 0, func(api.Event) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.events++
		return nil
	})
	if during.Err() != nil {
		return nil
	}
	return fmt.Errorf("follow events under load: %w", err)
}

// feed keeps short jobs in the queue.
func (w *working) feed(ctx, during context.Context, c *client.Client) error {
	for {
		q, err := c.Queue(ctx, api.QueueQuery{Limit: 1})
		if err != nil {
			return fmt.Errorf("count jobs under load: %w", err)
		}
		for n := q.Counts[fsm.Pending] + q.Counts[fsm.Running] - loadLong; n < loadShort; n++ {
			if _, err := c.Add(ctx, api.AddRequest{Command: []string{"sh", "-c", "sleep $((1 + $$ % 4)); seq 1000"}}); err != nil {
				return fmt.Errorf("submit a job under load: %w", err)
			}
			w.short++
		}
		if backoff.Sleep(during, 300*time.Millisecond) != nil {
			return nil
		}
	}
}
