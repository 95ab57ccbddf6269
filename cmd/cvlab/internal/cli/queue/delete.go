package queue

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// deleteCommand frees disk space. It shows what would be deleted before it prompts for
// confirmation.
func deleteCommand(env *cli.Env) *cobra.Command {
	var s *cli.Selection
	var dry, spare, checkpoints bool
	c := &cobra.Command{
		Use:   "delete ID… | delete --mine --older-than 90d | delete FILTER",
		Short: "Delete the files of finished runs from all machines",
		Long: `Delete the output, metrics, checkpoints and all other files of finished runs, including their
copies. Offline machines delete theirs when they are back. The record of each run (ID, config,
results and cost) is kept, so it can still be rerun.

Environment snapshots, and shipped code larger than 2 MiB, are deleted with the last run that uses
them. Rerunning such a run then needs --code or --python.

The command names the selected runs that are tagged keep or are the best of their project, and asks
about them separately. With --yes they are deleted too, unless you add --spare-kept.

` + selectorsHelp,
		Example: `  cvlab delete 17 20-25                           # specific runs
  cvlab delete 17 --checkpoints                   # only its checkpoints, except the best one
  cvlab delete --project digits --status failed   # all failed runs of a project
  cvlab delete --older-than 90d --dry-run         # only show what would be deleted
  cvlab delete --user kim --spare-kept            # all but the best and kept runs of a user`,
		RunE: func(cmd *cobra.Command, args []string) error {
			runs, err := runsToDelete(cmd, s, args)
			if err != nil {
				return err
			}
			q := api.DeleteRequest{SpareKept: spare}
			q.IDs, q.Select = runs.Target()
			return env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
				if checkpoints {
					return deleteCheckpoints(ctx, env.IO, c, q, s, dry)
				}
				return deleteFiles(ctx, env.IO, c, q, s, dry)
			})(cmd, nil)
		},
	}
	s = env.NewSelection(c)
	c.Flags().Var(&s.OlderThan, "older-than", "select runs that finished more than this long ago, such as 90d")
	c.Flags().BoolVar(&spare, "spare-kept", false, "spare the runs that are tagged keep or are the best of their project")
	c.Flags().BoolVar(&checkpoints, "checkpoints", false, checkpointsUsage)
	c.Flags().BoolVarP(&s.Yes, "yes", "y", false, "do not ask for confirmation")
	c.Flags().BoolVar(&dry, "dry-run", false, "show what would be deleted without deleting it")
	return c
}

// runsToDelete resolves the selection. A word after an ID may be meant as a path, such as the
// directory lr=0.1, so it is not taken as a filter that would delete all files of the run.
func runsToDelete(cmd *cobra.Command, s *cli.Selection, args []string) (cli.Runs, error) {
	const hint = "delete takes no paths. To free only the checkpoints of a run: cvlab delete ID --checkpoints"
	runs, err := s.Require(cmd.Context(), args)
	switch {
	case errors.Is(err, cli.ErrNoSuchName) && len(args) > 1:
		return runs, fmt.Errorf("%w\n%s", err, hint)
	case err == nil && len(runs.IDs) > 0 && runs.HasFilterArgument:
		return runs, exitcode.Usagef("To combine IDs with a filter, use --text\n%s", hint)
	}
	return runs, err
}

func deleteFiles(ctx context.Context, ios *term.IO, c *client.Client, q api.DeleteRequest, s *cli.Selection, dry bool) error {
	if dry || !s.Yes {
		q.DryRun = true
		would, err := c.Delete(ctx, q)
		switch {
		case err != nil:
			return err
		case dry && ios.JSON:
			return ios.PrintJSON(would)
		}
		said := fmt.Sprintf("%s of files from %s: %s", term.Size(would.Bytes), term.Count(len(would.Experiments), "run"), display.Ranges(would.Experiments)) + including(would)
		if would.Message != "" {
			fmt.Fprintln(ios.Stderr, term.Plain(would.Message))
		}
		kept := describeKept(would, q.SpareKept)
		fmt.Fprint(ios.Stderr, kept)
		if dry {
			fmt.Fprintln(ios.Stdout, "Would delete "+said)
			return nil
		}
		if !term.IsTerminal(ios.Stdin) {
			return exitcode.Usagef("This would delete %s. Pass --yes to confirm", said)
		}
		if kept != "" && !q.SpareKept && len(would.Experiments) > 1 {
			if also, err := ios.Confirm(ctx, "Delete the files of those runs too?"); err != nil {
				return err
			} else if !also {
				return deleteFiles(ctx, ios, c, api.DeleteRequest{IDs: would.Experiments, SpareKept: true}, s, false)
			}
		}
		if err := s.ShowOwners(ctx, c, would.Experiments); err != nil {
			return err
		}
		agreed, err := ios.Confirm(ctx, "Delete "+said+"? This cannot be undone.")
		if err != nil {
			return err
		}
		if !agreed {
			return fmt.Errorf("nothing was deleted")
		}
		q = api.DeleteRequest{IDs: would.Experiments} // only the confirmed experiments
	}
	done, err := c.Delete(ctx, q)
	switch {
	case err != nil:
		return err
	case ios.JSON:
		return ios.PrintJSON(done)
	}
	if done.Message != "" {
		fmt.Fprintln(ios.Stderr, term.Plain(done.Message))
	}
	if s.Yes {
		fmt.Fprint(ios.Stderr, describeKept(done, q.SpareKept))
	}
	fmt.Fprintf(ios.Stdout, "Deleted %s of files from: %s%s\n", term.Size(done.Bytes), display.Ranges(done.Experiments), including(done))
	ios.Hint("Their results still count in tables. To leave them out, select the other runs: cvlab table --runs IDS")
	return nil
}

// describeKept returns a line for the selected runs that are tagged keep, and one for the best
// runs.
func describeKept(d api.Deleted, spared bool) (text string) {
	verb := "Included"
	if spared {
		verb = "Spared"
	}
	if len(d.Keep) > 0 {
		text += fmt.Sprintf("%s, tagged keep: %s\n", verb, display.Ranges(d.Keep))
	}
	if len(d.Best) > 0 {
		text += fmt.Sprintf("%s, best of their project: %s\n", verb, display.Ranges(d.Best))
	}
	return text
}

// including names the parts of a deletion that are not run files. Small code is retained.
func including(d api.Deleted) string {
	var parts []string
	if d.CodeBytes > fsm.SmallCode {
		parts = append(parts, term.Size(d.CodeBytes)+" of shipped code")
	}
	if d.EnvironmentBytes > 0 {
		parts = append(parts, term.Size(d.EnvironmentBytes)+" of environment snapshots")
	}
	if len(parts) == 0 {
		return ""
	}
	return " (including " + strings.Join(parts, " and ") + ")"
}

// filesLine describes the size of a run's files and how long they are retained.
func filesLine(e api.Experiment) string {
	text := ""
	if e.DiskBytes > 0 {
		text = term.Size(e.DiskBytes)
	}
	switch {
	case e.FilesDeleted != nil:
		return e.FilesDeleted.Sentence
	case e.FilesExpireAt != nil:
		return strings.TrimPrefix(text+"; will be deleted on ", "; ") + e.FilesExpireAt.Local().Format("2006-01-02") + " unless the run is tagged keep"
	case e.FilesKeptFor != "" && text != "":
		return text + "; retained: " + map[api.KeptFor]string{"best": "best run of its project", "tag": "tagged keep", "imported": "imported"}[e.FilesKeptFor]
	}
	return text
}
