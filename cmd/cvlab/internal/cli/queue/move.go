package queue

import (
	"context"
	"fmt"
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

// moveCommand returns the command that reorders pending experiments.
func moveCommand(env *cli.Env) *cobra.Command {
	var s *cli.Selection
	c := &cobra.Command{
		Use:   "move ID… up|down|top|bottom|before=ID",
		Short: "Reorder pending runs within their priority",
		RunE: func(cmd *cobra.Command, args []string) error {
			runs, err := s.Confirmed(cmd.Context(), args[:len(args)-1], fsm.Pending)
			if err != nil {
				return err
			}
			m := api.MoveRequest{To: args[len(args)-1]}
			if other, is := strings.CutPrefix(m.To, "before="); is {
				m.To = ""
				if m.Before, err = env.ExperimentID(cmd.Context(), other); err != nil {
					return fmt.Errorf("before=: %w", err)
				}
			}
			return cli.Request(env, func(ctx context.Context, c *client.Client, _ []string) (api.Moved, error) {
				ids, selector := runs.Target()
				return c.Move(ctx, api.BulkRequest{Action: "move", IDs: ids, Select: selector, Move: &m})
			}, printMoved)(cmd, nil)
		},
	}
	s = env.NewChange(c)
	c.Args = s.RunsThen("run IDs or position, such as 3 5-9 top")
	return c
}
