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
		Short: "Show or change the order of the queue, and whether small experiments share GPUs",
		Long:  "scheduling shows the settings of the queue. Administrators change them with the flags. More: cvlab help scheduling",
		Args:  cli.ExactArgs(0, "only flags"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Scheduling, error) {
			change := api.SchedulingPatch{Order: order}
			switch {
			case order != "" && !slices.Contains(fsm.QueueOrders(), fsm.QueueOrder(order)):
				return api.Scheduling{}, exitcode.Usagef("--order takes fair, shortest or submitted")
			case packing == "on", packing == "off":
				change.Packing = new(packing == "on")
			case packing != "":
				return api.Scheduling{}, exitcode.Usagef("--packing takes on or off")
			case order == "":
				return c.Scheduling(ctx)
			}
			return c.PatchScheduling(ctx, change)
		}, printScheduling),
	}
	c.Flags().StringVar(&order, "order", "", "who goes first within a priority: fair, shortest or submitted")
	c.Flags().StringVar(&packing, "packing", "", "on or off: whether small experiments may share a GPU")
	return c
}

func printScheduling(ios *term.IO, s api.Scheduling) error {
	order := map[fsm.QueueOrder]string{
		fsm.OrderFair:      "people who have used less go first, and so do short runs and those that have waited long",
		fsm.OrderShortest:  "short runs go first, and those that have waited long",
		fsm.OrderSubmitted: "first come, first served",
	}[fsm.QueueOrder(s.Order)]
	packing := "off: each experiment has its GPUs to itself"
	if s.Packing {
		packing = "on: small experiments may share a GPU"
	}
	text := fmt.Sprintf("order    %s: %s\npacking  %s", s.Order, order, packing)
	if !s.Available {
		text += "\nthese can be changed once the upgrade of all machines is finished: see cvlab cluster"
	}
	return ios.DoneLines(s, text)
}
