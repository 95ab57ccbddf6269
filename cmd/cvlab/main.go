// Command cvlab turns the GPU machines of a lab into one shared experiment queue. Every machine runs it as a node
// ("cvlab up", "cvlab join PEER"); people use the same program to submit, watch and stop experiments.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/root"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/cmd/internal/trainer"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

func run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	// The supervisor comes before everything else: it stands over a process for days and should carry as little as possible.
	if len(args) > 0 && args[0] == "supervise" {
		return root.Supervise(args[1:], stderr)
	}
	term.EnableColors()
	ctx, stop := signal.NotifyContext(context.Background(), signals()...)
	defer stop()
	if len(args) > 0 && args[0] == "example" && !wantsHelp(args[1:]) {
		stop() // the trainer wants the signals itself: to stop means to write a checkpoint first
		return trainer.Main(context.Background(), args[1:], stdout, stderr)
	}
	env := cli.NewEnv(&term.IO{Stdin: stdin, Stdout: stdout, Stderr: stderr})
	cmd := root.New(env)
	cmd.SetArgs(args)
	err := cmd.ExecuteContext(ctx)
	if err == nil {
		env.RefreshMachines(ctx)
		return env.ExitCode(nil)
	}
	if code := stoppedBy(ctx, err); code != 0 {
		return code
	}
	var quiet *exitcode.Error
	if !errors.As(err, &quiet) || quiet.Err != nil {
		// A server's words, and with them other people's, may be in it.
		fmt.Fprintf(stderr, "cvlab: %s\n", term.PlainLines(env.Explain(err)))
	}
	return env.ExitCode(err)
}

// signals are those that end a command in order. A terminal that closes is one, unless nohup has said that it is not.
func signals() []os.Signal {
	list := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		list = append(list, syscall.SIGHUP)
	}
	return list
}

// stoppedBy gives 128+n when err only says that signal n has ended the command: whoever sent it needs no message. It is
// 0 when there is something to report.
func stoppedBy(ctx context.Context, err error) int {
	if ctx.Err() == nil || !errors.Is(err, context.Canceled) {
		return 0
	}
	cause := context.Cause(ctx).Error()
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		if strings.HasPrefix(cause, s.String()) {
			return 128 + int(s)
		}
	}
	return 0
}

func wantsHelp(args []string) bool {
	return len(args) > 0 && (args[0] == "-h" || args[0] == "--help" || args[0] == "help")
}
