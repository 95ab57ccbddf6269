package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) reserveCommand() *cobra.Command {
	var q api.ReserveRequest
	var from, to string
	c := &cobra.Command{
		Use:   "reserve [NODE...]",
		Short: "Reserve machines for a person or for maintenance, or list the reservations",
		Long: `reserve keeps other people's experiments off some machines for a time. Without arguments it lists the reservations.
Administrators reserve for anybody; people who may use the priority urgent reserve for themselves.

Times are in your time zone: ` + timeExamples + `.
A time of day means the next such time. A duration counts from now; in --to it counts from --from if that is a date or a time of day.
More: cvlab help scheduling`,
		Example: `  cvlab reserve gpu1 --from 14:00 --to 18:00 --for ana
  cvlab reserve gpu1 gpu2 --from "tomorrow 9:00" --to +2h --maintenance --note "new driver"`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && from+to+q.For+q.Note == "" && !q.Maintenance {
				return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.ReservationsAnswer, error) {
					return c.Reservations(ctx)
				}, p.printReservations)(cmd, args)
			}
			switch {
			case len(args) == 0 || to == "":
				return usage("name the machines and the end, such as: cvlab reserve gpu1 --to 18:00")
			case q.Maintenance && q.For != "":
				return usage("--for is for a person and --maintenance for nobody; choose one")
			}
			var err error
			if q.From, q.To, err = readPeriod(from, to, time.Now()); err != nil {
				return err
			}
			q.Nodes = args
			return asking(p, func(ctx context.Context, c *client.Client, _ []string) (api.Reserved, error) {
				return c.Reserve(ctx, q)
			}, p.printReserved)(cmd, args)
		},
	}
	c.Flags().StringVar(&from, "from", "", "when it begins (default now)")
	c.Flags().StringVar(&to, "to", "", "when it ends")
	c.Flags().StringVar(&q.For, "for", "", "the person who may use the machines (default you)")
	c.Flags().BoolVar(&q.Maintenance, "maintenance", false, "nobody may use the machines")
	c.Flags().StringVar(&q.Note, "note", "", "what it is for; everybody can read it")
	return c
}

func reservedText(r api.Reservation, now time.Time) string {
	from := ""
	if !r.Active {
		from = " from " + api.ClockText(r.From, now)
	}
	return fmt.Sprintf("for %s%s until %s", first(r.For, "maintenance"), from, api.ClockText(r.To, now))
}

func (p *program) printReserved(r api.Reserved) error {
	fmt.Fprintf(p.stdout, "reservation %d: %s %s\n", r.ID, plain(strings.Join(r.Nodes, ", ")), plain(reservedText(r.Reservation, time.Now())))
	p.warn(r.Warnings)
	p.next("end it with: cvlab unreserve %d", r.ID)
	return nil
}

func (p *program) printReservations(found api.ReservationsAnswer) error {
	if len(found.Reservations) == 0 {
		return p.done(found, "nothing is reserved; reserve a machine with: cvlab reserve NODE --from 14:00 --to 18:00")
	}
	t, now := newTable(p.stdout, "ID", "NODES", "FOR", "FROM", "TO", "BY", "PREEMPTS", "MAY OVERLAP", "NOTE"), time.Now()
	for _, r := range found.Reservations {
		t.row(word(r.ID), strings.Join(r.Nodes, ", "), first(r.For, "maintenance"), api.ClockText(r.From, now), api.ClockText(r.To, now), r.By,
			first(joined(r.Preempts), "-"), first(joined(r.Overlaps), "-"), r.Note)
	}
	return t.flush()
}

func (p *program) unreserveCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "unreserve ID",
		Short: "End a reservation, or take back one that has not begun",
		Args:  exactly(1, "the number of one reservation; cvlab reserve lists them"),
		RunE: asking(p, func(ctx context.Context, c *client.Client, args []string) (api.MessageAnswer, error) {
			id, err := strconv.ParseUint(args[0], 10, 64)
			if err != nil {
				return api.MessageAnswer{}, usage("%q is not the number of a reservation; cvlab reserve lists them", args[0])
			}
			return c.Unreserve(ctx, id)
		}, p.printMessage),
	}
}
