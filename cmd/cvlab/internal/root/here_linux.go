package root

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/daemon"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/service"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/node/doctor"
	"github.com/deveronica/cvlab/node/worker"
)

// nodeCommands returns the top-level commands that run a node.
func nodeCommands(env *cli.Env) []*cobra.Command {
	return append(daemon.Commands(env), service.InstallCommand(env), service.UninstallCommand(env.IO))
}

func membershipCommands(env *cli.Env) []*cobra.Command { return daemon.MembershipCommands(env) }

func recoveryCommands(env *cli.Env) []*cobra.Command { return daemon.RecoveryCommands(env) }

// Supervise runs the supervisor of one attempt, or doctor's CUDA test, and returns its exit code.
func Supervise(args []string, stderr io.Writer) int {
	if len(args) == 1 && args[0] == doctor.ListCUDAFlag {
		return doctor.ListCUDA(stderr)
	}
	return supervisor.Command(args, stderr)
}

// ckptDoneCommand does not contact the node, which may be down.
func ckptDoneCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "done PATH",
		Short: "Mark the checkpoint at PATH as complete (from within a run)",
		Args:  cli.ExactArgs(1, "checkpoint path, a file or directory inside CVLAB_RUN_DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			run, checkpoints := os.Getenv("CVLAB_RUN_DIR"), os.Getenv("CVLAB_CKPT_DIR")
			if run == "" || checkpoints == "" {
				return fmt.Errorf("CVLAB_RUN_DIR and CVLAB_CKPT_DIR are not set; this command works only inside a run")
			}
			return worker.Announce(run, checkpoints, args[0])
		},
	}
}
