package queue

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm"
)

// adviseContinue makes the retry command name rerun --continue when a user tries to change a run's
// settings, or to retry a completed run. It must be called after RunE is set.
func adviseContinue(env *cli.Env, c *cobra.Command) {
	// The flag is always refused. It exists so that the advice can repeat its values.
	sets := c.Flags().StringArray("set", nil, "")
	c.Flags().Lookup("set").Hidden = true
	retry := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		run := "ID"
		if len(args) == 1 {
			run = args[0]
		}
		if len(*sets) > 0 {
			return exitcode.Usagef("A retry cannot change a run's settings. To continue from its checkpoint with new ones: %s\n"+
				"To start from the beginning, leave out --continue.", cli.ContinueCommand(run, *sets...))
		}
		err := retry(cmd, args)
		if err == nil || len(args) != 1 || env.JSON {
			return err
		}
		e := env.Peek(cmd.Context(), run)
		if e == nil || e.Status != fsm.Completed {
			return err
		}
		if e.Sweep != nil {
			err = fmt.Errorf("%w\n%s", err, cli.RetrySweepAdvice(fmt.Sprint(*e.Sweep)))
		}
		return fmt.Errorf("%w\n%s", err, cli.ContinueAdvice(e))
	}
}
