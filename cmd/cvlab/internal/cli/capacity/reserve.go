package capacity

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func reserveCommand(env *cli.Env) *cobra.Command {
	var q api.ReserveRequest
	var from, to string
	c := &cobra.Command{
		Use:   "reserve [MACHINE...]",
		Short: "Reserve machines for a user or for maintenance, or list reservations",
		Long: `Keep other users' runs off some machines for a period. Without arguments, list the
reservations. Administrators can reserve for any user; users who may use urgent priority can
reserve for themselves.

Times are in your time zone. Examples:
  ` + timeExamples + `
A time of day means its next occurrence. A duration counts from now, except in --to when --from
is a date or a time of day: then it counts from --from. Learn more: cvlab help scheduling`,
		Example: `  cvlab gpu reserve gpu1 --from 14:00 --to 18:00 --for ana
  cvlab gpu reserve gpu1 gpu2 --from "tomorrow 9:00" --to +2h --maintenance --note "new driver"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && from+to+q.For+q.Note == "" && !q.Maintenance {
				return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.ReservationsAnswer, error) {
					return c.Reservations(ctx)
				}, printReservations)(cmd, args)
			}
			switch {
			case len(args) == 0 || to == "":
				return exitcode.Usagef("Missing machine or end time. Example: cvlab gpu reserve gpu1 --to 18:00")
			case q.Maintenance && q.For != "":
				return exitcode.Usagef("--for and --maintenance cannot be combined")
			}
			var err error
			if q.From, q.To, err = readPeriod(from, to, time.Now()); err != nil {
				return err
			}
			q.Nodes = args
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Reserved, error) {
				return c.Reserve(ctx, q)
			}, printReserved)(cmd, args)
		},
	}
	c.Flags().StringVar(&from, "from", "", "start time (default: now)")
	c.Flags().StringVar(&to, "to", "", "end time")
	c.Flags().StringVar(&q.For, "for", "", "user who may use the machines (default: you)")
	c.Flags().BoolVar(&q.Maintenance, "maintenance", false, "block the machines for all users")
	c.Flags().StringVar(&q.Note, "note", "", "reason for the reservation, visible to all users")
	return c
}

func reservedText(r api.Reservation, now time.Time) string {
	from := ""
	if !r.Active {
		from = " from " + api.ClockText(r.From, now)
	}
	return fmt.Sprintf("for %s%s until %s", cmp.Or(r.For, "maintenance"), from, api.ClockText(r.To, now))
}

func printReserved(ios *term.IO, r api.Reserved) error {
	fmt.Fprintf(ios.Stdout, "reservation %d: %s %s\n", r.ID, term.Plain(strings.Join(r.Nodes, ", ")), term.Plain(reservedText(r.Reservation, time.Now())))
	display.PrintWarnings(ios, r.Warnings)
	ios.Hint("Cancel it: cvlab gpu unreserve %d", r.ID)
	return nil
}

func printReservations(ios *term.IO, found api.ReservationsAnswer) error {
	if len(found.Reservations) == 0 {
		return ios.DoneLines(found, "No reservations. Create one with: cvlab gpu reserve MACHINE --from 14:00 --to 18:00")
	}
	t := term.NewTable(ios.Stdout, "ID", "MACHINES", "FOR", "FROM", "TO", "BY", "PREEMPTS", "MAY OVERLAP", "NOTE")
	now := time.Now()
	t.Optional("BY", "NOTE", "MAY OVERLAP", "PREEMPTS")
	for _, r := range found.Reservations {
		t.Row(term.ID(r.ID), strings.Join(r.Nodes, ", "), cmp.Or(r.For, "maintenance"), api.ClockText(r.From, now), api.ClockText(r.To, now), r.By,
			cmp.Or(display.IDs(r.Preempts), "-"), cmp.Or(display.IDs(r.Overlaps), "-"), r.Note)
	}
	return t.Flush()
}

func unreserveCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "unreserve ID",
		Short: "Cancel an active or upcoming reservation",
		Args:  cli.ExactArgs(1, "reservation ID\nList reservations with: cvlab gpu reserve"),
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return api.MessageAnswer{}, exitcode.Usagef("Invalid reservation ID %q. List reservations with: cvlab gpu reserve", args[0])
			}
			return c.Unreserve(ctx, id)
		}, cli.PrintMessage),
	}
}
