// Package capacity implements the commands for limits, reservations, scheduling and usage.
package capacity

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the commands that report and divide GPU time.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		timelineCommand(env), reserveCommand(env), unreserveCommand(env), limitCommand(env),
		shareCommand(env), schedulingCommand(env), usageCommand(env),
	}
}
