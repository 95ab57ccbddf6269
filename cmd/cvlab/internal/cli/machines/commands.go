// Package machines implements the commands that inspect and maintain the cluster.
package machines

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the top-level commands that inspect and maintain the cluster.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{topCommand(env), clusterCommand(env), doctorCommand(env), storageCommand(env), upgradeCommand(env)}
}

// MachineCommands returns the subcommands of "cvlab machine" that act on any machine.
func MachineCommands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{listCommand(env), drainCommand(env), resumeCommand(env), removeCommand(env), killOrphanCommand(env)}
}
