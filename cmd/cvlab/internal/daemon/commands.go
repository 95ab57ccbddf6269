// Package daemon implements the commands that run this machine's node or change its data directory.
package daemon

import (
	"cmp"
	"log/slog"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/machines"
	"github.com/deveronica/cvlab/node/upgrade"
)

// guardUpgradeCommand returns the command that a node starts as a separate process while its binary
// is replaced.
func guardUpgradeCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: upgrade.GuardCommand, Short: "Supervise an upgrade of cvlab on this machine (started automatically)", Hidden: true, Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			patience, err := testDuration("CVLAB_TEST_UPGRADE")
			if err != nil {
				return err
			}
			return upgrade.GuardUpgrade(cmd.Context(), env.Data, cmp.Or(patience, machines.UpgradeReadyTimeout), slog.New(slog.NewTextHandler(env.Stderr, nil)))
		},
	}
}

// Commands returns the commands that run this machine's node.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{upCommand(env), joinCommand(env), devCommand(env.IO), guardUpgradeCommand(env)}
}

// MembershipCommands returns the subcommands of "cvlab machine" that act on this machine.
func MembershipCommands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{leaveCommand(env), resetIdentityCommand(env)}
}

// RecoveryCommands returns the subcommands of "cvlab admin" that rebuild a cluster on this machine.
func RecoveryCommands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{restoreCommand(env), recoverCommand(env)}
}
