package main

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
)

// memoryPart measures the memory that each node permanently retains per experiment that has
// actually run.
type memoryPart struct {
	b            *bench
	jobs, rounds int
	alone        bool
}

// shortTraining writes a curve of five metrics and a checkpoint.
const shortTraining = `printf 'step,loss,acc,val_loss,val_acc,lr\n1,2,0.1,2.1,0.1,0.01\n2,1,0.5,1.2,0.4,0.01\n' >metrics.csv
echo $$ >"$CVLAB_CKPT_DIR/.last" && mv "$CVLAB_CKPT_DIR/.last" "$CVLAB_CKPT_DIR/last.pt"`

func (b *bench) memoryCommand() *cobra.Command {
	p := memoryPart{b: b}
	c := b.part("memory", "Measure memory growth per finished experiment with metrics and a checkpoint, on three nodes",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.jobs, "jobs", 2000, "jobs per round")
	c.Flags().IntVar(&p.rounds, "rounds", 3, "number of measured rounds, after one warm-up round")
	c.Flags().BoolVar(&p.alone, "alone", false, "submit jobs individually instead of as one sweep")
	lab.RequireSweepSize(c, "jobs", &p.jobs)
	lab.RequirePositive(c, "rounds", &p.rounds)
	return c
}

func (p memoryPart) measure(ctx context.Context) error {
	const own, all = "anonymous memory per node and run", "resident memory per node and run"
	p.b.r.figure(row{Part: "memory", Name: own, Unit: "KiB"})
	p.b.r.figure(row{Part: "memory", Name: all, Unit: "KiB"})
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		var first, last []usageOf
		for round := range 1 + p.rounds {
			p.run(ctx, l)
			waitQuiet(ctx, l)
			last = leastMemory(ctx, l)
			if round == 0 {
				first = last
			}
			p.b.Logf("memory: after %d runs the nodes have %.1f, %.1f and %.1f MB of anonymous memory", (round+1)*p.jobs, last[0].own, last[1].own, last[2].own)
		}
		toKiB := 1e6 / 1024 / float64(p.rounds*p.jobs)
		for i := range last {
			p.b.r.add("memory", own, (last[i].own-first[i].own)*toKiB)
			p.b.r.add("memory", all, (last[i].rss-first[i].rss)*toKiB)
		}
	})
}

func (p memoryPart) run(ctx context.Context, l *lab.Cluster) {
	if !p.alone {
		runSweep(ctx, l, p.jobs, "sh", "-c", shortTraining)
		return
	}
	leads, _ := l.Leader(ctx)
	c := l.Client(leads)
	began := time.Now()
	for i := range p.jobs {
		_, err := c.Add(ctx, api.AddRequest{Command: []string{"sh", "-c", shortTraining, strconv.Itoa(i)}})
		l.Mustf(err, "submit a job")
	}
	waitCompleted(ctx, l, leads, began)
}

// leastMemory returns each node's minimum private memory over a few idle seconds. A node releases
// garbage only some time after its last work, and an earlier first reading would hide its growth.
// For mapped files it uses the median, because a release lowers them only briefly.
func leastMemory(ctx context.Context, l *lab.Cluster) []usageOf {
	const readings = 15 // 1 s apart; the archive works until 10 s after a run
	least := measureAll(l)
	mapped := make([][]float64, len(l.Nodes))
	for range readings {
		l.Must(backoff.Sleep(ctx, time.Second))
		for i, now := range measureAll(l) {
			least[i].own = min(least[i].own, now.own)
			mapped[i] = append(mapped[i], now.rss-now.own)
		}
	}
	for i := range least {
		least[i].rss = least[i].own + summarize(mapped[i]).Median
	}
	return least
}
