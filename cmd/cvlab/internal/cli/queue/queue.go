package queue

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

type queueFlags struct {
	all     bool
	status  []string
	project string
	user    string
	limit   int
	sweep   uint64
	text    string
	sort    string
	since   string
	until   string
	cursor  string
	mine    bool
	watch   bool
	unfold  bool
}

// DefaultLimit is how many experiments are shown when nobody says otherwise: about a screen.
const DefaultLimit = 50

func queueCommand(env *cli.Env) *cobra.Command {
	f := queueFlags{}
	c := &cobra.Command{
		Use:     "queue",
		Aliases: []string{"ls", "status"},
		Short:   "List active and queued runs",
		Long: `List active and queued runs. With --all, --status, --sweep, --text, --since or --until,
finished runs are included too. Dates are in this machine's time zone.

  cvlab queue --sweep 17 --sort best.val_acc -n 3   # the three best runs of a sweep
  cvlab queue --status failed --since yesterday     # failures since yesterday at 00:00
  cvlab queue --text "user:ana lr<0.01 ended>-7d"   # filter by user, values and dates`,
		Args: cli.ExactArgs(0, "\nTo view one run: cvlab show ID"),
		RunE: func(cmd *cobra.Command, _ []string) error { return listQueue(env, cmd, f) },
	}
	c.Flags().BoolVarP(&f.all, "all", "a", false, "include finished runs")
	c.Flags().StringSliceVar(&f.status, "status", nil, "filter by status: pending, running, completed, failed, cancelled, held; or paused alone")
	c.Flags().StringVar(&f.project, "project", "", "filter by project")
	c.Flags().StringVar(&f.user, "user", "", "filter by user")
	c.Flags().BoolVar(&f.mine, "mine", false, "list only your own runs")
	c.Flags().BoolVarP(&f.watch, "watch", "w", false, "keep the list up to date; in a pipe, print it again after each change")
	c.Flags().BoolVar(&f.unfold, "unfold", false, "on a terminal, list each run of a sweep instead of one row per sweep")
	c.Flags().IntVarP(&f.limit, "limit", "n", DefaultLimit, "maximum number of runs to list, up to 1000")
	c.Flags().Var(env.SweepFlag(&f.sweep), "sweep", "filter by sweep, given by name or by the ID of its first run")
	c.Flags().StringVar(&f.text, "text", "", "filter by a search query, such as \"lr<0.01 val_acc>0.9 tag:best ended>-7d\"")
	c.Flags().StringVar(&f.since, "since", "", "list runs that are unfinished or finished since this time: 2026-12-19, 2026-12-19T14:30, today, -7d")
	c.Flags().StringVar(&f.until, "until", "", "list runs that had finished by this time")
	c.Flags().StringVar(&f.sort, "sort", "", "sort key, such as best.val_loss (best run first), -metrics.val_acc (highest last value first), min.loss, -ended, name or params.lr")
	c.Flags().StringVar(&f.cursor, "cursor", "", "continue from the \"next\" field of a previous page's JSON")
	return c
}

// listQueue prints the counts, then what runs and waits, in the order in which it will start.
func listQueue(env *cli.Env, cmd *cobra.Command, f queueFlags) error {
	if slices.Equal(f.status, []string{"paused"}) { // the API reports paused experiments as pending
		f.status, f.text = []string{string(fsm.Pending)}, strings.TrimSpace(f.text+" status:paused")
	}
	selected, err := cli.ParseStatuses(f.status)
	if err != nil {
		return err
	}
	if f.limit < 1 || f.limit > maxLimit {
		return exitcode.Usagef("Invalid --limit: expected 1 to %d", maxLimit)
	}
	if f.mine && f.user != "" {
		return exitcode.Usagef("--mine and --user cannot be combined; use one of them")
	}
	q := api.QueueQuery{Status: selected, Project: f.project, User: f.user, Sweep: f.sweep, Text: f.text, Since: f.since, Until: f.until, Limit: f.limit, Cursor: f.cursor, Sort: "-id"}
	if f.text != "" || f.since != "" || f.until != "" {
		q.Zone = zoneHere()
	} else if !f.all && len(q.Status) == 0 && f.sweep == 0 {
		q.Status, q.Sort = []fsm.Status{fsm.Running, fsm.Pending, fsm.Held}, "queue"
	}
	q.Sort = cmp.Or(f.sort, q.Sort)
	// A search or a sort order is about single experiments.
	single := f.unfold || f.sweep != 0 || f.text != "" || f.sort != "" || f.cursor != ""
	l, w := lister{query: q, fold: !single && !env.JSON && term.IsTerminal(env.Stdout)}, &watcher{}
	ctx := cmd.Context()
	if f.watch {
		l.client, w.outdated, err = env.ConnectLive(ctx)
	} else {
		l.client, err = env.Connect()
	}
	if err != nil {
		return err
	}
	if f.mine {
		me, err := l.client.Me(ctx)
		if err != nil {
			return err
		}
		l.query.User = me.User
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

// figure gives the value by which a list is sorted, with the name of its column; no name where another column has it already.
func figure(sort string) (column string, of func(api.Experiment) string) {
	sort = strings.TrimPrefix(sort, "-")
	kind, key, _ := strings.Cut(sort, ".")
	switch kind {
	case "params":
		return strings.ToUpper(key), func(e api.Experiment) string {
			if e.SortValue != "" {
				return e.SortValue
			}
			for _, p := range e.Params { // from an older server
				if p.Key == key || strings.HasSuffix(p.Key, "."+key) {
					return strings.Trim(string(p.Value), `"`)
				}
			}
			return ""
		}
	case "best", "metrics", "min", "max":
		column = strings.ToUpper(sort)
		switch kind {
		case "metrics":
			column = "LAST " + strings.ToUpper(key)
		case "best":
			kind = string(fsm.GuessGoal(key))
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

// printQueue prints the list for a pipe or file, with every experiment and column in full.
func printQueue(ios *term.IO, page api.Queue, sort string) error {
	printSpan(ios, page)
	display.PrintCounts(ios, page.Counts, page.Paused)
	if len(page.Experiments) == 0 {
		return nil
	}
	fmt.Fprintln(ios.Stdout)
	now := time.Now()
	sized := slices.ContainsFunc(page.Experiments, func(e api.Experiment) bool { return e.DiskBytes > 0 })
	columns := []string{"ID", "NAME", "STATUS", "PRIORITY", "USER", "NODE", "SINCE", "DISK", "NOTE"}
	disk := slices.Index(columns, "DISK")
	if !sized {
		columns = slices.Delete(columns, disk, disk+1)
	}
	timed := slices.ContainsFunc(page.Experiments, func(e api.Experiment) bool { return e.ExpectedText(now) != "" })
	if timed {
		columns = slices.Insert(columns, disk, "EXPECTED")
	}
	value, of := figure(sort)
	if value != "" {
		columns = slices.Insert(columns, 2, value)
	}
	t := term.NewTable(ios.Stdout, columns...)
	for _, e := range page.Experiments {
		row := []string{term.ID(e.ID), display.Name(e), display.Status(e), e.Priority.String(), e.User, display.Where(e), display.Since(e, now), term.Size(e.DiskBytes), display.Note(e)}
		switch {
		case !sized:
			row = slices.Delete(row, disk, disk+1)
		case e.FilesDeleted != nil:
			row[disk] = "deleted"
		case e.DiskBytes == 0:
			row[disk] = "-"
		}
		if timed {
			row = slices.Insert(row, disk, cmp.Or(e.ExpectedText(now), "-"))
		}
		if value != "" {
			row = slices.Insert(row, 2, of(e))
		}
		t.Row(row...)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if page.Next != "" {
		fmt.Fprintf(ios.Stdout, "Showing the first %d. Use --limit to show more\n", len(page.Experiments))
	}
	return nil
}

// zoneHere returns the local time zone for a server: a name such as Asia/Seoul, which accounts for
// daylight saving time, or else the current UTC offset.
func zoneHere() string {
	name := os.Getenv("TZ")
	if name == "" {
		link, _ := os.Readlink("/etc/localtime") // a regular or missing file yields no name
		_, name, _ = strings.Cut(link, "/zoneinfo/")
	}
	name = strings.TrimPrefix(name, ":")
	if _, err := time.LoadLocation(name); name != "" && err == nil {
		return name
	}
	return time.Now().Format("-07:00")
}
