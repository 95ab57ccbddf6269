// Package machines implements the commands that inspect and maintain the cluster.
package machines

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the commands that inspect and maintain the cluster.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		devicesCommand(env), topCommand(env), clusterCommand(env), doctorCommand(env), storageCommand(env),
		drainCommand(env), resumeCommand(env), removeCommand(env), killOrphanCommand(env),
		upgradeCommand(env), backupCommand(env),
	}
}
