// Package results implements the commands that read and organize the results of experiments.
package results

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the top-level commands that read and organize results.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		logsCommand(env), metricsCommand(env), filesCommand(env), getCommand(env), diffCommand(env), sweepCommand(env),
		tableCommand(env), searchCommand(env), reportCommand(env), savedViewCommand(env),
	}
}

// ProjectCommands returns subcommands of "cvlab project".
func ProjectCommands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		projectUseCommand(env), projectListCommand(env), projectShowCommand(env), projectSetCommand(env),
		exportCommand(env), importCommand(env), reindexCommand(env),
	}
}
