//go:build linux

package daemon

import (
	"cmp"
	"context"
	"errors"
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
	"github.com/deveronica/cvlab/cmd/internal/trainer"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type devFlags struct {
	nodes, gpus int
	once, keep  bool
}

func devCommand(ios *term.IO) *cobra.Command {
	var f devFlags
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a local demo cluster with simulated GPUs",
		Long: `Start several machines with simulated GPUs on this computer, and run a short sweep of the
built-in example. Demo accounts then keep the cluster busy for several minutes, with sweeps, a
search and a run that fails. Only the GPUs are simulated; the training is real. Everything is
removed on exit.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return dev(cmd.Context(), ios, f) },
	}
	c.Flags().IntVar(&f.nodes, "machines", 3, "number of machines, 1 to 9")
	c.Flags().IntVar(&f.gpus, "gpus", 2, "simulated GPUs per machine, 0 to 8")
	c.Flags().BoolVar(&f.once, "once", false, "run only the short sweep, and exit with 0 if all its runs completed")
	c.Flags().BoolVar(&f.keep, "keep", false, "keep the machines' data directories on exit and print their location")
	return c
}

func dev(ctx context.Context, ios *term.IO, f devFlags) (err error) {
	if f.nodes < 1 || f.nodes > 9 || f.gpus < 0 || f.gpus > 8 {
		return exitcode.Usagef("Invalid cluster size: --machines must be 1 to 9, and --gpus 0 to 8")
	}
	dir, err := os.MkdirTemp("", "cvlab-dev-")
	if err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	cluster := &devCluster{dir: dir, gpus: f.gpus}
	defer func() {
		if ctx.Err() != nil && !f.once {
			err = nil // Ctrl-C is how the demo ends; --once must report that it was cut short
		}
		// Also when ctx has ended: the nodes and what they run are ours to end.
		err = errors.Join(err, cluster.stop(context.WithoutCancel(ctx)))
		if f.keep {
			fmt.Fprintf(ios.Stdout, "kept: %s\n", dir)
			return
		}
		err = errors.Join(err, rmtree.Remove(dir))
	}()
	fmt.Fprintf(ios.Stdout, "Starting %d machines with %d simulated GPUs each…\n", f.nodes, f.gpus)
	began := time.Now()
	if err := cluster.start(ctx, f.nodes); err != nil {
		return cluster.explain(err)
	}
	c, err := cluster.client(ctx)
	if err != nil {
		return cluster.explain(err)
	}
	// Submit first: signing in leads to Home only for a user who has experiments.
	added, err := c.Add(ctx, api.AddRequest{Config: trainer.SweepConfig()})
	if err != nil {
		return fmt.Errorf("submit the example sweep: %w", err)
	}
	fmt.Fprintf(ios.Stdout, "Ready in %s. Sign in within 15 minutes; the link works once.\n", time.Since(began).Round(100*time.Millisecond))
	code, err := c.LoginCode(ctx)
	if err != nil {
		return fmt.Errorf("create a sign-in link: %w", err)
	}
	fmt.Fprintf(ios.Stdout, "  web UI  %s/login?code=%s\n", strings.TrimSuffix(cluster.nodes[0].running.HTTP, "/"), code.Token)
	fmt.Fprintf(ios.Stdout, "  shell   %s\n\n", cluster.shellSetup())
	final, err := watch(ctx, ios, c, added)
	if err != nil {
		return err
	}
	if err := printResults(ios, final); err != nil {
		return err
	}
	if !f.once {
		return cluster.live(ctx, ios, c)
	}
	for _, e := range final {
		if e.Status != fsm.Completed {
			return fmt.Errorf("run %d %s: %s", e.ID, e.Status, cmp.Or(e.Message, e.Reason))
		}
	}
	return nil
}

// watch shows the submitted experiments until all have ended, and gives them as they ended.
func watch(ctx context.Context, ios *term.IO, c *client.Client, added api.Added) ([]api.Experiment, error) {
	w := &watcher{ios: ios, redraw: term.CanRedraw(ios.Stdout), said: map[uint64]string{}}
	tick := time.NewTicker(300 * time.Millisecond)
	defer tick.Stop()
	q := api.QueueQuery{Sort: "id", Limit: 1000}
	if added.Sweep != nil {
		q.Sweep = *added.Sweep
	}
	for {
		page, err := c.Queue(ctx, q)
		if err != nil {
			return nil, fmt.Errorf("watch the queue: %w", err)
		}
		if err := w.show(page.Experiments); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(page.Experiments, func(e api.Experiment) bool { return !e.Status.Ended() }) {
			w.erase() // the results replace it
			return page.Experiments, nil
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-tick.C:
		}
	}
}

// watcher shows a list again and again: in place on a terminal, else a line for each change.
type watcher struct {
	ios    *term.IO
	redraw bool
	lines  int
	said   map[uint64]string
}

func (w *watcher) show(list []api.Experiment) error {
	if !w.redraw {
		for _, e := range list {
			now := fmt.Sprintf("%d %s", e.ID, display.Status(e))
			if at := display.Where(e); at != "-" {
				now += " on " + at
			}
			if w.said[e.ID] != now {
				w.said[e.ID] = now
				fmt.Fprintf(w.ios.Stdout, "%s  run %s  %s\n", time.Now().Format(time.TimeOnly), now, display.Params(e.Params))
			}
		}
		return nil
	}
	t := term.NewTable(w.ios.Stdout, "ID", "NAME", "STATUS", "MACHINE", "SINCE")
	t.OneLine = true // a wrapped line would not be erased
	for _, e := range list {
		t.Row(term.ID(e.ID), display.Label(e), display.Status(e), display.Where(e), display.Since(e, time.Now()))
	}
	lines := t.Lines()
	w.erase()
	w.lines = len(lines)
	_, err := fmt.Fprintln(w.ios.Stdout, strings.Join(lines, "\n"))
	return err
}

// erase removes the table from the terminal.
func (w *watcher) erase() {
	if w.lines > 0 {
		fmt.Fprintf(w.ios.Stdout, "\x1b[%dA\x1b[J", w.lines)
	}
	w.lines = 0
}

// printResults prints the final table with the best run marked.
func printResults(ios *term.IO, list []api.Experiment) error {
	accuracy := func(e api.Experiment) float64 {
		if e.Result != nil && !e.Result.Diverged {
			return float64(e.Result.Value)
		}
		return -1
	}
	best := slices.MaxFunc(list, func(a, b api.Experiment) int { return cmp.Compare(accuracy(a), accuracy(b)) })
	t := term.NewTable(ios.Stdout, "ID", "PARAMETERS", "STATUS", "MACHINE", "DURATION", "BEST ACCURACY", "")
	for _, e := range list {
		took := "-"
		score := "-"
		mark := ""
		if e.StartedAt != nil && e.EndedAt != nil {
			took = fmt.Sprintf("%.1fs", e.EndedAt.Sub(*e.StartedAt).Seconds())
		}
		if value := accuracy(e); value >= 0 {
			score = fmt.Sprintf("%.4f", value)
		}
		if e.ID == best.ID && score != "-" {
			mark = "← best"
		}
		t.Row(term.ID(e.ID), display.Params(e.Params), string(e.Status), display.Where(e), took, score, mark)
	}
	return t.Flush()
}
