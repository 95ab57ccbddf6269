package results

import (
	"fmt"
	"path/filepath"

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
		Short: "Take in the logs/ of a cvlab-kit that ran without cvlab",
		Long: `import makes an ended experiment of each run in a logs/ directory of cvlab-kit: its config, curves, checkpoints, times and
outcome are shown, compared and copied to other machines like those of any other run.

DIR is on the machine whose node is asked, which by default is this one. The files there stay as they are. A second import takes
only what is new.`,
		Example: `  cvlab import ~/cvlab-kit/logs --dry-run
  cvlab import ~/cvlab-kit/logs`,
		Args: cli.ExactArgs(1, "one directory: the logs of cvlab-kit"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var err error
			if q.Dir, err = filepath.Abs(args[0]); err != nil {
				return fmt.Errorf("find %s: %w", args[0], err)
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
	c.Flags().BoolVar(&q.DryRun, "dry-run", false, "only say what would be taken in")
	c.Flags().StringVar(&q.Project, "project", "", "list all of them under this project")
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
		fmt.Fprintf(ios.Stdout, "there is no run of cvlab-kit in %s: no PROJECT/RUN.csv\n", q.Dir)
		return nil
	}
	fmt.Fprintf(ios.Stdout, "\n%d imported, %d known before, %d left out", count[api.ImportNew], count[api.ImportKnown], count[api.ImportLeftOut])
	if q.DryRun {
		fmt.Fprintf(ios.Stdout, "; without --dry-run %d would be imported", count[api.ImportWould])
	}
	fmt.Fprintln(ios.Stdout)
	if count[api.ImportNew] > 0 {
		ios.Hint("look at them with: cvlab projects")
	}
	return nil
}

func importWords(x api.Imported) string {
	what := fmt.Sprintf("%s (project %s, %s, %d files, %s)", x.Run, x.Project, x.Outcome, x.Files, term.Size(x.Bytes))
	switch x.State {
	case api.ImportNew:
		return fmt.Sprintf("%s is experiment %d", what, x.Experiment)
	case api.ImportKnown:
		return fmt.Sprintf("%s is known as experiment %d", x.Run, x.Experiment)
	case api.ImportLeftOut:
		if x.Run != "" {
			return fmt.Sprintf("left out: %s: %s", x.Run, x.Message)
		}
		return "left out: " + x.Message
	}
	return what
}
