package capacity

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func schedulingCommand(env *cli.Env) *cobra.Command {
	var order, packing string
	c := &cobra.Command{
		Use:   "scheduling",
		Short: "Show or change the queue order and GPU packing",
		Long: `Show the scheduling settings. Administrators can change them with the flags.
Learn more: cvlab help scheduling`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Scheduling, error) {
			change := api.SchedulingPatch{Order: order}
			switch {
			case order != "" && !slices.Contains(fsm.QueueOrders(), fsm.QueueOrder(order)):
				return api.Scheduling{}, exitcode.Usagef("Invalid --order: expected fair, shortest or submitted")
			case packing == "on", packing == "off":
				change.Packing = new(packing == "on")
			case packing != "":
				return api.Scheduling{}, exitcode.Usagef("Invalid --packing: expected on or off")
			case order == "":
				return c.Scheduling(ctx)
			}
			return c.PatchScheduling(ctx, change)
		}, printScheduling),
	}
	c.Flags().StringVar(&order, "order", "", "queue order within a priority: fair, shortest or submitted")
	c.Flags().StringVar(&packing, "packing", "", "let small experiments share a GPU: on or off")
	return c
}

func printScheduling(ios *term.IO, s api.Scheduling) error {
	order := map[fsm.QueueOrder]string{
		fsm.OrderFair:      "favors users with less recent usage, short runs and long waits",
		fsm.OrderShortest:  "favors short runs and long waits",
		fsm.OrderSubmitted: "first come, first served",
	}[fsm.QueueOrder(s.Order)]
	packing := "off: experiments never share a GPU"
	if s.Packing {
		packing = "on: small experiments may share a GPU"
	}
	text := fmt.Sprintf("order    %s: %s\npacking  %s", s.Order, order, packing)
	if !s.Available {
		text += "\nThese settings can be changed after all machines are upgraded. Check progress: cvlab cluster"
	}
	return ios.DoneLines(s, text)
}
