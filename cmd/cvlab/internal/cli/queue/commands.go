// Package queue implements the commands that show and change the queue.
package queue

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/ui/api"
)

// Commands returns the commands that show and change the queue.
func Commands(env *cli.Env) []*cobra.Command {
	return append(actionCommands(env),
		queueCommand(env), mineCommand(env), showCommand(env), whyCommand(env), stackCommand(env),
		waitCommand(env), moveCommand(env), renameCommand(env), timeLimitCommand(env), resumableCommand(env), deleteCommand(env))
}

// Default prints the queue as "cvlab queue" does without flags.
func Default(env *cli.Env, cmd *cobra.Command) error {
	return listQueue(env, cmd, api.QueueQuery{}, queueFlags{limit: DefaultLimit})
}
