package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// printMoved prints which experiments a move overtook, and a note if it could not go as far as
// requested.
func printMoved(ios *term.IO, moved api.Moved) error {
	fmt.Fprintf(ios.Stdout, "Moved %s past %s\n", display.Ranges(moved.Experiments), display.Ranges(moved.Overtaken))
	if moved.Message != "" {
		fmt.Fprintln(ios.Stderr, term.Plain(moved.Message))
	}
	ios.Hint("View the new order: cvlab queue")
	return nil
}

// moveCommand returns the command that reorders pending experiments, or moves finished ones to
// another project.
func moveCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "move ID… up|down|top|bottom|before=ID | move ID… project=NAME",
		Short: "Reorder pending runs, or move finished runs to another project",
		Example: `  cvlab move 17 top                     # start it first among the runs of its priority
  cvlab move 17 20-25 project=paper     # move finished runs to the project paper
  cvlab move --sweep 30 project=paper   # a sweep moves as a whole`,
	}
	s := env.NewChange(c)
	project := c.Flags().Lookup("project")
	project.Usage = "select the runs of this project; without another destination, move the runs to it"
	c.RunE = func(cmd *cobra.Command, args []string) error {
		hasDestination := len(args) > 0 && isDestination(args[len(args)-1])
		namesRuns := len(args) > 0 || cmd.Flags().Changed("sweep")
		switch {
		case hasDestination:
		case project.Changed && namesRuns:
			args = append(args, "project="+project.Value.String())
			if err := project.Value.Set(""); err != nil { // it does not select
				return err
			}
		default:
			return cli.UsageError(cmd, "Missing destination: project=NAME for finished runs, or up, down, top, bottom or before=ID for pending ones")
		}
		if err := s.RunsThen("run IDs or position, such as 3 5-9 top")(cmd, args); err != nil {
			return err
		}
		runs, destination := args[:len(args)-1], args[len(args)-1]
		if name, is := strings.CutPrefix(destination, "project="); is {
			return moveToProject(name).apply(env, cmd, s, runs)
		}
		return reorder(env, cmd, s, runs, destination)
	}
	return c
}

func isDestination(word string) bool {
	isPosition := slices.Contains([]string{"up", "down", "top", "bottom"}, word)
	return isPosition || strings.HasPrefix(word, "before=") || strings.HasPrefix(word, "project=")
}

func moveToProject(name string) change {
	return change{
		request:  patch(api.Patch{Project: &name}),
		statuses: cli.Finished(),
		done:     "moved to project " + term.Plain(name) + ":",
		next:     "View the project: cvlab project show " + term.Plain(term.ShellLine([]string{name})),
	}
}

func reorder(env *cli.Env, cmd *cobra.Command, s *cli.Selection, args []string, position string) error {
	runs, err := s.Confirmed(cmd.Context(), args, fsm.Pending)
	if err != nil {
		return err
	}
	m := api.MoveRequest{To: position}
	if other, is := strings.CutPrefix(position, "before="); is {
		m.To = ""
		if m.Before, err = env.ExperimentID(cmd.Context(), other); err != nil {
			return fmt.Errorf("before=: %w", err)
		}
	}
	return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Moved, error) {
		ids, selector := runs.Target()
		return c.Move(ctx, api.BulkRequest{Action: "move", IDs: ids, Select: selector, Move: &m})
	}, printMoved)(cmd, nil)
}
