package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/crypto/ssh"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/sshclient"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func execCommand(env *cli.Env) *cobra.Command {
	var rank int
	var tty bool
	c := &cobra.Command{
		Use:   "exec ID [flags] [-- CMD ARG…]",
		Short: "Run a shell or a command inside an active run",
		Long: `Run a command inside an active run, with its account, directory, environment, limits and
GPUs, and exit with the command's exit code. Without a command, open a shell.

The command is run without a shell. Its output does not go to the run's log, and the
run continues when it exits. If the run is pending, exec waits for it to start.`,
		Example: `  cvlab exec 17                          # a shell next to the training
  cvlab exec 17 -- nvidia-smi            # one command
  cvlab exec 17 -- sh -c 'ls | wc -l'    # a shell command line
  cvlab exec 17 --rank 1 -- top          # on the second machine of a multi-machine run
  cvlab exec 17 -- tar c logs > logs.tar`,
		Args: func(cmd *cobra.Command, args []string) error {
			switch dash := cmd.ArgsLenAtDash(); {
			case len(args) == 0 || dash == 0:
				return cli.UsageError(cmd, "Missing run ID")
			case len(args) > 1 && dash != 1:
				return cli.UsageError(cmd, "Expected -- between the run ID and the command")
			case rank < 0:
				return exitcode.Usagef("Invalid --rank %d: expected 0 or more", rank)
			}
			return nil
		},
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			if !cmd.Flags().Changed("tty") {
				tty = term.IsTerminal(env.Stdin) && term.IsTerminal(env.Stdout)
			}
			return execInside(cmd.Context(), env, id, rank, args[1:], tty)
		}),
	}
	c.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cli.UsageError(cmd, err.Error()+". Put -- before the command")
	})
	c.Flags().IntVar(&rank, "rank", 0, "machine of a multi-machine run, counted from 0")
	c.Flags().BoolVarP(&tty, "tty", "t", false, "give the command a terminal (default: if both input and output are terminals)")
	return c
}

func execInside(ctx context.Context, env *cli.Env, id uint64, rank int, argv []string, tty bool) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	conn, err := awaitSession(ctx, env.IO, c, id, rank)
	if err != nil {
		return err
	}
	code, err := runSession(ctx, env.IO, conn, argv, tty)
	rejection, rejected := errors.AsType[*ssh.OpenChannelError](err)
	switch {
	case errors.Is(err, errLeft):
		return nil
	case rejected:
		return fmt.Errorf("cannot enter run %d: %s", id, rejection.Message)
	case err != nil:
		return cmp.Or(whyClosed(ctx, c, id), error(&exitcode.Error{
			Code: exitcode.Unknown, Err: fmt.Errorf("lost the connection to run %d: %w\nSee whether it is still running: cvlab show %d", id, err, id),
		}))
	case code != 0:
		return &exitcode.Error{Code: code}
	}
	return nil
}

const (
	// interruptTime is how long an interrupted command may take to exit before it is killed.
	interruptTime = 5 * time.Second
	// keepAliveEvery keeps proxies from closing a quiet connection.
	keepAliveEvery = 30 * time.Second
)

// runSession runs argv, or a shell if argv is empty, over conn and returns its exit code. It closes
// conn.
func runSession(ctx context.Context, ios *term.IO, conn net.Conn, argv []string, tty bool) (int, error) {
	remote, err := sshclient.New(ctx, conn)
	if err != nil {
		return 0, err
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	defer func() { _ = remote.Close() }()
	s, err := remote.NewSession()
	if err != nil {
		return 0, err
	}
	s.Stdout = ios.Stdout
	s.Stderr = ios.Stderr
	input, err := s.StdinPipe()
	if err != nil {
		return 0, err
	}
	columns, rows := screenSize(ios)
	if tty {
		if err := s.RequestPty(cmp.Or(terminalName(os.Getenv("TERM")), "xterm-256color"), cmp.Or(rows, 24), cmp.Or(columns, 80), nil); err != nil {
			return 0, fmt.Errorf("open a terminal: %w", err)
		}
		restore, err := rawTerminal(ios)
		if err != nil {
			return 0, err
		}
		defer restore()
	}
	if len(argv) == 0 {
		err = s.Shell()
	} else {
		err = s.Start(sshclient.Command(argv...))
	}
	if err != nil {
		return 0, err
	}

	exited, markExited := context.WithCancel(context.Background())
	defer markExited()
	tasks.Go(func() {
		<-ctx.Done()
		if !tty && exited.Err() == nil { // a terminal hangs up instead
			kill := time.AfterFunc(interruptTime, func() { _ = remote.Close() })
			defer kill.Stop()
			_ = s.Signal(ssh.SIGINT)
			<-exited.Done()
		}
		_ = remote.Close()
	})
	tasks.Go(func() {
		for backoff.Sleep(ctx, keepAliveEvery) == nil {
			_, _, _ = remote.SendRequest("keepalive@openssh.com", true, nil) // Wait reports a broken connection
		}
	})
	if tty {
		keys := keyboard(ios, func() { stop(errLeft) })
		tasks.Go(func() { forwardTerminal(ctx, ios, s, input, keys, columns, rows) })
	} else {
		var reading sync.WaitGroup // a read cannot be interrupted, so this may end with the process
		reading.Go(func() {
			_, _ = io.Copy(input, ios.Stdin) // the command need not read all of it
			_ = input.Close()
		})
	}
	code, err := sshclient.ExitCode(s.Wait())
	if err != nil {
		return 0, cmp.Or(context.Cause(ctx), err)
	}
	return code, nil
}

// forwardTerminal sends keys and size changes until ctx is done. It leaves errors to s.Wait.
func forwardTerminal(ctx context.Context, ios *term.IO, s *ssh.Session, input io.Writer, keys <-chan []byte, columns, rows int) {
	tick := time.NewTicker(sizeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case text := <-keys:
			_, _ = input.Write(text)
		case <-tick.C:
			if c, r := screenSize(ios); c > 0 && (c != columns || r != rows) {
				columns = c
				rows = r
				_ = s.WindowChange(rows, columns)
			}
		}
	}
}

// outageTime is how long a connection waits for a node that is restarting or unreachable.
const outageTime = 15 * time.Second

// awaitSession connects to the SSH server inside an experiment. It waits for a pending experiment,
// and prints the reason for the wait.
func awaitSession(ctx context.Context, ios *term.IO, c *client.Client, id uint64, rank int) (net.Conn, error) {
	said := ""
	waited := false
	for since := time.Now(); ; {
		conn, err := c.SSH(ctx, id, rank)
		refusal, refused := errors.AsType[*api.Error](err)
		temporary := (refused && passes(refusal)) || (waited && errors.Is(err, api.ErrUnreachable))
		if !temporary {
			return conn, err
		}
		switch d, failed := c.Get(ctx, id); {
		case failed != nil: // treated as an outage
		case d.Status.Ended():
			return nil, fmt.Errorf("run %d is no longer running: it is %s\nDebug it in a new shell: cvlab shell --like %d", id, d.Status, id)
		case d.Status == fsm.Held:
			return nil, fmt.Errorf("run %d is held\nRelease it with: cvlab release %d", id, id)
		case refused && refusal.Status == http.StatusConflict && (d.Status == fsm.Pending || !started(d)):
			since = time.Now()
			waited = true
			if stage := d.WaitStage(); d.Reason != "" && stage != said {
				_, _ = fmt.Fprintf(ios.Stderr, "Run %d is queued: %s\n", id, term.Plain(d.Reason))
				said = stage
			}
		}
		if time.Since(since) > outageTime {
			return nil, err
		}
		if backoff.Sleep(ctx, 200*time.Millisecond) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// started reports whether the newest attempt of a running experiment is past its preparation.
func started(d api.Detail) bool {
	return len(d.Attempts) > 0 && d.Attempts[len(d.Attempts)-1].State == fsm.AttemptStarted
}

// whyClosed returns the reason why a session was closed, or nil if neither its run nor the caller's
// token has ended.
func whyClosed(ctx context.Context, c *client.Client, id uint64) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	d, err := c.Get(bounded, id)
	if refusal, ok := errors.AsType[*api.Error](err); ok && refusal.NotAllowed() {
		return err
	}
	if err == nil && (over(d.Experiment) || d.Status != fsm.Running) {
		return fmt.Errorf("run %d has stopped, which closed this session\nSee why with: cvlab show %d", id, id)
	}
	return context.Cause(ctx)
}
