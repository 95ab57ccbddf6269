package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/trainer"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// searchPart compares the search of "cvlab example search" with a grid over the same ranges.
type searchPart struct {
	b     *bench
	seeds int
	epoch time.Duration
	with  []string // search settings
}

// The grid covers the endpoints of the search's ranges with typical steps in between: a factor of
// about 3 for the learning rate and 2 for the width. With both optimizers that makes 36 runs.
const (
	gridRates  = "lr=[0.0003, 0.001, 0.003, 0.01, 0.03, 0.1]"
	gridWidths = "hidden=[16, 32, 64]"
)

func (b *bench) searchCommand() *cobra.Command {
	p := searchPart{b: b}
	c := b.part("search", "Measure best accuracy and GPU time of a search over the built-in example, compared with a grid", func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.seeds, "seeds", 5, "number of seeds, starting at 1; each seeds the search and all its training runs")
	c.Flags().DurationVar(&p.epoch, "epoch", 250*time.Millisecond, "minimum duration of an epoch")
	c.Flags().StringArrayVar(&p.with, "search", nil, "override a search setting, such as stop=median (repeatable)")
	lab.RequirePositive(c, "seeds", &p.seeds)
	lab.RequireDuration(c, "epoch", &p.epoch)
	return c
}

// cost holds a sweep's best result and its resource usage.
type cost struct {
	best, seconds   float64
	epochs, stopped int
}

func (p searchPart) measure(ctx context.Context) error {
	p.b.r.figure(row{Part: "search", Name: "accuracy below the grid's", Unit: "points", Bars: []bar{{Of: "median", Less: 1}}})
	p.b.r.figure(row{Part: "search", Name: "GPU time relative to the grid", Unit: "share", Bars: []bar{{Of: "median", Less: 0.4}}})
	p.b.r.figure(row{Part: "search", Name: "epochs relative to the grid", Unit: "share"})
	return p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) {
		c := l.Client(l.Nodes[0])
		for seed := 1; seed <= p.seeds; seed++ {
			common := []string{
				"seed=" + strconv.Itoa(seed), fmt.Sprint("epoch_seconds=", p.epoch.Seconds()),
				"cvlab.command=[" + strconv.Quote(p.b.Program) + ", example, --config, config.yaml]",
			}
			grid, err := p.sweep(ctx, c, api.AddRequest{Set: append([]string{"cvlab.search=null", gridRates, gridWidths}, common...)})
			l.Mustf(err, "the grid of seed %d", seed)
			found, err := p.sweep(ctx, c, api.AddRequest{Set: common, Search: append([]string{"seed=" + strconv.Itoa(seed)}, p.with...)})
			l.Mustf(err, "the search of seed %d", seed)
			p.b.r.add("search", "accuracy below the grid's", 100*(grid.best-found.best))
			p.b.r.add("search", "GPU time relative to the grid", found.seconds/grid.seconds)
			p.b.r.add("search", "epochs relative to the grid", float64(found.epochs)/float64(grid.epochs))
			p.b.Logf("search: seed %d: grid %.2f %% in %.0f GPU s and %d epochs; search %.2f %% in %.0f GPU s and %d epochs, %d trials stopped early",
				seed, 100*grid.best, grid.seconds, grid.epochs, 100*found.best, found.seconds, found.epochs, found.stopped)
		}
	})
}

// sweep submits the example config with the overrides in r, waits for all its experiments and sums
// their usage.
func (p searchPart) sweep(ctx context.Context, c *client.Client, r api.AddRequest) (cost, error) {
	r.Config = trainer.SearchConfig()
	added, err := c.Add(ctx, r)
	if err != nil {
		return cost{}, fmt.Errorf("submit: %w", err)
	}
	var sum cost
	for _, e := range added.Experiments {
		d, err := awaitEnd(ctx, c, e.ID)
		if err != nil {
			return cost{}, err
		}
		if d.Status != fsm.Completed && !d.StoppedEarly {
			return cost{}, fmt.Errorf("experiment %d is %s: %s", e.ID, d.Status, d.Message)
		}
		curves, err := c.Metrics(ctx, e.ID, 0, 0, "accuracy")
		if err != nil {
			return cost{}, fmt.Errorf("read the accuracy of experiment %d: %w", e.ID, err)
		}
		if len(curves.Series) != 1 {
			return cost{}, fmt.Errorf("experiment %d recorded no accuracy", e.ID)
		}
		sum.best = max(sum.best, float64(curves.Series[0].Most))
		sum.seconds += float64(d.GPUSeconds)
		sum.epochs += int(curves.Series[0].Count)
		if d.StoppedEarly {
			sum.stopped++
		}
	}
	return sum, nil
}

func awaitEnd(ctx context.Context, c *client.Client, id uint64) (api.Detail, error) {
	for {
		d, err := c.Get(ctx, id)
		if err != nil || d.Status.Ended() {
			return d, err
		}
		if err := backoff.Sleep(ctx, 500*time.Millisecond); err != nil {
			return d, err
		}
	}
}
