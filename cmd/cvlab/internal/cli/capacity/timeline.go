package capacity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func timelineCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "timeline",
		Short: "Show the current and upcoming runs on each GPU",
		Long: `Show the expected schedule of each GPU, assuming no new submissions. Times marked with ~ are
estimates. Nothing is planned after a run whose end time is unknown.
Learn more: cvlab help scheduling`,
		Args: cli.NoArgs,
		RunE: cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Timeline, error) {
			x, err := c.Timeline(ctx)
			if err == nil {
				display.MarkOffline(ctx, env.IO, c, x.GPUs)
			}
			return x, err
		}, printTimeline),
	}
}

func printTimeline(ios *term.IO, x api.Timeline) error {
	if len(x.GPUs) == 0 {
		return ios.DoneLines(x, "No machine has a GPU. List machines with: cvlab machine list")
	}
	t := term.NewTable(ios.Stdout, "GPU", "NOW", "NEXT", "LATER")
	now := x.Now.Local()
	t.Optional("LATER").Truncated("LATER")
	for _, g := range x.GPUs {
		var running []string
		for _, s := range g.Spans {
			if s.Running {
				running = append(running, runningText(s, now))
			}
		}
		if g.State == "offline" && len(running) > 0 {
			running = slices.Insert(running, 0, g.State)
		}
		next := "-"
		later := ""
		if all := upcoming(ios, g, x.Reservations, now); len(all) > 0 {
			next = all[0]
			later = strings.Join(all[1:], "; ")
		}
		t.Row(fmt.Sprintf("%s:%d", g.Name, g.Index), cmp.Or(strings.Join(running, "; "), g.State), next, later)
	}
	return t.Flush()
}

// runningText describes a running experiment and when it leaves its GPU.
func runningText(s api.Span, now time.Time) string {
	end := "end time unknown"
	switch {
	case s.Overrun:
		end = "overrun"
	case s.To != nil && s.Pauses:
		end = "pauses " + api.ForecastText(*s.To, now)
	case s.To != nil:
		end = "ends " + api.ForecastText(*s.To, now)
	}
	return fmt.Sprintf("%d %s, %s", s.Experiment, s.User, end)
}

// upcoming describes the expected experiments and the reservations of a GPU, in chronological
// order.
func upcoming(ios *term.IO, g api.GPUTimeline, reservations []api.Reservation, now time.Time) (texts []string) {
	type entry struct {
		at   time.Time
		text string
	}
	var all []entry
	for _, r := range reservations {
		if slices.Contains(r.Nodes, g.Name) {
			all = append(all, entry{r.From, "reserved " + reservedText(r, now)})
		}
	}
	for _, s := range g.Spans {
		if s.Running {
			continue
		}
		when := api.ForecastText(s.From, now)
		if s.Paused {
			when = "continues " + when
		}
		all = append(all, entry{s.From, fmt.Sprintf("%d %s %s", s.Experiment, s.User, when)})
	}
	slices.SortStableFunc(all, func(a, b entry) int { return a.at.Compare(b.at) })
	for _, e := range all {
		texts = append(texts, e.text)
	}
	if k := g.Kept; k != nil && k.Experiment != 0 && !slices.ContainsFunc(g.Spans, func(s api.Span) bool { return s.Experiment == k.Experiment }) {
		texts = append(texts, k.Text(now))
	}
	return texts
}
