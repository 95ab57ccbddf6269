package capacity

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// SchedulingCommand returns "cvlab admin scheduling".
func SchedulingCommand(env *cli.Env) *cobra.Command {
	var order, packing, slicing, outside string
	var minSlice api.Duration
	c := &cobra.Command{
		Use:   "scheduling",
		Short: "Show or change the queue order, GPU packing and time-slicing",
		Long: `Show the scheduling settings. Administrators can change them with the flags.
Learn more: cvlab help scheduling`,
		Example: `  cvlab admin scheduling --time-slicing on --min-slice 1h`,
		Args:    cli.NoArgs,
	}
	c.RunE = cli.Request(env, func(ctx context.Context, server *client.Client, _ []string) (s api.Scheduling, err error) {
		change := api.SchedulingPatch{Order: order}
		if order != "" && !slices.Contains(fsm.QueueOrders(), fsm.QueueOrder(order)) {
			return s, exitcode.Usagef("Invalid --order: expected fair, shortest or submitted")
		}
		if change.Packing, err = onOrOff("packing", packing); err != nil {
			return s, err
		}
		if change.TimeSlicing, err = onOrOff("time-slicing", slicing); err != nil {
			return s, err
		}
		if change.AvoidOutside, err = onOrOff("avoid-outside", outside); err != nil {
			return s, err
		}
		if c.Flags().Changed("min-slice") {
			change.MinSlice = &minSlice
		}
		if change == (api.SchedulingPatch{}) {
			return server.Scheduling(ctx)
		}
		return server.PatchScheduling(ctx, change)
	}, printScheduling)
	c.Flags().StringVar(&order, "order", "", "queue order within a priority: fair, shortest or submitted")
	c.Flags().StringVar(&packing, "packing", "", "let small runs share a GPU: on or off")
	c.Flags().StringVar(&slicing, "time-slicing", "", "pause long resumable runs at a checkpoint to let shorter ones start: on or off")
	c.Flags().Var(&minSlice, "min-slice", "how long a run keeps its GPUs before it may be paused, such as 30m")
	c.Flags().StringVar(&outside, "avoid-outside", "", "keep runs off GPUs that someone uses outside the queue: on or off")
	return c
}

// onOrOff parses the value of a switch. It returns nil if the flag was not given.
func onOrOff(flag, value string) (*bool, error) {
	if value == "" {
		return nil, nil
	}
	choice, err := api.ParseChoice(value)
	if err != nil || choice == api.Auto {
		return nil, exitcode.Usagef("Invalid --%s: expected on or off", flag)
	}
	return new(choice == api.Yes), nil
}

func printScheduling(ios *term.IO, s api.Scheduling) error {
	order := map[fsm.QueueOrder]string{
		fsm.OrderFair:      "favors users with less recent usage, short runs and long waits",
		fsm.OrderShortest:  "favors short runs and long waits",
		fsm.OrderSubmitted: "first come, first served",
	}[fsm.QueueOrder(s.Order)]
	packing := "off: runs never share a GPU"
	if s.Packing {
		packing = "on: small runs may share a GPU"
	}
	slicing := "off: runs are never paused"
	if s.TimeSlicing {
		slicing = "on: a resumable run may be paused at a checkpoint to let a shorter one start"
	}
	outside := "off: a run may start on a GPU that is used outside the queue if half of its memory is free"
	if s.AvoidOutside {
		outside = "on: runs wait until nobody else has used a GPU outside the queue for ten minutes"
	}
	minSlice := api.DurationText(time.Duration(s.MinSlice * float64(time.Second)))
	return ios.DoneLines(s, fmt.Sprintf("order         %s: %s\npacking       %s\ntime-slicing  %s\nmin-slice     %s\navoid-outside %s",
		s.Order, order, packing, slicing, minSlice, outside))
}
