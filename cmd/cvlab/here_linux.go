package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/worker"
)

// What this machine's node has to do with the commands. Elsewhere than on Linux there is none: see here_other.go.

const nodesRunHere = true

type (
	running = node.Running
	finding = node.Finding
)

// nodeCommands are those that run a node, or change what it keeps.
func (p *program) nodeCommands() []*cobra.Command {
	return []*cobra.Command{p.upCommand(), p.joinCommand(), p.leaveCommand(), p.installCommand(), p.uninstallCommand(), p.devCommand(),
		p.restoreCommand(), p.recoverCommand(), p.resetIdentityCommand(), p.guardUpgradeCommand()}
}

func supervise(args []string, stderr io.Writer) int { return supervisor.Command(args, stderr) }

func readRunning(dir string) (running, error) { return node.ReadRunning(dir) }

func readToken(dir string) (string, error) { return node.ReadToken(dir) }

func wrongOption(err error) bool { return errors.Is(err, node.ErrOption) }

func examineHere(ctx context.Context, dir string) []finding {
	return node.Examine(ctx, dir, executor.OwnSupervisor())
}

// ckptDoneCommand talks to no node, which may be away.
func (p *program) ckptDoneCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "done PATH",
		Short: "Say, from within a run, that the checkpoint at PATH is whole",
		Args:  exactly(1, "the path of one checkpoint, a file or a directory below CVLAB_RUN_DIR"),
		RunE: func(_ *cobra.Command, args []string) error {
			run, checkpoints := os.Getenv("CVLAB_RUN_DIR"), os.Getenv("CVLAB_CKPT_DIR")
			if run == "" || checkpoints == "" {
				return fmt.Errorf("CVLAB_RUN_DIR and CVLAB_CKPT_DIR are not set; this command is for programs that cvlab runs")
			}
			return worker.Announce(run, checkpoints, args[0])
		},
	}
}

// guardUpgradeCommand is what a node starts beside itself while its program is replaced.
func (p *program) guardUpgradeCommand() *cobra.Command {
	return &cobra.Command{
		Use: node.GuardCommand, Short: "Stand over an upgrade of this machine's node, which starts this by itself", Hidden: true, Args: exactly(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			patience, err := testDuration("CVLAB_TEST_UPGRADE")
			if err != nil {
				return err
			}
			return node.GuardUpgrade(cmd.Context(), p.data, cmp.Or(patience, nodePatience), slog.New(slog.NewTextHandler(p.stderr, nil)))
		},
	}
}
