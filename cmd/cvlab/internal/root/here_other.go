//go:build !linux

package root

import (
	"errors"
	"io"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/fsm/message"
)

// Nodes run only on Linux; see here_linux.go. On other systems the remaining commands work against
// a remote cluster.

func nodeCommands(*cli.Env) []*cobra.Command {
	return linuxOnly("up", "join", "install", "uninstall", "dev")
}

func membershipCommands(*cli.Env) []*cobra.Command { return linuxOnly("leave", "reset-identity") }

func recoveryCommands(*cli.Env) []*cobra.Command { return linuxOnly("restore", "recover") }

func ckptDoneCommand() *cobra.Command { return linuxOnly("done")[0] }

// linuxOnly returns stubs for commands that operate on the local node.
func linuxOnly(names ...string) (stubs []*cobra.Command) {
	for _, name := range names {
		stubs = append(stubs, &cobra.Command{
			Use: name, Short: "Available only on Linux", Hidden: true, DisableFlagParsing: true,
			RunE: func(*cobra.Command, []string) error { return errors.New(onlyOnLinux()) },
		})
	}
	return stubs
}

func onlyOnLinux() string {
	system := map[string]string{"darwin": "macOS", "windows": "Windows"}[runtime.GOOS]
	return message.New("start.linux_only", "system", system).In(cli.Language())
}

// Supervise reports that supervisors run only on Linux.
func Supervise(_ []string, stderr io.Writer) int {
	_, _ = io.WriteString(stderr, onlyOnLinux()+"\n") // the exit code also reports the failure
	return exitcode.Failed
}
