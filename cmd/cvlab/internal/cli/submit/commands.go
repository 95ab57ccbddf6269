// Package submit implements the commands that start experiments or connect to them.
package submit

import (
	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
)

// Commands returns the commands that start experiments or connect to them.
func Commands(env *cli.Env) []*cobra.Command {
	return []*cobra.Command{
		runCommand(env), rerunCommand(env), shellCommand(env), forwardCommand(env),
		execCommand(env), sshConfigCommand(env), sshProxyCommand(env),
	}
}
