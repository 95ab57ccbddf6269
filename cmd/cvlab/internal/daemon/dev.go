//go:build linux

package daemon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/access"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/cmd/internal/trainer"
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
		Long: `Start several nodes with simulated GPUs on this computer, submit a sweep of the built-in
example, and show its progress. Only the GPUs are simulated; the training is real. Everything is
removed on exit.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return dev(cmd.Context(), ios, f) },
	}
	c.Flags().IntVar(&f.nodes, "nodes", 3, "number of nodes, 1 to 9")
	c.Flags().IntVar(&f.gpus, "gpus", 2, "simulated GPUs per node, 0 to 8")
	c.Flags().BoolVar(&f.once, "once", false, "exit when all experiments have finished, with 0 only if all completed")
	c.Flags().BoolVar(&f.keep, "keep", false, "keep the nodes' data directories on exit and print their location")
	return c
}

func dev(ctx context.Context, ios *term.IO, f devFlags) (err error) {
	if f.nodes < 1 || f.nodes > 9 || f.gpus < 0 || f.gpus > 8 {
		return exitcode.Usagef("Invalid cluster size: --nodes must be 1 to 9, and --gpus 0 to 8")
	}
	dir, err := os.MkdirTemp("", "cvlab-dev-")
	if err != nil {
		return fmt.Errorf("create a directory for the cluster: %w", err)
	}
	cluster := &devCluster{dir: dir, gpus: f.gpus}
	defer func() {
		// Also when ctx has ended: the nodes and what they run are ours to end.
		err = errors.Join(err, cluster.stop(context.WithoutCancel(ctx)))
		if f.keep {
			fmt.Fprintf(ios.Stdout, "kept: %s\n", dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	fmt.Fprintf(ios.Stdout, "Starting %d nodes with %d simulated GPUs each…\n", f.nodes, f.gpus)
	began := time.Now()
	if err := cluster.start(ctx, f.nodes); err != nil {
		return cluster.explain(err)
	}
	c, err := cluster.client(ctx)
	if err != nil {
		return cluster.explain(err)
	}
	fmt.Fprintf(ios.Stdout, "Ready in %s. Connect to the cluster:\n", time.Since(began).Round(100*time.Millisecond))
	code, err := access.LoginCode(ctx, c)
	if err != nil {
		return fmt.Errorf("create a sign-in link: %w", err)
	}
	fmt.Fprintf(ios.Stdout, "  web UI  %s/login?code=%s   (one-time sign-in link, valid for 15 minutes)\n", strings.TrimSuffix(cluster.nodes[0].running.HTTP, "/"), code)
	fmt.Fprintf(ios.Stdout, "  shell   export CVLAB_DATA_DIR=%s\n", cluster.nodes[0].dir)
	added, err := c.Add(ctx, api.AddRequest{Config: trainer.SweepConfig()})
	if err != nil {
		return fmt.Errorf("submit the example sweep: %w", err)
	}
	final, err := watch(ctx, ios, c, added)
	if err != nil {
		if ctx.Err() != nil && !f.once {
			return nil // Ctrl-C; --once has promised to say whether all completed
		}
		return err
	}
	if err := printResults(ios, final); err != nil {
		return err
	}
	if !f.once {
		fmt.Fprintf(ios.Stdout, "\nThe cluster is still running. Submit an experiment, kill a node, or press Ctrl-C to stop\n")
		cluster.wait(ctx, ios.Stdout)
		return nil
	}
	for _, e := range final {
		if e.Status != fsm.Completed {
			return fmt.Errorf("experiment %d %s: %s", e.ID, e.Status, cmp.Or(e.Message, e.Reason))
		}
	}
	return nil
}

// watch shows the submitted experiments until all have ended, and gives them as they ended.
func watch(ctx context.Context, ios *term.IO, c *client.Client, added api.Added) ([]api.Experiment, error) {
	w := &watcher{ios: ios, redraw: term.IsTerminal(ios.Stdout), said: map[uint64]string{}}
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
				fmt.Fprintf(w.ios.Stdout, "%s  experiment %s  %s\n", time.Now().Format(time.TimeOnly), now, display.Params(e.Params))
			}
		}
		return nil
	}
	var text bytes.Buffer
	t := term.NewTable(&text, "ID", "NAME", "STATUS", "NODE", "SINCE")
	for _, e := range list {
		t.Row(term.ID(e.ID), display.Name(e), display.Status(e), display.Where(e), display.Since(e, time.Now()))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if w.lines > 0 {
		fmt.Fprintf(w.ios.Stdout, "\x1b[%dA\x1b[J", w.lines) // up to where the table began, and clear
	}
	w.lines = 0
	wide := term.Width(w.ios.Stdout)
	for line := range strings.Lines(text.String()) {
		w.lines++
		if wide > 0 { // a line that goes on in the next would not be cleared
			line = term.Truncate(strings.TrimSuffix(line, "\n"), wide) + "\n"
		}
		if _, err := io.WriteString(w.ios.Stdout, line); err != nil {
			return err
		}
	}
	return nil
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
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, "ID", "PARAMETERS", "STATUS", "NODE", "DURATION", "BEST ACCURACY", "")
	for _, e := range list {
		took, score, mark := "-", "-", ""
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
