package queue

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// overview is the command-line equivalent of the web UI's start page.
type overview struct {
	User  string    `json:"user"`
	Since time.Time `json:"since"`
	// Ended is sorted newest first, and Waiting is in queue order.
	Ended   []api.Experiment `json:"ended"`
	Running []api.Experiment `json:"running"`
	Waiting []api.Experiment `json:"waiting"`
	// Sweeps holds the sweeps that these experiments belong to, and Rankings holds the ranking
	// criteria of their projects.
	Sweeps   []api.Sweep             `json:"sweeps"`
	Rankings map[string]*api.Ranking `json:"rankings"`
	// Next holds the forecasts for the first pending experiments, one per sweep.
	Next []api.Explanation `json:"next"`
	// Curves holds the main metric of each running experiment that is not part of a sweep.
	Curves       map[uint64][]api.Number `json:"curves"`
	GPUs         []api.GPUTimeline       `json:"gpus"`
	Share        api.Share               `json:"share"`
	Availability api.Availability        `json:"availability"`
}

// Limits on the requests of cvlab mine.
const (
	forecastLines  = 5
	curvePoints    = 20
	requestsAtOnce = 8
)

func mineCommand(env *cli.Env) *cobra.Command {
	var since string
	c := &cobra.Command{
		Use:   "mine",
		Short: "Show your recent results, your queue and free GPUs",
		Long: `Show an overview of your runs, with one line per sweep.

It lists the runs that finished since you last ran it on this computer, or in the last
day on first use. Running it again within 30 minutes shows the same list. With --since or
--json, nothing is marked as seen, so scripts do not hide results from you.

  cvlab mine
  cvlab mine --since -7d`,
		Args: cli.NoArgs,
		RunE: env.Connected(func(ctx context.Context, c *client.Client, _ []string) error { return mine(ctx, env.IO, c, since) }),
	}
	c.Flags().StringVar(&since, "since", "", "show runs that finished since this time: 2026-12-19, 2026-12-19T14:30, yesterday, -7d")
	return c
}

func mine(ctx context.Context, ios *term.IO, c *client.Client, since string) error {
	me, err := c.Me(ctx)
	if err != nil {
		return err
	}
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return err
	}
	now := time.Now()
	who := cluster.ID + " " + me.User
	all := loadLooks()
	visit := all[who].visit(now)
	x, err := readOverview(ctx, c, me.User, cmp.Or(since, visit.Since.UpTo.Add(time.Millisecond).UTC().Format(time.RFC3339Nano)))
	if err != nil {
		return err
	}
	if ios.JSON {
		return ios.PrintJSON(x)
	}
	display.MarkOffline(ctx, ios, c, x.GPUs)
	if since == "" {
		x.Since = visit.Since.At
	}
	if err := printOverview(ios, x, now); err != nil || since != "" {
		return err
	}
	visit.Last.At = now
	if len(x.Ended) > 0 {
		visit.Last.UpTo = *x.Ended[0].EndedAt
	}
	all[who] = visit
	if err := all.save(); err != nil {
		fmt.Fprintf(ios.Stderr, "warning: these results will be shown again: %v\n", err)
	}
	return nil
}

func readOverview(ctx context.Context, c *client.Client, user, since string) (overview, error) {
	var (
		ended, running, waiting api.Queue
		sweeps                  api.SweepsAnswer
		projects                api.ProjectsAnswer
		timeline                api.Timeline
		shares                  api.Shares
	)
	g, reading := errgroup.WithContext(ctx)
	list := func(to *api.Queue, q api.QueueQuery, states ...fsm.Status) {
		q.User = user
		q.Status = states
		g.Go(func() (err error) { *to, err = cli.EveryPage(reading, c, q); return err })
	}
	list(&ended, api.QueueQuery{Sort: "-ended", Since: since, Zone: cli.LocalZone()}, fsm.Completed, fsm.Failed, fsm.Cancelled)
	list(&running, api.QueueQuery{Sort: "id"}, fsm.Running)
	list(&waiting, api.QueueQuery{Sort: "queue"}, fsm.Pending, fsm.Held)
	g.Go(func() (err error) { sweeps, err = c.Sweeps(reading, "", user, false); return err })
	g.Go(func() (err error) { projects, err = c.Projects(reading); return err })
	g.Go(func() (err error) { timeline, err = c.Timeline(reading); return err })
	g.Go(func() (err error) { shares, err = c.Shares(reading); return err })
	if err := g.Wait(); err != nil {
		return overview{}, err
	}

	x := overview{
		User: user, Since: *cmp.Or(ended.Since, &time.Time{}), Running: running.Experiments, Waiting: waiting.Experiments, GPUs: api.NonNil(timeline.GPUs),
		Ended:    slices.DeleteFunc(ended.Experiments, func(e api.Experiment) bool { return !isNews(e) }),
		Rankings: map[string]*api.Ranking{}, Share: api.Share{Name: user},
	}
	named := map[uint64]bool{}
	in := map[string]bool{}
	for _, e := range slices.Concat(x.Ended, x.Running, x.Waiting) {
		named[lineOf(e)], in[e.Project] = true, true
	}
	x.Sweeps = api.NonNil(slices.DeleteFunc(sweeps.Sweeps, func(s api.Sweep) bool { return !named[s.ID] }))
	for _, project := range projects.Projects {
		if in[project.Name] {
			x.Rankings[project.Name] = project.Ranking
		}
	}
	if i := slices.IndexFunc(shares.People, func(s api.Share) bool { return s.Name == user }); i >= 0 {
		x.Share = shares.People[i]
	}
	x.readDetails(ctx, c)
	return x, nil
}

// readDetails adds forecasts and curves. It omits any whose machine does not respond, since the
// rest is still useful.
func (x *overview) readDetails(ctx context.Context, c *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	waiting := display.BySweep(x.Waiting)
	next, curves := make([]api.Explanation, min(len(waiting), forecastLines)), make([][]api.Number, len(x.Running))
	var g errgroup.Group
	g.SetLimit(requestsAtOnce)
	g.Go(func() error {
		x.Availability = display.Availability(ctx, c)
		return nil
	})
	for i := range next {
		g.Go(func() error {
			next[i], _ = c.Why(ctx, waiting[i][0].ID)
			return nil
		})
	}
	for i, e := range x.Running {
		if e.Result != nil && e.Sweep == nil && e.TrainingCount == 0 {
			g.Go(func() error {
				if m, err := c.Metrics(ctx, e.ID, 0, curvePoints, e.Result.Ranking.Metric); err == nil && len(m.Series) > 0 {
					curves[i] = m.Series[0].Values
				}
				return nil
			})
		}
	}
	_ = g.Wait() // the goroutines return no errors
	x.Next = slices.DeleteFunc(next, func(why api.Explanation) bool { return why.ID == 0 })
	x.Curves = map[uint64][]api.Number{}
	for i, values := range curves {
		if len(values) > 0 {
			x.Curves[x.Running[i].ID] = values
		}
	}
}

// isNews reports whether an experiment's end is news to its owner. It is not if the owner cancelled
// it.
func isNews(e api.Experiment) bool {
	isKnown := e.Status == fsm.Cancelled && fsm.CancelCauseOf(e.Codes["message"], e.User).KnownToOwner()
	return e.EndedAt != nil && !isKnown
}

// lineOf returns a key that all experiments of a sweep share.
func lineOf(e api.Experiment) uint64 { return *cmp.Or(e.Sweep, &e.ID) }

// visit records one use of cvlab mine: when it ran, and the end time of the newest experiment
// that it showed. UpTo uses the cluster's clock.
type visit struct {
	At   time.Time `json:"at"`
	UpTo time.Time `json:"up_to"`
}

// lastVisits holds the start of the news for the current visit and for the next one.
type lastVisits struct {
	Since visit `json:"since"`
	Last  visit `json:"last"`
}

// A call after more than visitPause starts a new visit. The first visit covers the last firstNews.
const (
	visitPause = 30 * time.Minute
	firstNews  = 24 * time.Hour
)

// visit returns l updated for a call at time now.
func (l lastVisits) visit(now time.Time) lastVisits {
	switch {
	case l.Last.At.IsZero():
		start := visit{At: now.Add(-firstNews), UpTo: now.Add(-firstNews)}
		return lastVisits{Since: start, Last: start}
	case now.Sub(l.Last.At) > visitPause:
		l.Since = l.Last
	}
	return l
}

// savedVisits holds the lastVisits of each cluster and user. It is stored next to the login.
type savedVisits map[string]lastVisits

func visitsPath() (string, error) {
	login, err := config.LoginPath()
	return filepath.Join(filepath.Dir(login), "looked.json"), err
}

// loadLooks treats an unreadable file as missing, in which case the last day's news is shown.
func loadLooks() savedVisits {
	var all savedVisits
	if path, err := visitsPath(); err == nil {
		if text, err := os.ReadFile(path); err == nil && json.Unmarshal(text, &all) == nil && all != nil {
			return all
		}
	}
	return savedVisits{}
}

func (all savedVisits) save() error {
	path, err := visitsPath()
	if err != nil {
		return err
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		err = os.WriteFile(path, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("mark results as seen: %w", err)
	}
	return nil
}
