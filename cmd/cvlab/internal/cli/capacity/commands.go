// Package capacity implements the commands for limits, reservations, scheduling and usage.
package capacity

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// GPUCommands returns the subcommands of "cvlab gpu".
func GPUCommands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{timelineCommand(env), usageCommand(env), shareCommand(env), reserveCommand(env), unreserveCommand(env)}
}
