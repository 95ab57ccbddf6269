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
		Short: "Run a whole cluster on this computer, with pretended GPUs and real experiments",
		Long: `dev starts several nodes as processes of their own, gives them pretended GPUs, submits a sweep of the built-in example and
shows the queue while it runs. The trainings are real; only the GPUs are not. Everything is removed at the end.`,
		Args: cli.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return dev(cmd.Context(), ios, f) },
	}
	c.Flags().IntVar(&f.nodes, "nodes", 3, "number of nodes, 1 to 9")
	c.Flags().IntVar(&f.gpus, "gpus", 2, "pretended GPUs of each node, 0 to 8")
	c.Flags().BoolVar(&f.once, "once", false, "end when all experiments have ended; the exit code is 0 only if all completed")
	c.Flags().BoolVar(&f.keep, "keep", false, "keep the nodes' data directories at the end, and say where they are")
	return c
}

func dev(ctx context.Context, ios *term.IO, f devFlags) (err error) {
	if f.nodes < 1 || f.nodes > 9 || f.gpus < 0 || f.gpus > 8 {
		return exitcode.Usagef("dev takes 1 to 9 nodes with 0 to 8 GPUs each")
	}
	dir, err := os.MkdirTemp("", "cvlab-dev-")
	if err != nil {
		return fmt.Errorf("make a directory for the cluster: %w", err)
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
	fmt.Fprintf(ios.Stdout, "starting %d nodes with %d pretended GPUs each …\n", f.nodes, f.gpus)
	began := time.Now()
	if err := cluster.start(ctx, f.nodes); err != nil {
		return cluster.explain(err)
	}
	c, err := cluster.client(ctx)
	if err != nil {
		return cluster.explain(err)
	}
	fmt.Fprintf(ios.Stdout, "up after %s. Look at it from another terminal:\n", time.Since(began).Round(100*time.Millisecond))
	code, err := access.LoginCode(ctx, c)
	if err != nil {
		return fmt.Errorf("make a link to sign in with: %w", err)
	}
	fmt.Fprintf(ios.Stdout, "  page   %s/login?code=%s   (signs you in once, within 15 minutes)\n", strings.TrimSuffix(cluster.nodes[0].running.HTTP, "/"), code)
	fmt.Fprintf(ios.Stdout, "  shell  export CVLAB_DATA_DIR=%s\n", cluster.nodes[0].dir)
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
		fmt.Fprintf(ios.Stdout, "\nthe cluster stays up; submit something, kill a node, or end it with Ctrl-C\n")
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
		if last, known := e.Metrics["accuracy"]; known && e.Status == fsm.Completed {
			return float64(last.Last)
		}
		return -1
	}
	best := slices.MaxFunc(list, func(a, b api.Experiment) int { return cmp.Compare(accuracy(a), accuracy(b)) })
	fmt.Fprintln(ios.Stdout)
	t := term.NewTable(ios.Stdout, "ID", "PARAMETERS", "STATUS", "NODE", "TOOK", "ACCURACY", "")
	for _, e := range list {
		took, score, mark := "-", "-", ""
		if e.StartedAt != nil && e.EndedAt != nil {
			took = fmt.Sprintf("%.1fs", e.EndedAt.Sub(*e.StartedAt).Seconds())
		}
		if last, known := e.Metrics["accuracy"]; known {
			score = fmt.Sprintf("%.4f", last.Last)
		}
		if e.ID == best.ID && score != "-" {
			mark = "← best"
		}
		t.Row(term.ID(e.ID), display.Params(e.Params), string(e.Status), display.Where(e), took, score, mark)
	}
	return t.Flush()
}
