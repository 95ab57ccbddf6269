//go:build linux

package main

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

	"github.com/deveronica/cvlab/cmd/internal/trainer"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

type devFlags struct {
	nodes, gpus int
	once, keep  bool
}

func (p *program) devCommand() *cobra.Command {
	var f devFlags
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a whole cluster on this computer, with pretended GPUs and real experiments",
		Long: `dev starts several nodes as processes of their own, gives them pretended GPUs, submits a sweep of the built-in example and
shows the queue while it runs. The trainings are real; only the GPUs are not. Everything is removed at the end.`,
		Args: exactly(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return p.dev(cmd.Context(), f) },
	}
	c.Flags().IntVar(&f.nodes, "nodes", 3, "number of nodes, 1 to 9")
	c.Flags().IntVar(&f.gpus, "gpus", 2, "pretended GPUs of each node, 0 to 8")
	c.Flags().BoolVar(&f.once, "once", false, "end when all experiments have ended; the exit code is 0 only if all completed")
	c.Flags().BoolVar(&f.keep, "keep", false, "keep the nodes' data directories at the end, and say where they are")
	return c
}

func (p *program) dev(ctx context.Context, f devFlags) (err error) {
	if f.nodes < 1 || f.nodes > 9 || f.gpus < 0 || f.gpus > 8 {
		return usage("dev takes 1 to 9 nodes with 0 to 8 GPUs each")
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
			fmt.Fprintf(p.stdout, "kept: %s\n", dir)
			return
		}
		err = errors.Join(err, os.RemoveAll(dir))
	}()
	fmt.Fprintf(p.stdout, "starting %d nodes with %d pretended GPUs each …\n", f.nodes, f.gpus)
	began := time.Now()
	if err := cluster.start(ctx, f.nodes); err != nil {
		return cluster.explain(err)
	}
	c, err := cluster.client(ctx)
	if err != nil {
		return cluster.explain(err)
	}
	fmt.Fprintf(p.stdout, "up after %s. Look at it from another terminal:\n", time.Since(began).Round(100*time.Millisecond))
	code, err := ownLoginCode(ctx, c)
	if err != nil {
		return fmt.Errorf("make a link to sign in with: %w", err)
	}
	fmt.Fprintf(p.stdout, "  page   %s/login?code=%s   (signs you in once, within 15 minutes)\n", strings.TrimSuffix(cluster.nodes[0].running.HTTP, "/"), code)
	fmt.Fprintf(p.stdout, "  shell  export CVLAB_DATA_DIR=%s\n", cluster.nodes[0].dir)
	added, err := c.Add(ctx, api.AddRequest{Config: trainer.SweepConfig()})
	if err != nil {
		return fmt.Errorf("submit the example sweep: %w", err)
	}
	final, err := p.watch(ctx, c, added)
	if err != nil {
		if ctx.Err() != nil && !f.once {
			return nil // Ctrl-C; --once has promised to say whether all completed
		}
		return err
	}
	if err := p.printResults(final); err != nil {
		return err
	}
	if !f.once {
		fmt.Fprintf(p.stdout, "\nthe cluster stays up; submit something, kill a node, or end it with Ctrl-C\n")
		cluster.wait(ctx, p.stdout)
		return nil
	}
	for _, e := range final {
		if e.Status != fsm.Completed {
			return fmt.Errorf("experiment %d %s: %s", e.ID, e.Status, first(e.Message, e.Reason))
		}
	}
	return nil
}

// watch shows the submitted experiments until all have ended, and gives them as they ended.
func (p *program) watch(ctx context.Context, c *client.Client, added api.Added) ([]api.Experiment, error) {
	w := &watcher{p: p, redraw: terminal(p.stdout), said: map[uint64]string{}}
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
	p      *program
	redraw bool
	lines  int
	said   map[uint64]string
}

func (w *watcher) show(list []api.Experiment) error {
	if !w.redraw {
		for _, e := range list {
			now := fmt.Sprintf("%d %s", e.ID, status(e))
			if at := where(e); at != "-" {
				now += " on " + at
			}
			if w.said[e.ID] != now {
				w.said[e.ID] = now
				fmt.Fprintf(w.p.stdout, "%s  experiment %s  %s\n", time.Now().Format(time.TimeOnly), now, params(e.Params))
			}
		}
		return nil
	}
	var text bytes.Buffer
	t := newTable(&text, "ID", "NAME", "STATUS", "NODE", "SINCE")
	for _, e := range list {
		t.row(word(e.ID), name(e), status(e), where(e), since(e, time.Now()))
	}
	if err := t.flush(); err != nil {
		return err
	}
	if w.lines > 0 {
		fmt.Fprintf(w.p.stdout, "\x1b[%dA\x1b[J", w.lines) // up to where the table began, and clear
	}
	w.lines = 0
	wide := width(w.p.stdout)
	for line := range strings.Lines(text.String()) {
		w.lines++
		if wide > 0 { // a line that goes on in the next would not be cleared
			line = cut(strings.TrimSuffix(line, "\n"), wide) + "\n"
		}
		if _, err := io.WriteString(w.p.stdout, line); err != nil {
			return err
		}
	}
	return nil
}

// printResults prints the final table with the best run marked.
func (p *program) printResults(list []api.Experiment) error {
	accuracy := func(e api.Experiment) float64 {
		if last, known := e.Metrics["accuracy"]; known && e.Status == fsm.Completed {
			return float64(last.Last)
		}
		return -1
	}
	best := slices.MaxFunc(list, func(a, b api.Experiment) int { return cmp.Compare(accuracy(a), accuracy(b)) })
	fmt.Fprintln(p.stdout)
	t := newTable(p.stdout, "ID", "PARAMETERS", "STATUS", "NODE", "TOOK", "ACCURACY", "")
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
		t.row(word(e.ID), params(e.Params), string(e.Status), where(e), took, score, mark)
	}
	return t.flush()
}
