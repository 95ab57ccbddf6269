// Package results implements the commands that read and organize the results of experiments.
package results

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the commands that read and organize results.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		logsCommand(env), metricsCommand(env), filesCommand(env),
		getCommand(env), mediaCommand(env), diffCommand(env), sweepCommand(env),
		tableCommand(env), searchCommand(env), projectsCommand(env), importCommand(env), exportCommand(env), reportCommand(env),
		savedViewCommand(env),
	}
}
