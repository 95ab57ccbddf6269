package root

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
)

// localCommands work on this machine's data directory. Only their help shows --data, which users of
// the other commands mistake for the training data.
var localCommands = []string{"up", "join", "install", "doctor", "machine leave", "machine reset-identity", "admin restore", "admin recover"}

// explainDataFlag makes a command that submits runs say what to use in place of a mistaken --data.
func explainDataFlag(env *cli.Env, c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		failure, ok := errors.AsType[*exitcode.Error](err)
		if !ok || failure.Code != exitcode.Unreachable || env.Data == "" || env.Server != "" {
			return err
		}
		if here, _ := local.ReadRunning(env.Data); here.HTTP != "" {
			return err // the exit code is that of a followed run
		}
		return &exitcode.Error{Code: failure.Code, Err: fmt.Errorf(
			"--data names cvlab's own directory, and cvlab is not running on %s\n"+
				"For training data, use --dataset NAME or --local-data DIR\n"+
				"Your program's options go after --: cvlab run -- python train.py --data DIR", env.Data)}
	}
}
