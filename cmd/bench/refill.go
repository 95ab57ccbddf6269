package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// refillPart measures how long a GPU is idle between two jobs while more are waiting.
type refillPart struct {
	b      *bench
	nodes  int
	jobs   int
	length time.Duration // of a job
}

// refillLength is how long a job lasts.
const refillLength = 500 * time.Millisecond

func (b *bench) refillCommand() *cobra.Command {
	p := refillPart{b: b, nodes: 3}
	c := b.part("refill", "Measure the gap between two jobs on the same GPU, and the share of time that GPUs are busy",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.jobs, "jobs", 120, "number of jobs, spread over the GPUs of three nodes")
	c.Flags().DurationVar(&p.length, "length", refillLength, "duration of each job")
	lab.RequirePositive(c, "jobs", &p.jobs)
	lab.RequireDuration(c, "length", &p.length)
	return c
}

func (p refillPart) measure(ctx context.Context) error {
	p.b.r.figure(row{Part: "refill", Name: "job exit to next start", Unit: "ms"})
	p.b.r.figure(row{Part: "refill", Name: "GPUs busy", Unit: "share"})
	dir := filepath.Join(p.b.Dir, fmt.Sprintf("refill%d", p.b.Clusters.Load()))
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("create the directory for timestamps: %w", err)
	}
	return p.b.withLab(ctx, p.nodes, nil, func(ctx context.Context, l *lab.Cluster) {
		l.Must(p.submit(ctx, l.Client(l.Nodes[0]), dir))
		marks, err := p.collect(ctx, dir)
		l.Must(err)
		r := refills(marks)
		if want := p.nodes * p.b.GPUs; r.Slots != want && p.jobs >= want {
			p.b.Logf("refill: only %d of %d GPUs were used", r.Slots, want)
		}
		if r.Overlaps > 0 {
			l.Must(fmt.Errorf("%d jobs started on a GPU before the previous job had exited; this is a correctness bug", r.Overlaps))
		}
		p.b.r.add("refill", "job exit to next start", millis(r.Gaps)...)
		p.b.r.add("refill", "GPUs busy", r.Busy)
		s := summarize(millis(r.Gaps))
		p.b.Logf("refill: %d jobs of %v on %d GPUs: gap %.1f ms p50, %.1f ms p99; GPUs busy %.1f %% of the time",
			len(marks), p.length, r.Slots, s.Median, s.P99, 100*r.Busy)
	})
}

// shellStamp writes a mark like stamp. This program takes longer to start and to end than the whole gap should.
const shellStamp = `start=${EPOCHREALTIME/[.,]/}; sleep "$1"
printf '{"node":"%s","slot":"%s","start":%s000,"end":%s000}' "$CVLAB_NODE" "$CUDA_VISIBLE_DEVICES" "$start" "${EPOCHREALTIME/[.,]/}" >"$0"`

// submit submits all jobs, a few at a time: the queue must be there before the first jobs end.
func (p refillPart) submit(ctx context.Context, c *client.Client, dir string) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(8)
	for i := range p.jobs {
		g.Go(func() error {
			argv := []string{"bash", "-c", shellStamp, p.file(dir, i), fmt.Sprint(p.length.Seconds())}
			if _, err := c.Add(ctx, api.AddRequest{Command: argv}); err != nil {
				return fmt.Errorf("submit job %d: %w", i+1, err)
			}
			return nil
		})
	}
	return g.Wait()
}

func (p refillPart) file(dir string, i int) string {
	return filepath.Join(dir, fmt.Sprintf("job%d", i))
}

func (p refillPart) collect(ctx context.Context, dir string) ([]mark, error) {
	marks := make([]mark, 0, p.jobs)
	for i := range p.jobs {
		m, err := waitMark(ctx, p.file(dir, i)) // in the order of submission, so each wait is short
		if err != nil {
			return nil, err
		}
		marks = append(marks, m)
	}
	return marks, nil
}
