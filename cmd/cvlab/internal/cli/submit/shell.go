package submit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"
	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/results"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func shellCommand(env *cli.Env) *cobra.Command {
	f := &submitFlags{}
	like := ""
	c := &cobra.Command{
		Use:   "shell [flags] [-- CMD ARG…] | shell ID",
		Short: "Open an interactive shell on a GPU through the queue",
		Long: `Submit an interactive run, wait for it to start, and attach to its terminal. It runs bash
unless you specify a command.

The session survives lost connections, laptop sleep and restarts of cvlab. Press Enter ~ . to
detach, and run "cvlab shell ID" to reattach. The session closes when its program exits, at its
time limit, or after 30 minutes of inactivity.

With --like, the shell gets the code, config, environment, datasets and resources of an earlier
run, and a copy of its files if it is yours. Other flags override its options.`,
		Example: `  cvlab shell --gpus 1 --time-limit 2h   # a shell on one GPU
  cvlab shell --gpus 1 --code .          # with a copy of this directory
  cvlab shell --gpus 1 -- python         # any other program
  cvlab shell --like 12                  # debug run 12 with its code, data and files
  cvlab shell 17                         # reattach to a running shell
  cvlab forward 17 8888                  # forward its port 8888, for example for Jupyter`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() < 0 && len(args) == 1 && like == "" {
				id, err := env.ExperimentID(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return attach(cmd.Context(), env, id, false)
			}
			if dash := cmd.ArgsLenAtDash(); dash > 0 || (dash < 0 && len(args) > 0) {
				return cli.UsageError(cmd, "Expected one run ID, or -- followed by a command")
			}
			return newShell(cmd.Context(), env, f, like, args)
		},
	}
	flags := c.Flags()
	optionFlags(env, flags, &f.request)
	// These do not apply to a single terminal.
	for _, name := range []string{"interactive", "set", "machines", "retries", "max-parallel", "launcher"} {
		_ = flags.MarkHidden(name)
	}
	flags.StringVar(&like, "like", "", "start with the code, environment, datasets and files of the run with this `ID`")
	flags.BoolVar(&f.noSnapshot, "no-snapshot", false, noSnapshotUsage)
	flags.StringArrayVar(&f.with, "with", nil, "upload this file or directory with the code even if git ignores it (repeatable)")
	flags.StringVar(&f.request.Key, "key", "", "idempotency key; repeating a command with the same key submits only once")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return c
}

func newShell(ctx context.Context, env *cli.Env, f *submitFlags, like string, command []string) (err error) {
	r := f.request
	r.Interactive = true
	r.Command = command
	r.Code = "" // the code is shipped first
	if err := r.Check(); err != nil {
		return exitcode.Usagef("%w", err)
	}
	if name := terminalName(os.Getenv("TERM")); name != "" && r.Env["TERM"] == "" {
		if r.Env == nil {
			r.Env = map[string]string{}
		}
		r.Env["TERM"] = name
	}
	f.follow = true
	c, err := env.Connect()
	if err != nil {
		return err
	}
	p := newReport(env.IO, c)
	var added api.Added
	if like != "" {
		added, err = placeLike(ctx, env, c, p, f, like, api.LikeRequest(r))
	} else {
		added, _, err = place(ctx, env, c, p, f, api.AddRequest(r))
	}
	if err != nil {
		return err
	}
	return attach(ctx, env, added.Experiments[0].ID, true)
}

// terminalName returns name if it is a common terminal type that all machines know. Otherwise it
// returns "", and the machine defaults to xterm-256color.
func terminalName(name string) string {
	if slices.Contains([]string{"xterm", "screen", "screen-256color", "tmux", "tmux-256color", "linux", "vt100", "dumb"}, name) {
		return name
	}
	return ""
}

// attach connects the local terminal to an experiment. If the experiment is new, Ctrl-C while it is
// queued cancels it.
func attach(ctx context.Context, env *cli.Env, id uint64, fresh bool) error {
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	s := &session{c: c, id: id, show: env.Stdout, size: func() (int, int) { return screenSize(env.IO) },
		from: -1, note: func(text string) { fmt.Fprintf(env.Stderr, "\r\ncvlab: %s\r\n", text) }}
	if fresh {
		s.from = 0
	}
	conn, err := awaitTerminal(ctx, env.IO, s)
	if err != nil {
		// A short command exits before its terminal is open.
		if _, over := errors.AsType[*exitcode.Error](err); over && fresh {
			return results.Follow(ctx, env.IO, c, id, client.LogOptions{}, true)
		}
		if fresh && ctx.Err() != nil {
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			if _, failed := c.Cancel(bounded, id, ""); failed != nil {
				return fmt.Errorf("run %d is still queued: %w\nCancel it with: cvlab cancel %d", id, failed, id)
			}
			fmt.Fprintf(env.Stderr, "\ncancelled: run %d\n", id)
		}
		return err
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	restore, err := rawTerminal(env.IO)
	if err != nil {
		return errors.Join(err, conn.CloseNow())
	}
	s.keys = keyboard(env.IO, func() { leave(errLeft) })
	exit, err := s.run(ctx, conn)
	restore()
	_, over := errors.AsType[*exitcode.Error](err)
	switch {
	case over && s.from == 0: // it exited while its terminal was being opened
		return results.Follow(ctx, env.IO, c, id, client.LogOptions{}, true)
	case errors.Is(err, errLeft), err != nil && ctx.Err() != nil:
		fmt.Fprintf(env.Stderr, "\nDetached. Run %d is still running\nReattach: cvlab shell %d\nCancel: cvlab cancel %d\n", id, id, id)
		if errors.Is(err, errLeft) {
			return nil
		}
		return err
	case err != nil:
		return err
	case exit.Left:
		fmt.Fprintf(env.Stderr, "Background processes are still running. Stop them with: cvlab cancel %d\n", id)
	}
	if exit.Code != 0 {
		return &exitcode.Error{Code: exit.Code}
	}
	return nil
}

// errLeft indicates that the user detached from the terminal and the experiment keeps running.
var errLeft = errors.New("left")

// awaitTerminal waits for an experiment to start, and prints the reason for the wait.
func awaitTerminal(ctx context.Context, ios *term.IO, s *session) (*websocket.Conn, error) {
	said := ""
	for {
		conn, err := s.open(ctx)
		if refusal, is := errors.AsType[*api.Error](err); err == nil || !is || !passes(refusal) {
			return conn, err
		}
		d, err := s.c.Get(ctx, s.id)
		if err != nil {
			return nil, err
		}
		if d.Status.Ended() {
			return nil, ended(d)
		}
		why := fmt.Sprintf("Run %d is queued: %s", s.id, d.Reason)
		if d.Position > 1 {
			why = fmt.Sprintf("Run %d is queued at position %d: %s", s.id, d.Position, d.Reason)
		}
		if stage := fmt.Sprint(d.Position, d.WaitStage()); d.Reason != "" && stage != said {
			fmt.Fprintln(ios.Stderr, term.Plain(why))
			said = stage
		}
		if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// passes reports whether the error is temporary: the experiment is pending or its machine is
// unreachable.
func passes(refusal *api.Error) bool {
	return slices.Contains([]int{http.StatusConflict, http.StatusBadGateway, http.StatusServiceUnavailable}, refusal.Status)
}

// ended returns an error that describes how an experiment ended and carries its exit code.
func ended(d api.Detail) error {
	code := exitcode.Failed
	isValid := d.ExitCode != nil && *d.ExitCode >= 0 && *d.ExitCode < 256
	if isValid && (d.Status == fsm.Completed || *d.ExitCode > 0) {
		code = *d.ExitCode
	}
	why := d.Message
	if n := len(d.Attempts); n > 0 {
		why = cmp.Or(why, d.Attempts[n-1].Sentence)
	}
	return &exitcode.Error{Code: code, Err: fmt.Errorf("run %d %s: %s", d.ID, d.Status, term.Plain(cmp.Or(why, "no longer running")))}
}

// screenSize returns the size of the local terminal, or zero if there is none.
func screenSize(ios *term.IO) (columns, rows int) {
	if f, is := ios.Stdout.(*os.File); is {
		columns, rows, _ = xterm.GetSize(int(f.Fd())) // a pipe has no size
	}
	return columns, rows
}

// rawTerminal puts the terminal in raw mode, so that every key, including Ctrl-C, goes to the
// experiment.
func rawTerminal(ios *term.IO) (restore func(), err error) {
	f, is := ios.Stdin.(*os.File)
	if !is || !term.IsTerminal(f) {
		return func() {}, nil
	}
	before, err := xterm.MakeRaw(int(f.Fd()))
	if err != nil {
		return nil, fmt.Errorf("set up the terminal: %w", err)
	}
	return func() { _ = xterm.Restore(int(f.Fd()), before) }, nil // nowhere to report the error
}

const (
	endOfInput = "\x04" // Ctrl-D
	ctrlZ      = "\x1a"
)

// keyboard returns a channel of keyboard input. A read cannot be interrupted, so the goroutine runs
// until the process exits.
func keyboard(ios *term.IO, leave func()) <-chan []byte {
	keys := make(chan []byte, 64)
	typed := term.IsTerminal(ios.Stdin)
	e := escapeFilter{fresh: true}
	var reading sync.WaitGroup
	reading.Go(func() {
		buffer := make([]byte, 4<<10)
		for {
			n, err := ios.Stdin.Read(buffer)
			text := slices.Clone(buffer[:n])
			if typed {
				var left bool
				text, left = e.filter(text)
				if left {
					leave()
					return
				}
			}
			if len(text) > 0 {
				keys <- text
			}
			switch {
			case errors.Is(err, io.EOF) && typed && runtime.GOOS == "windows":
				// Go treats Ctrl-Z as EOF on Windows.
				keys <- []byte(ctrlZ)
			case errors.Is(err, io.EOF) && !typed:
				keys <- []byte(endOfInput)
				return
			case err != nil:
				return
			}
		}
	})
	return keys
}

// escapeFilter detects "~." at the start of a line, which detaches from the terminal as in ssh.
// "~~" sends one "~".
type escapeFilter struct{ fresh, tilde bool }

func (e *escapeFilter) filter(typed []byte) (text []byte, left bool) {
	for _, c := range typed {
		if e.tilde {
			e.tilde = false
			if c == '.' {
				return text, true
			}
			text = append(text, '~')
			if c == '~' {
				e.fresh = false
				continue
			}
		} else if e.fresh && c == '~' {
			e.tilde = true
			continue
		}
		text = append(text, c)
		e.fresh = c == '\r' || c == '\n'
	}
	return text, false
}
