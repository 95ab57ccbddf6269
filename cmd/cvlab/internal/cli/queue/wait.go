package queue

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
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
	sweep   uint64
	project string
	any     bool
	timeout spec.Duration
}

func waitCommand(env *cli.Env) *cobra.Command {
	var f waitFlags
	c := &cobra.Command{
		Use:   "wait ID… | wait --sweep N | wait --project P",
		Short: "Wait until experiments have ended, and say by the exit code how",
		Long: `wait returns when all of the experiments have ended, and names each as it ends. Retries belong to an experiment: it has ended when
nothing more happens by itself. Any machine may die meanwhile.

  cvlab wait 17 20-25 && echo "all completed"
  cvlab wait --sweep 17 --timeout 12h
  cvlab wait --project vit --any

Exit codes: 0 when all have completed, or with --any one of them, 8 when one has failed or was cancelled, 124 when the time is over.
--project waits for what runs or waits there now.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			numbers, err := cli.ParseIDs(args)
			if err != nil {
				return err
			}
			given := 0
			for _, is := range []bool{len(numbers) > 0, f.sweep > 0, f.project != ""} {
				if is {
					given++
				}
			}
			if given != 1 {
				return cli.ArgError(cmd, "the numbers of experiments, or --sweep, or --project")
			}
			return runWait(cmd.Context(), env, f, numbers)
		},
	}
	c.Flags().Uint64Var(&f.sweep, "sweep", 0, "all of a sweep, by the number of its first experiment")
	c.Flags().StringVar(&f.project, "project", "", "all that runs or waits in a project now")
	c.Flags().BoolVar(&f.any, "any", false, "only until one of them has ended")
	c.Flags().Var(&f.timeout, "timeout", "wait no longer than this, such as 90m or 12h")
	return c
}

// silentFor is how long nobody may answer before a wait is given up: machines are restarted for an upgrade, and networks for less.
const silentFor = 10 * time.Minute

// waitedFor are the experiments that somebody waits for, as they were told last.
type waitedFor struct {
	ios   *term.IO
	flags waitFlags
	known map[uint64]api.Experiment // nil before the first answer
	order []uint64
	told  map[uint64]bool // whose end was said
}

var errEnough = errors.New("what was waited for has happened")

func runWait(ctx context.Context, env *cli.Env, f waitFlags, numbers []uint64) error {
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	if f.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, time.Duration(f.timeout), errTimeOver)
		defer cancel()
	}
	a := &waitedFor{ios: env.IO, flags: f, order: numbers, told: map[uint64]bool{}}
	query := url.Values{"topic": {api.TopicExperiment}}
	if f.project != "" {
		query.Set("project", f.project)
	}
	var last uint64
	heard := time.Now()
	for {
		err = c.EventsOf(ctx, query, last, func(e api.Event) error {
			last, heard = e.ID, time.Now()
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

var errTimeOver = errors.New("the time is over")

// hear takes one event. Each stream begins with a hello: what is read after that, and what the stream tells, leave no gap.
func (a *waitedFor) hear(ctx context.Context, c *client.Client, e api.Event) error {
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

// read asks for all that is waited for.
func (a *waitedFor) read(ctx context.Context, c *client.Client, seen uint64) error {
	known := map[uint64]api.Experiment{}
	if a.flags.sweep == 0 && a.flags.project == "" || a.known != nil {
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
	query := url.Values{"sort": {"id"}, "limit": {"1000"}}
	if a.flags.sweep > 0 {
		query.Set("sweep", strconv.FormatUint(a.flags.sweep, 10))
	} else {
		query.Set("project", a.flags.project)
		query["status"] = []string{string(fsm.Running), string(fsm.Pending), string(fsm.Held)}
	}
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
	if a.flags.sweep > 0 && len(known) == 0 {
		return fmt.Errorf("there is no sweep %d; cvlab queue --all lists experiments", a.flags.sweep)
	}
	a.known = known
	return nil
}

// look says what has ended since it was called last, and gives errEnough when that is enough.
func (a *waitedFor) look() error {
	ended := 0
	for _, id := range a.order {
		e := a.known[id]
		if !e.Status.Ended() {
			if e.Status == fsm.Held && !a.told[id] {
				a.told[id] = true
				fmt.Fprintf(a.ios.Stderr, "%d is held and does not run before: cvlab release %d\n", id, id)
			}
			continue
		}
		ended++
		if !a.told[id] && !a.ios.JSON {
			line := fmt.Sprintf("%d %s %s", id, e.Status, display.Name(e))
			if e.StoppedEarly {
				line += " (stopped early)"
			}
			fmt.Fprintln(a.ios.Stdout, term.Plain(line))
		}
		a.told[id] = true
	}
	if ended == len(a.order) || a.flags.any && ended > 0 {
		return errEnough
	}
	return nil
}

// result gives the exit code, and for programs the experiments as they are now.
func (a *waitedFor) result(late bool) error {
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
		return &exitcode.Error{Code: exitcode.Timeout, Err: fmt.Errorf("%w, and these have not ended: %s", errTimeOver, display.Ranges(slices.Clone(open)))}
	case failed > 0 && (!a.flags.any || completed == 0):
		return &exitcode.Error{Code: exitcode.Partial}
	}
	return nil
}
