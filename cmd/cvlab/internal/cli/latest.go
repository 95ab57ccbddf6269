package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/ui/api"
)

// DefaultToLatest lets a command that reads one run use the caller's newest if no ID is given on a
// terminal. A script must still name the run, because another one may be submitted at any time.
func (env *Env) DefaultToLatest(c *cobra.Command) *cobra.Command {
	validate := c.Args
	run := c.RunE
	c.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 && term.IsTerminal(env.Stdout) {
			return nil
		}
		return validate(cmd, args)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return run(cmd, args)
		}
		e, err := env.latestRun(cmd.Context())
		if err != nil {
			return err
		}
		if e == nil {
			return validate(cmd, args)
		}
		fmt.Fprintf(env.Stderr, "cvlab: showing your newest run, %d (%s, %s)\n", e.ID, term.Plain(cmp.Or(e.Label, e.Name)), e.Status)
		return run(cmd, []string{term.ID(e.ID)})
	}
	return c
}

// latestRun returns the caller's newest run, or nil if there is none.
func (env *Env) latestRun(ctx context.Context) (*api.Experiment, error) {
	user, err := env.userName(ctx)
	if err != nil {
		return nil, err
	}
	c, err := env.Connect()
	if err != nil {
		return nil, err
	}
	page, err := c.Queue(ctx, api.QueueQuery{User: user, Limit: 1})
	if err != nil || len(page.Experiments) == 0 {
		return nil, err
	}
	return &page.Experiments[0], nil
}
