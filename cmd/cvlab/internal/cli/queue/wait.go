package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type waitFlags struct {
	any     bool
	timeout spec.Duration
}

func waitCommand(env *cli.Env) *cobra.Command {
	var f waitFlags
	c := &cobra.Command{
		Use:   "wait ID… | wait --sweep N | wait --mine",
		Short: "Wait for runs to finish",
		Long: `Wait until all specified runs have finished, including their pauses and automatic retries,
and print each one as it finishes. The wait survives the failure of any machine. IDs and --sweep
include finished runs. Other selectors wait for the runs that are running or queued now.

Exits with 0 if all runs completed (with --any, at least one), 8 if one failed or was
cancelled, and 124 on timeout.

  cvlab wait 17 20-25 && echo "all completed"
  cvlab wait --sweep 17 --timeout 12h
  cvlab wait --project vit --any`,
	}
	s := env.NewSelection(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		runs, err := s.Require(cmd.Context(), args)
		if err != nil {
			return err
		}
		if runs.Sweep == 0 && len(runs.IDs) == 0 {
			runs = runs.Among(cli.Unfinished()...)
		}
		return runWait(cmd.Context(), env, f, runs)
	}
	c.Flags().BoolVar(&f.any, "any", false, "return as soon as one run finishes")
	c.Flags().Var(&f.timeout, "timeout", "maximum time to wait, such as 90m or 12h")
	return c
}

// silentFor is how long the cluster may be unreachable before wait fails. It covers machine
// restarts for an upgrade and shorter network outages.
const silentFor = 10 * time.Minute

// waitState holds the last known state of the experiments being waited for.
type waitState struct {
	ios   *term.IO
	flags waitFlags
	runs  cli.Runs
	known map[uint64]api.Experiment // nil before the first response
	order []uint64
	told  map[uint64]bool // experiments already reported
}

var errEnough = errors.New("wait condition met")

func runWait(ctx context.Context, env *cli.Env, f waitFlags, runs cli.Runs) error {
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(f.timeout), errTimeOver)
		defer cancel()
	}
	a := &waitState{ios: env.IO, flags: f, runs: runs, told: map[uint64]bool{}}
	if !runs.HasSelector() {
		a.order = runs.IDs
	}
	query := url.Values{"topic": {api.TopicExperiment}}
	if runs.Project != "" {
		query.Set("project", runs.Project)
	}
	var last uint64
	heard := time.Now()
	for {
		err = c.EventsOf(ctx, query, last, func(e api.Event) error {
			last = e.ID
			heard = time.Now()
			return a.hear(ctx, c, e)
		})
		if a.known == nil || !errors.Is(err, api.ErrUnreachable) || time.Since(heard) > silentFor {
			break
		}
		if err = backoff.Sleep(ctx, time.Second); err != nil {
			break
		}
	}
	switch {
	case errors.Is(err, errEnough):
		return a.result(false)
	case errors.Is(context.Cause(ctx), errTimeOver) && a.known != nil:
		return a.result(true)
	}
	return err
}

var errTimeOver = errors.New("timed out")

// hear handles one event. Each stream starts with a hello; a read after the hello plus the
// subsequent events leave no gap.
func (a *waitState) hear(ctx context.Context, c *client.Client, e api.Event) error {
	switch e.Type {
	case api.TopicHello:
		var hello api.Hello
		if err := json.Unmarshal(e.Data, &hello); err != nil {
			return fmt.Errorf("read event: %w", err)
		}
		if a.known == nil || !hello.Resumed {
			if err := a.read(ctx, c, hello.Index); err != nil {
				return err
			}
		}
	case api.TopicExperiment:
		var news api.ExperimentsEvent
		if err := json.Unmarshal(e.Data, &news); err != nil {
			return fmt.Errorf("read event: %w", err)
		}
		for _, x := range news.Experiments {
			if old, is := a.known[x.ID]; is && x.Index >= old.Index {
				a.known[x.ID] = x
			}
		}
	}
	return a.look()
}

// read fetches all experiments being waited for.
func (a *waitState) read(ctx context.Context, c *client.Client, seen uint64) error {
	known := map[uint64]api.Experiment{}
	if !a.runs.HasSelector() || a.known != nil {
		for _, id := range a.order {
			d, err := client.GetSince[api.Detail](ctx, c, api.QueuePath(id, ""), nil, seen)
			if err != nil {
				return err
			}
			known[id] = d.Experiment
		}
		a.known = known
		return nil
	}
	q := a.runs.Query()
	q.Sort = "id"
	q.Limit = maxLimit
	query := client.QueueValues(q)
	for {
		page, err := client.GetSince[api.Queue](ctx, c, "/api/queue", query, seen)
		if err != nil {
			return err
		}
		for _, e := range page.Experiments {
			known[e.ID] = e
			a.order = append(a.order, e.ID)
		}
		if page.Next == "" {
			break
		}
		query.Set("cursor", page.Next)
	}
	switch {
	case len(known) > 0:
	case q.Sweep > 0:
		return fmt.Errorf("sweep %d not found, or none of its runs match\nList runs with: cvlab queue --all", q.Sweep)
	case len(q.IDs) > 0:
		return errors.New("none of these runs match\nList runs with: cvlab queue --all")
	case term.IsTerminal(a.ios.Stderr):
		fmt.Fprintln(a.ios.Stderr, "Nothing to wait for: no unfinished run matches")
	}
	a.known = known
	return nil
}

// look prints the experiments that have ended since the last call, and returns errEnough when the
// wait is over.
func (a *waitState) look() error {
	ended := 0
	for _, id := range a.order {
		e := a.known[id]
		if !e.Status.Ended() || e.Conditions.Has(api.ConditionPuttingBack) {
			if e.Status == fsm.Held && !a.told[id] {
				a.told[id] = true
				fmt.Fprintf(a.ios.Stderr, "Run %d is held. To let it run: cvlab release %d\n", id, id)
			}
			continue
		}
		ended++
		if !a.told[id] && !a.ios.JSON {
			line := fmt.Sprintf("%d %s %s", id, e.Status, display.Label(e))
			if e.StoppedEarly {
				line += " (stopped early)"
			}
			if w := e.Conditions.Find(api.ConditionWarning).Message; w != "" {
				fmt.Fprintf(a.ios.Stderr, "Run %d: %s\n", id, term.Plain(w))
			}
			fmt.Fprintln(a.ios.Stdout, term.Plain(line))
		}
		a.told[id] = true
	}
	if ended == len(a.order) || (a.flags.any && ended > 0) {
		return errEnough
	}
	return nil
}

// result returns an error that carries the exit code. With --json it also prints the current state
// of the experiments.
func (a *waitState) result(late bool) error {
	all := []api.Experiment{}
	var open []uint64
	failed, completed := 0, 0
	for _, id := range a.order {
		e := a.known[id]
		all = append(all, e)
		switch {
		case !e.Status.Ended():
			open = append(open, id)
		case e.Status == fsm.Completed || e.StoppedEarly:
			completed++
		default:
			failed++
		}
	}
	if a.ios.JSON {
		if err := a.ios.PrintJSON(map[string]any{"experiments": all, "timed_out": late}); err != nil {
			return err
		}
	}
	switch {
	case late:
		return &exitcode.Error{Code: exitcode.Timeout, Err: fmt.Errorf("%w; still unfinished: %s", errTimeOver, display.Ranges(slices.Clone(open)))}
	case failed > 0 && (!a.flags.any || completed == 0):
		return &exitcode.Error{Code: exitcode.Partial}
	}
	return nil
}
