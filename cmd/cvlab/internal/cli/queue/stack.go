package queue

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func stackCommand(env *cli.Env) *cobra.Command {
	var attempt int
	cmd := cli.ExperimentCommand(env, "stack", "Show the Python stacks of a run's ranks and workers",
		func(ctx context.Context, c *client.Client, id uint64) (api.Stacks, error) {
			return c.Stacks(ctx, id, attempt)
		},
		func(ios *term.IO, _ uint64, s api.Stacks) error {
			_, err := fmt.Fprint(ios.Stdout, term.PlainLines(s.Text(time.Now())))
			return err
		})
	cmd.Long = `Show the Python stacks of a run's ranks and workers, on all of its machines.
The run continues. For an attempt that has ended, show the stacks that were
saved when it stalled. Learn more: cvlab help troubleshooting#stalled-runs`
	cmd.Flags().IntVar(&attempt, "attempt", 0, "attempt number (default: the running attempt, or else the last one that stalled)")
	return cmd
}
