package queue

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// deleteCommand frees disk space. It shows what goes before it asks.
func deleteCommand(env *cli.Env) *cobra.Command {
	var s selection
	var older spec.Duration
	var yes, dry bool
	c := s.flags(&cobra.Command{
		Use:   "delete ID… | delete --project P --status S --older-than 90d",
		Short: "Delete the files of runs that have ended, on all machines",
		Long: `delete frees what runs have written, on all machines: output, metrics, checkpoints and all other files, with their copies. A machine that is
away does its part when it is back. The record of each run stays: its number, config, results and cost. Rerun and clone go on working.`,
		Example: `  cvlab delete 17 20-25                             these runs
  cvlab delete --project digits --status failed     all that failed in a project
  cvlab delete --older-than 90d --dry-run           only say what would go`,
		RunE: func(cmd *cobra.Command, args []string) error {
			q := api.DeleteRequest{}
			var err error
			if q.IDs, err = cli.ParseIDs(args); err != nil {
				return err
			}
			selected, err := cli.ParseStatuses(s.status)
			if err != nil {
				return err
			}
			some := s.project != "" || len(selected) > 0 || older > 0
			switch {
			case some && len(q.IDs) > 0:
				return exitcode.Usagef("name experiments by number, or by --project, --status and --older-than, not both")
			case some:
				q.Select = &api.BulkSelect{Project: s.project, Status: selected, OlderThan: older}
			case len(q.IDs) == 0:
				return cli.ArgError(cmd, "the numbers of runs, such as 3 5-9")
			}
			return env.Connected(func(ctx context.Context, c *client.Client, _ []string) error {
				return deleteFiles(ctx, env.IO, c, q, yes, dry)
			})(cmd, nil)
		},
	})
	c.Flags().Var(&older, "older-than", "all that ended longer ago than this, such as 90d")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask")
	c.Flags().BoolVar(&dry, "dry-run", false, "only say which files would be deleted")
	return c
}

func deleteFiles(ctx context.Context, ios *term.IO, c *client.Client, q api.DeleteRequest, yes, dry bool) error {
	if dry || !yes {
		q.DryRun = true
		would, err := c.Delete(ctx, q)
		switch {
		case err != nil:
			return err
		case dry && ios.JSON:
			return ios.PrintJSON(would)
		}
		said := fmt.Sprintf("%s of files of %s: %s", term.Size(would.Bytes), term.Count(len(would.Experiments), "run"), display.Ranges(would.Experiments))
		if would.Message != "" {
			fmt.Fprintln(ios.Stderr, term.Plain(would.Message))
		}
		if dry {
			fmt.Fprintln(ios.Stdout, "would delete "+said)
			return nil
		}
		if !term.IsTerminal(ios.Stdin) {
			return exitcode.Usagef("this deletes %s; add --yes to do it without a question", said)
		}
		agreed, err := ios.Confirm(ctx, "Delete "+said+"? They cannot be brought back.")
		if err != nil {
			return err
		}
		if !agreed {
			return fmt.Errorf("nothing was deleted")
		}
		q = api.DeleteRequest{IDs: would.Experiments} // what was agreed to, and no more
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
	fmt.Fprintf(ios.Stdout, "deleted %s of files of: %s\n", term.Size(done.Bytes), display.Ranges(done.Experiments))
	return nil
}

// filesLine says how much the files of a run take, and how long they stay.
func filesLine(e api.Experiment) string {
	text := ""
	if e.DiskBytes > 0 {
		text = term.Size(e.DiskBytes)
	}
	switch {
	case e.FilesDeleted != nil:
		return e.FilesDeleted.Sentence
	case e.FilesExpireAt != nil:
		return cmp.Or(text, "they") + "; deleted on " + e.FilesExpireAt.Local().Format("2006-01-02") + " unless you tag the run keep"
	case e.FilesKeptFor != "" && text != "":
		return text + "; kept: " + map[api.KeptFor]string{"best": "the best run of its project", "tag": "tagged keep", "imported": "imported"}[e.FilesKeptFor]
	}
	return text
}
