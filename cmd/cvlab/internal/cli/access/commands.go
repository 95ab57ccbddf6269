// Package access implements the commands for sign-in, users, tokens, secrets and private projects.
package access

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the commands that manage users and credentials.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		loginCommand(env.IO), openCommand(env), certificateCommand(env), tokenCommand(env),
		userCommand(env), secretCommand(env),
	}
}
