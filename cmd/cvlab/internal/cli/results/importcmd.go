package results

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func importCommand(env *cli.Env) *cobra.Command {
	var q api.ImportRequest
	c := &cobra.Command{
		Use:   "import DIR",
		Short: "Import an export, or past runs of W&B or a standalone cvlab-kit",
		Long: `Import each run in an export, a cvlab-kit logs/ directory or a wandb/ directory as a finished
run. Its config, metrics, files, times and outcome are displayed, compared and replicated like
those of any other run. An exported run that the cluster still knows only gets back the files that
it has lost. DIR may also be one project's or one run's directory, or have wandb/ directories below it.

DIR is a path on the server, which is this machine by default. Its files are not modified.
Importing the same directory again adds only new runs.`,
		Example: `  cvlab project import /mnt/nas/cvlab
  cvlab project import ~/cvlab-kit/logs --dry-run
  cvlab project import ~/cvlab-kit/logs
  cvlab project import ~/vision/wandb --project vision`,
		Args: cli.ExactArgs(1, "export, cvlab-kit logs or wandb directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if q.Dir, err = filepath.Abs(args[0]); err != nil {
				return fmt.Errorf("resolve %s: %w", args[0], err)
			}
			if real, err := filepath.EvalSymlinks(q.Dir); err == nil {
				q.Dir = real
			}
			client, err := env.Connect()
			if err != nil {
				return err
			}
			return importRuns(env.IO, cmd, client, q)
		},
	}
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "show what would be imported without importing it")
	c.Flags().StringVar(&q.Project, "project", "", "import all runs into this project")
	return c
}

func importRuns(ios *term.IO, cmd *cobra.Command, client *client.Client, q api.ImportRequest) error {
	var lines []api.Imported
	count := map[string]int{}
	err := client.Import(cmd.Context(), q, func(line api.Imported) {
		lines = append(lines, line)
		count[line.State]++
		if !ios.JSON {
			fmt.Fprintln(ios.Stdout, term.Plain(importWords(line)))
		}
	})
	if ios.JSON {
		if lines == nil {
			lines = []api.Imported{}
		}
		if perr := ios.PrintJSON(map[string]any{"runs": lines}); perr != nil {
			return perr
		}
		return err
	}
	if err != nil {
		return err
	}
	if len(lines) == 0 {
		fmt.Fprintf(ios.Stdout, "No exported runs (run.json), cvlab-kit runs (PROJECT/RUN.csv) or W&B runs (run-ID.wandb) found in %s\n", q.Dir)
		return nil
	}
	fmt.Fprintf(ios.Stdout, "\n%d imported, %d already imported, %d skipped", count[api.ImportNew], count[api.ImportKnown], count[api.ImportLeftOut])
	if q.DryRun {
		fmt.Fprintf(ios.Stdout, "; %d would be imported without --dry-run", count[api.ImportWould])
	}
	fmt.Fprintln(ios.Stdout)
	if count[api.ImportNew] > 0 {
		ios.Hint("View them: cvlab project list")
	}
	return nil
}

func importWords(x api.Imported) string {
	what := fmt.Sprintf("%s (project %s, %s, %d files, %s)", x.Run, x.Project, x.Outcome, x.Files, term.Size(x.Bytes))
	switch x.State {
	case api.ImportNew:
		return strings.TrimSuffix(fmt.Sprintf("%s imported as run %d; %s", what, x.Experiment, x.Warning), "; ")
	case api.ImportKnown:
		return fmt.Sprintf("%s already imported as run %d", x.Run, x.Experiment)
	case api.ImportLeftOut:
		if x.Run != "" {
			return fmt.Sprintf("skipped: %s: %s", x.Run, x.Message)
		}
		return "skipped: " + x.Message
	}
	return what
}
