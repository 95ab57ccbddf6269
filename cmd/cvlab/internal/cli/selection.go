package cli

import (
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const selectAllHint = "To select all your runs, use --mine"

// maxPage is the number of experiments in one response, and of IDs in one URL.
const maxPage = 1000

// Unfinished returns the statuses of the runs that have not ended.
func Unfinished() []fsm.Status { return []fsm.Status{fsm.Running, fsm.Pending, fsm.Held} }

// Finished returns the statuses of the runs that have ended.
func Finished() []fsm.Status { return []fsm.Status{fsm.Completed, fsm.Failed, fsm.Cancelled} }

// Selection holds the selectors of a command that takes several runs. A run is selected if it
// matches all selectors, and is among the IDs and names if there are any.
type Selection struct {
	// OlderThan is for a command that defines the flag --older-than.
	OlderThan spec.Duration
	// Yes is the value of --yes; see NewChange.
	Yes bool

	env     *Env
	cmd     *cobra.Command
	mine    bool
	user    string
	project string
	sweep   uint64
	status  []string
	text    string
}

// NewSelection adds the selector flags to c, except those that c has defined itself.
func (env *Env) NewSelection(c *cobra.Command) *Selection {
	s := &Selection{env: env, cmd: c}
	f := pflag.NewFlagSet("selectors", pflag.ContinueOnError)
	f.BoolVar(&s.mine, "mine", false, "select your own runs")
	f.StringVar(&s.user, "user", "", "select the runs of this user; me is yourself")
	f.StringVar(&s.project, "project", "", "select the runs of this project")
	f.Var(env.SweepFlag(&s.sweep), "sweep", "select the runs of a sweep, given by name or by the ID of its first run")
	f.StringSliceVar(&s.status, "status", nil, "select by status: pending, running, completed, failed, cancelled, held; or paused alone")
	f.StringVar(&s.text, "text", "", "select by a filter, such as 'lr<0.01 tag:best ended>-7d'; see cvlab help selecting")
	c.Flags().AddFlagSet(f)
	return s
}

// Given reports whether the command line has a selector flag.
func (s *Selection) Given() bool {
	return slices.ContainsFunc([]string{"mine", "user", "project", "sweep", "status", "text", "older-than"}, s.cmd.Flags().Changed)
}

// RunsThen validates the arguments of a command whose last argument is a value for the selected
// runs. what names both, as in "run IDs or level".
func (s *Selection) RunsThen(what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || (len(args) == 1 && !s.Given()) {
			return UsageError(cmd, "Missing "+what)
		}
		return nil
	}
}

// filterTerm matches a comparison, or one of the fields of a search with its colon.
var filterTerm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)[^<>=][<>=].|(^|\s)(user|owner|project|status|tag|machine|node):.`)
})

// IsFilter reports whether an argument has the form of a filter, such as lr<0.01 or tag:best.
func IsFilter(word string) bool {
	return !strings.HasPrefix(word, NamePrefix) && filterTerm().MatchString(word)
}

// AddFilter adds a filter to that of --text.
func (s *Selection) AddFilter(text string) { s.text = strings.TrimSpace(s.text + " " + text) }

// Resolve returns what the selectors and args select, which may be no restriction at all. An
// argument is a list of IDs, ranges and names, or else a filter.
func (s *Selection) Resolve(ctx context.Context, args []string) (Runs, error) {
	if s.mine && s.user != "" {
		return Runs{}, exitcode.Usagef("--mine and --user cannot be combined; use one of them")
	}
	r := Runs{Project: s.project, User: s.user, Sweep: s.sweep, OlderThan: s.OlderThan}
	filters := []string{s.text}
	var err error
	if slices.Equal(s.status, []string{"paused"}) { // the API reports paused runs as pending
		r.Status = []fsm.Status{fsm.Pending}
		filters = append(filters, "status:paused")
	} else if r.Status, err = ParseStatuses(s.status); err != nil {
		return r, err
	}
	for _, arg := range args {
		ids, err := s.env.ExperimentIDs(ctx, []string{arg})
		switch {
		case errors.Is(err, ErrNoSuchName) && IsFilter(arg): // a run may be named lr=0.1
			filters = append(filters, arg)
			r.HasFilterArgument = true
		case err != nil:
			return r, err
		}
		r.IDs = append(r.IDs, ids...)
		r.hasRange = r.hasRange || hasRange(arg)
	}
	if r.Text = strings.TrimSpace(strings.Join(filters, " ")); r.Text != "" {
		r.Zone = LocalZone()
	}
	if s.mine || s.user == api.Myself {
		r.User, err = s.env.userName(ctx)
	}
	return r, err
}

// Require is like Resolve, for a command that must not apply to all runs by accident.
func (s *Selection) Require(ctx context.Context, args []string) (Runs, error) {
	if s.cmd.Flags().Changed("text") && strings.TrimSpace(s.text) == "" {
		return Runs{}, exitcode.Usagef("--text is empty. Give a filter, such as 'lr<0.01', or leave the flag out")
	}
	r, err := s.Resolve(ctx, args)
	if err == nil && len(r.IDs) == 0 && !r.HasSelector() {
		err = UsageError(s.cmd, "Missing run IDs, such as 3 5-9, or a selector, such as --mine")
	}
	return r, err
}

func hasRange(arg string) bool {
	return slices.ContainsFunc(strings.Split(arg, ","), func(word string) bool {
		return !IsName(word) && strings.Contains(word, "-")
	})
}

func (env *Env) userName(ctx context.Context) (string, error) {
	c, err := env.Connect()
	if err != nil {
		return "", err
	}
	me, err := c.Me(ctx)
	return me.User, err
}

// Runs is a selection whose names have been resolved.
type Runs struct {
	api.BulkSelect
	// HasFilterArgument is set if an argument was taken as a filter.
	HasFilterArgument bool

	hasRange bool
}

// HasSelector reports whether r has a condition other than IDs.
func (r Runs) HasSelector() bool {
	return r.Project != "" || r.User != "" || r.Sweep != 0 || len(r.Status) > 0 || r.Text != "" || r.OlderThan > 0
}

// Among narrows a selector without --status to the statuses that an action applies to. Runs that
// are only named stay, so that the user hears why they were not changed.
func (r Runs) Among(statuses ...fsm.Status) Runs {
	if r.HasSelector() && len(r.Status) == 0 {
		r.Status = statuses
	}
	return r
}

// Target returns r as the fields IDs and Select of a request, only one of which is set.
func (r Runs) Target() ([]uint64, *api.BulkSelect) {
	if r.HasSelector() {
		return nil, &r.BulkSelect
	}
	return r.IDs, nil
}

// Query returns the query that lists r. It disregards OlderThan.
func (r Runs) Query() api.QueueQuery {
	return api.QueueQuery{IDs: r.IDs, Project: r.Project, User: r.User, Sweep: r.Sweep, Status: r.Status, Text: r.Text, Zone: r.Zone}
}

// List returns the runs of Query in the order of their IDs.
func (r Runs) List(ctx context.Context, c *client.Client) ([]api.Experiment, error) {
	q := r.Query()
	q.Sort = "id"
	if len(q.IDs) > maxPage {
		q.IDs = nil
	}
	all, err := EveryPage(ctx, c, q)
	if len(r.IDs) == 0 {
		return all.Experiments, err
	}
	named := slices.Sorted(slices.Values(r.IDs))
	return slices.DeleteFunc(all.Experiments, func(e api.Experiment) bool {
		_, found := slices.BinarySearch(named, e.ID)
		return !found
	}), err
}

// EveryPage fetches all pages of a list.
func EveryPage(ctx context.Context, c *client.Client, q api.QueueQuery) (api.Queue, error) {
	q.Limit = maxPage
	all := api.Queue{Experiments: []api.Experiment{}}
	for {
		page, err := c.Queue(ctx, q)
		if err != nil {
			return all, err
		}
		all.Experiments = append(all.Experiments, page.Experiments...)
		all.Since = page.Since
		q.Cursor = page.Next
		if q.Cursor == "" {
			return all, nil
		}
	}
}

// LocalZone returns the local time zone for a server: a name such as Asia/Seoul, which accounts for
// daylight saving time, or else the current UTC offset.
func LocalZone() string {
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
