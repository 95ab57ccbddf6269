package queue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

const checkpointsUsage = "delete only checkpoints; keep the best one, the logs, the curves and all other files"

// deleteCheckpoints is deleteFiles for --checkpoints.
func deleteCheckpoints(ctx context.Context, ios *term.IO, c *client.Client, selected api.DeleteRequest, s *cli.Selection, dry bool) error {
	q := api.DeleteCheckpointsRequest{DeleteRequest: selected}
	if !dry && !s.Yes {
		var err error
		if q, err = confirmCheckpoints(ctx, ios, c, q, s); err != nil {
			return err
		}
	}
	q.DryRun = dry
	done, err := c.DeleteCheckpoints(ctx, q)
	switch {
	case err != nil:
		return err
	case ios.JSON:
		return ios.PrintJSON(done)
	case dry || s.Yes:
		printCheckpoints(ios, ios.Stdout, done, q.SpareKept)
	}
	verb := "Deleted"
	if dry {
		verb = "Would delete"
	}
	fmt.Fprintln(ios.Stdout, verb, describeCheckpoints(done))
	return nil
}

// confirmCheckpoints lists the files and asks. It returns the request that deletes exactly those.
func confirmCheckpoints(ctx context.Context, ios *term.IO, c *client.Client, q api.DeleteCheckpointsRequest, s *cli.Selection) (api.DeleteCheckpointsRequest, error) {
	q.DryRun = true
	would, err := c.DeleteCheckpoints(ctx, q)
	if err != nil {
		return q, err
	}
	printCheckpoints(ios, ios.Stderr, would, q.SpareKept)
	if !term.IsTerminal(ios.Stdin) {
		return q, exitcode.Usagef("This would delete %s. Pass --yes to confirm", describeCheckpoints(would))
	}
	if kept := slices.Concat(would.Keep, would.Best); len(kept) > 0 && !q.SpareKept && len(would.Experiments) > 1 {
		kept = slices.Compact(slices.Sorted(slices.Values(kept)))
		noun := "runs "
		if len(kept) == 1 {
			noun = "run "
		}
		also, err := ios.Confirm(ctx, "Also delete all but the best checkpoint of "+noun+display.Ranges(kept)+"?")
		if err != nil {
			return q, err
		}
		if !also {
			q.DeleteRequest = api.DeleteRequest{IDs: would.Experiments, SpareKept: true}
			return confirmCheckpoints(ctx, ios, c, q, s)
		}
	}
	if err := s.ShowOwners(ctx, c, would.Experiments); err != nil {
		return q, err
	}
	agreed, err := ios.Confirm(ctx, "Delete "+describeCheckpoints(would)+"? This cannot be undone.")
	if err == nil && !agreed {
		err = errors.New("nothing was deleted")
	}
	return api.DeleteCheckpointsRequest{IDs: would.Experiments, Listed: would.Listed}, err
}

// printCheckpoints lists what goes and what stays on w, and prints the server's remarks.
func printCheckpoints(ios *term.IO, w io.Writer, d api.DeletedCheckpoints, spared bool) {
	for _, run := range d.Runs {
		fmt.Fprintf(w, "Run %d:\n", run.Experiment)
		for _, f := range run.Delete {
			fmt.Fprintf(w, "  delete %10s  %s\n", term.Size(f.Bytes), term.Plain(f.Path))
		}
		for i, f := range run.Keep {
			reason := f.Reason
			if i > 0 && reason == run.Keep[i-1].Reason {
				reason = "likewise"
			}
			fmt.Fprintf(w, "  keep   %10s  %s (%s)\n", term.Size(f.Bytes), term.Plain(f.Path), term.Plain(reason))
		}
	}
	if d.Message != "" {
		fmt.Fprintln(ios.Stderr, term.Plain(d.Message))
	}
	fmt.Fprint(ios.Stderr, describeKept(d.Deleted, spared))
}

func describeCheckpoints(d api.DeletedCheckpoints) string {
	return fmt.Sprintf("%s of checkpoints from %s: %s", term.Size(d.Bytes), term.Count(len(d.Experiments), "run"), display.Ranges(d.Experiments))
}
