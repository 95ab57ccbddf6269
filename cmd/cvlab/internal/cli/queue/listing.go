package queue

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// maxLimit is the largest number of experiments that one list requests.
const maxLimit = 1000

// lister requests one list of experiments.
type lister struct {
	client *client.Client
	query  api.QueueQuery
	// fold gives each sweep one row. The query's limit then counts rows.
	fold bool
}

// listing is a page of experiments with its rows.
type listing struct {
	page api.Queue
	sort string
	rows []display.Row
	more bool // than the rows show
	// searched is set for a list by a filter or by IDs.
	searched bool
}

func (l lister) fetch(ctx context.Context) (listing, error) {
	q := l.query
	page, err := l.client.Queue(ctx, q)
	if err == nil && l.fold && page.Next != "" && len(display.BySweep(page.Experiments)) < len(page.Experiments) {
		q.Limit = maxLimit // otherwise a large sweep would hide everything after it
		page, err = l.client.Queue(ctx, q)
	}
	if err != nil {
		return listing{}, err
	}
	rows := display.Unfold(page.Experiments)
	if l.fold {
		rows = display.Fold(page.Experiments, display.Sweeps(ctx, l.client, page.Experiments))
	}
	shown := rows[:min(len(rows), l.query.Limit)]
	more := page.Next != "" || len(shown) < len(rows)
	return listing{page: page, sort: q.Sort, rows: shown, more: more, searched: q.Text != "" || len(q.IDs) > 0}, nil
}

// print prints the list as JSON or as a table.
func (x listing) print(ios *term.IO) error {
	if ios.JSON {
		return ios.PrintJSON(x.page)
	}
	if err := x.printRows(ios); err != nil {
		return err
	}
	x.printHint(ios)
	return nil
}

func (x listing) printRows(ios *term.IO) error {
	printSpan(ios, x.page)
	display.PrintCounts(ios, x.page.Counts, x.page.Paused)
	if len(x.rows) == 0 {
		return nil
	}
	fmt.Fprintln(ios.Stdout)
	title, value := figure(x.sort)
	if err := display.QueueTable(ios, x.rows, time.Now(), title, value).Flush(); err != nil {
		return err
	}
	if x.more {
		fmt.Fprintf(ios.Stdout, "Showing the first %s. Use --limit to show more\n", term.Count(len(x.rows), "row"))
	}
	return nil
}

// printHint names the likely next command.
func (x listing) printHint(ios *term.IO) {
	if len(x.rows) == 0 {
		ios.Hint("%s", x.emptyHint())
		return
	}
	hint := fmt.Sprintf("Details: cvlab show %d", x.page.Experiments[0].ID)
	for _, h := range []struct {
		status fsm.Status
		next   string
	}{
		{fsm.Pending, "See why it is pending: cvlab why %d"}, {fsm.Running, "Follow its output: cvlab logs -f %d"},
		{fsm.Held, "Release it: cvlab release %d"}, {fsm.Failed, "See why it failed: cvlab why %d"},
	} {
		if i := slices.IndexFunc(x.page.Experiments, func(e api.Experiment) bool { return e.Status == h.status }); i >= 0 {
			hint = fmt.Sprintf(h.next, x.page.Experiments[i].ID)
			break
		}
	}
	if slices.ContainsFunc(x.rows, display.Row.Folded) {
		hint += "\nTo list the runs of a sweep, add --unfold"
	}
	ios.Hint("%s", hint)
}

// emptyHint names the next command after an empty list.
func (x listing) emptyHint() string {
	const submit = "Submit a run: cvlab run config.yaml"
	switch {
	case x.searched:
		return "No run matches. Learn about filters: cvlab help selecting"
	case slices.ContainsFunc(cli.Finished(), func(s fsm.Status) bool { return x.page.Counts[s] > 0 }):
		return submit + "\nTo list finished runs too, add --all"
	}
	return submit
}
