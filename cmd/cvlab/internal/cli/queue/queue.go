package queue

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/metricname"
	"github.com/deveronica/cvlab/ui/api"
)

type queueFlags struct {
	all    bool
	limit  int
	sort   string
	since  string
	until  string
	cursor string
	watch  bool
	unfold bool
}

// DefaultLimit is how many experiments are shown when nobody says otherwise: about a screen.
const DefaultLimit = 50

func queueCommand(env *cli.Env) *cobra.Command {
	f := queueFlags{}
	c := &cobra.Command{
		Use:     "queue [ID… | FILTER]",
		Aliases: []string{"ls"},
		Short:   "List active and queued runs, or find any run by a filter",
		Long: `List active and queued runs. With IDs, a filter, --all, --status, --sweep, --since or --until,
finished runs are included too. Dates are in this machine's time zone.

  cvlab queue 'lr=0.1'                              # find runs by a value, or by a word
  cvlab queue --sweep 17 --sort best.val_acc -n 3   # the three best runs of a sweep
  cvlab queue --status failed --since yesterday     # failures since yesterday at 00:00
  cvlab queue 'user:ana lr<0.01 ended>-7d'          # filter by user, values and dates`,
		Args: cobra.ArbitraryArgs,
	}
	s := env.NewSelection(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		runs, err := s.Resolve(cmd.Context(), takeFilters(s, args))
		if err != nil {
			return err
		}
		return listQueue(env, cmd, runs.Query(), f)
	}
	c.Flags().BoolVarP(&f.all, "all", "a", false, "include finished runs")
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "keep the list up to date; in a pipe, print it again after each change")
	c.Flags().BoolVar(&f.unfold, "unfold", false, "on a terminal, list each run of a sweep instead of one row per sweep")
	c.Flags().IntVarP(&f.limit, "limit", "n", DefaultLimit, "maximum number of runs to list, up to 1000")
	c.Flags().StringVar(&f.since, "since", "", "list runs that are unfinished or finished since this time: 2026-12-19, 2026-12-19T14:30, today, 7d")
	c.Flags().StringVar(&f.until, "until", "", "list runs that had finished by this time")
	c.Flags().StringVar(&f.sort, "sort", "", "sort key, such as best.val_loss (best run first), -metrics.val_acc (highest last value first), min.loss, -ended, name or params.lr")
	c.Flags().StringVar(&f.cursor, "cursor", "", "continue from the \"next\" field of a previous page's JSON")
	return c
}

// takeFilters adds the arguments that a list searches for to s, and returns the others. Unlike a
// change, a list needs no exact name, so it also searches for a single plain word.
func takeFilters(s *cli.Selection, args []string) (rest []string) {
	for _, arg := range args {
		if cli.IsFilter(arg) {
			s.AddFilter(arg)
		} else {
			rest = append(rest, arg)
		}
	}
	if len(rest) == 1 && cli.IsName(rest[0]) && !strings.Contains(rest[0], ",") {
		s.AddFilter(rest[0])
		return nil
	}
	return rest
}

// listQueue prints the counts, then what runs and waits, in the order in which it will start.
func listQueue(env *cli.Env, cmd *cobra.Command, q api.QueueQuery, f queueFlags) (err error) {
	if f.limit < 1 || f.limit > maxLimit {
		return exitcode.Usagef("Invalid --limit: expected 1 to %d", maxLimit)
	}
	q.Since = f.since
	q.Until = f.until
	q.Limit = f.limit
	q.Cursor = f.cursor
	q.Sort = "-id"
	specific := q.Sweep != 0 || q.Text != "" || len(q.IDs) > 0
	if f.since != "" || f.until != "" {
		q.Zone = cli.LocalZone()
	} else if !f.all && len(q.Status) == 0 && !specific {
		q.Status = cli.Unfinished()
		q.Sort = "queue"
	}
	q.Sort = cmp.Or(f.sort, q.Sort)
	// A search or a sort order is about single experiments.
	single := f.unfold || specific || f.sort != "" || f.cursor != ""
	l := lister{query: q, fold: !single && !env.JSON && term.IsTerminal(env.Stdout)}
	w := &watcher{}
	ctx := cmd.Context()
	if f.watch {
		l.client, w.outdated, err = env.ConnectLive(ctx)
	} else {
		l.client, err = env.Connect()
	}
	if err != nil {
		return err
	}
	if f.watch {
		w.list = l.fetch
		return w.run(ctx, env.IO)
	}
	x, err := l.fetch(ctx)
	if err != nil {
		return err
	}
	return x.print(env.IO)
}

// figure gives the value by which a list is sorted, with the name of its column; no name where
// another column has it already.
func figure(sort string) (column string, of func(api.Experiment) string) {
	sort = strings.TrimPrefix(sort, "-")
	kind, key, _ := strings.Cut(sort, ".")
	switch kind {
	case "params":
		return strings.ToUpper(key), func(e api.Experiment) string { return e.SortValue }
	case "best", "metrics", "min", "max":
		column = strings.ToUpper(sort)
		switch kind {
		case "metrics":
			column = "LAST " + strings.ToUpper(key)
		case "best":
			kind = string(metricname.GuessGoal(key))
		}
		return column, func(e api.Experiment) string {
			v, is := e.Metric(key)
			switch {
			case !is:
				return ""
			case kind != "metrics" && e.Result != nil && e.Result.Diverged:
				return "diverged"
			}
			return display.Number(map[string]api.Number{"metrics": v.Last, "min": v.Min, "max": v.Max}[kind])
		}
	}
	return "", nil
}

// printSpan says which time the list is about, in the zone of whoever reads it.
func printSpan(ios *term.IO, page api.Queue) {
	const format = "2006-01-02 15:04 MST"
	var words []string
	if page.Since != nil {
		words = append(words, "since "+page.Since.Local().Format(format))
	}
	if page.Until != nil {
		words = append(words, "until "+page.Until.Local().Format(format))
	}
	if len(words) > 0 {
		fmt.Fprintf(ios.Stdout, "%s: ", strings.Join(words, ", "))
	}
}
