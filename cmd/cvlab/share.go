package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) shareCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "share",
		Short: "Show the recent GPU hours of people and projects, by which fair share orders the queue",
		Args:  exactly(0, "no argument"),
		RunE:  asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.Shares, error) { return c.Shares(ctx) }, p.printShares),
	}
}

func (p *program) printShares(x api.Shares) error {
	if len(x.People) == 0 {
		return p.done(x, "nobody has used a GPU lately, and nothing waits")
	}
	t := newTable(p.stdout, "WHO", "GPU HOURS", "SHARE", "GPUS NOW", "WAITING")
	rows := func(prefix string, list []api.Share) {
		for _, s := range list {
			t.row(prefix+s.Name, fmt.Sprintf("%.2f", s.GPUSeconds/3600), fmt.Sprintf("%s %3.0f%%", bar(100*s.Fraction), 100*s.Fraction), fmt.Sprint(s.GPUs), fmt.Sprint(s.Waiting))
		}
	}
	rows("", x.People)
	rows("project ", x.Projects)
	if err := t.flush(); err != nil {
		return err
	}
	effect := "within a priority, who has used less goes earlier"
	if x.Order != string(fsm.OrderFair) {
		effect = "the queue does not go by them now: see cvlab scheduling"
	}
	_, err := fmt.Fprintf(p.stdout, "\nGPU hours count half after %.0f days; %s\n", x.HalfLife/86400, effect)
	return err
}
