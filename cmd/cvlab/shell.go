package main

import (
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
	"golang.org/x/term"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func (p *program) shellCommand() *cobra.Command {
	f := &submitFlags{}
	c := &cobra.Command{
		Use:   "shell [flags] [-- CMD ARG…] | shell ID",
		Short: "Open a terminal on a GPU, through the queue",
		Long: `shell submits an interactive experiment, waits for its turn, and opens its terminal here. It runs bash, or the command that is given.

It goes on when the connection breaks, when this computer sleeps, and when a node is restarted: cvlab shell ID opens it again.
Enter ~ . leaves it running. It ends with its program, at its time limit, or when nothing has happened in it for 30 minutes.`,
		Example: `  cvlab shell --gpus 1 --time-limit 2h         a shell on a GPU
  cvlab shell --gpus 1 --code .                the same, with a copy of this directory
  cvlab shell --gpus 1 -- python               any program
  cvlab shell 17                               back to one that runs
  cvlab forward 17 8888                        bring its port 8888 here, such as Jupyter's`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() < 0 && len(args) == 1 {
				id, err := number(args[0])
				if err != nil {
					return err
				}
				return p.attach(cmd.Context(), id, false)
			}
			if dash := cmd.ArgsLenAtDash(); dash > 0 || dash < 0 && len(args) > 0 {
				return wants(cmd, "the number of one experiment, or -- and a command: cvlab shell --gpus 1 -- python")
			}
			return p.newShell(cmd.Context(), f, args)
		},
	}
	flags := c.Flags()
	optionFlags(flags, &f.request)
	for _, name := range []string{"interactive", "set", "nodes", "retries", "max-parallel", "launcher"} { // what goes with one terminal is left
		_ = flags.MarkHidden(name)
	}
	flags.StringArrayVar(&f.with, "with", nil, "file or directory that is shipped with the code although git ignores it; may be repeated")
	flags.StringVar(&f.request.Key, "key", "", "idempotency key; the same key never submits twice")
	flags.BoolVar(&f.yes, "yes", false, "ask nothing")
	return c
}

func (p *program) newShell(ctx context.Context, f *submitFlags, command []string) error {
	r := f.request
	r.Interactive, r.Command, r.Code = true, command, "" // it is shipped first
	if err := r.Check(); err != nil {
		return usage("%w", err)
	}
	if name := terminalName(os.Getenv("TERM")); name != "" && r.Env["TERM"] == "" {
		if r.Env == nil {
			r.Env = map[string]string{}
		}
		r.Env["TERM"] = name
	}
	f.follow = true
	added, _, err := p.place(ctx, f, api.AddRequest(r))
	if err != nil {
		return err
	}
	p.warn(added.Warnings)
	p.noteSecrets(added.Secrets)
	return p.attach(ctx, added.Experiments[0].ID, true)
}

// terminalName gives the name of this terminal if it is worth telling: machines know the common ones, and take others for the first of them.
func terminalName(name string) string {
	if slices.Contains([]string{"xterm", "screen", "screen-256color", "tmux", "tmux-256color", "linux", "vt100", "dumb"}, name) {
		return name
	}
	return ""
}

// attach opens the terminal of an experiment here. Ctrl-C while it waits for its turn ends one that is new.
func (p *program) attach(ctx context.Context, id uint64, fresh bool) error {
	c, err := p.connectAll(ctx)
	if err != nil {
		return err
	}
	s := &session{c: c, id: id, show: p.stdout, size: p.screenSize, from: -1, note: func(text string) { fmt.Fprintf(p.stderr, "\r\ncvlab: %s\r\n", text) }}
	if fresh {
		s.from = 0
	}
	conn, err := p.awaitTerminal(ctx, s)
	if err != nil {
		if _, over := errors.AsType[*exitError](err); over && fresh { // a short command ends before its terminal is open
			return p.follow(ctx, c, id, client.LogOptions{}, true)
		}
		if fresh && ctx.Err() != nil {
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer cancel()
			if _, failed := c.Cancel(bounded, id, ""); failed != nil {
				return fmt.Errorf("experiment %d still waits for its turn: %w\nend it: cvlab cancel %d", id, failed, id)
			}
			fmt.Fprintf(p.stderr, "\ncancelled: experiment %d\n", id)
		}
		return err
	}
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	restore, err := p.rawTerminal()
	if err != nil {
		return errors.Join(err, conn.CloseNow())
	}
	s.keys = p.keyboard(func() { leave(errLeft) })
	exit, err := s.run(ctx, conn)
	restore()
	switch {
	case errors.Is(err, errLeft), err != nil && ctx.Err() != nil:
		fmt.Fprintf(p.stderr, "\nexperiment %d goes on\nback to it: cvlab shell %d\nend it: cvlab cancel %d\n", id, id, id)
		if errors.Is(err, errLeft) {
			return nil
		}
		return err
	case err != nil:
		return err
	case exit.Left:
		fmt.Fprintf(p.stderr, "processes in its background go on; end them: cvlab cancel %d\n", id)
	}
	if exit.Code != 0 {
		return &exitError{code: exit.Code}
	}
	return nil
}

// errLeft says that the person has left the terminal, and the experiment goes on.
var errLeft = errors.New("left")

// awaitTerminal waits for the turn of an experiment, and says why it takes so long.
func (p *program) awaitTerminal(ctx context.Context, s *session) (*websocket.Conn, error) {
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
		why := fmt.Sprintf("experiment %d waits: %s", s.id, d.Reason)
		if d.Position > 1 {
			why = fmt.Sprintf("experiment %d is number %d of those that wait: %s", s.id, d.Position, d.Reason)
		}
		if d.Reason != "" && why != said {
			fmt.Fprintln(p.stderr, plain(why))
			said = why
		}
		if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// passes says whether another try may go better: the experiment waits, or its machine cannot be reached now.
func passes(refusal *api.Error) bool {
	return slices.Contains([]int{http.StatusConflict, http.StatusBadGateway, http.StatusServiceUnavailable}, refusal.Status)
}

// ended says how an experiment ended, with its own exit code.
func ended(d api.Detail) error {
	code := exitFailed
	if d.ExitCode != nil && (d.Status == fsm.Completed || *d.ExitCode > 0) && *d.ExitCode >= 0 && *d.ExitCode < 256 {
		code = *d.ExitCode
	}
	why := d.Message
	if n := len(d.Attempts); n > 0 {
		why = first(why, d.Attempts[n-1].Sentence)
	}
	return &exitError{code: code, err: fmt.Errorf("experiment %d is %s: %s", d.ID, d.Status, plain(first(why, "it has ended")))}
}

// screenSize gives the size of the terminal here, zero for none.
func (p *program) screenSize() (columns, rows int) {
	if f, is := p.stdout.(*os.File); is {
		columns, rows, _ = term.GetSize(int(f.Fd())) // a pipe has none
	}
	return columns, rows
}

// rawTerminal has each key go to the experiment, also Ctrl-C.
func (p *program) rawTerminal() (restore func(), err error) {
	f, is := p.stdin.(*os.File)
	if !is || !terminal(f) {
		return func() {}, nil
	}
	before, err := term.MakeRaw(int(f.Fd()))
	if err != nil {
		return nil, fmt.Errorf("take the keyboard: %w", err)
	}
	return func() { _ = term.Restore(int(f.Fd()), before) }, nil // there is nobody left to tell
}

const (
	endOfInput = "\x04" // Ctrl-D
	ctrlZ      = "\x1a"
)

// keyboard gives what is typed. A read cannot be interrupted, so it goes on until the program ends.
func (p *program) keyboard(leave func()) <-chan []byte {
	keys := make(chan []byte, 64)
	typed := terminal(p.stdin)
	e := leaving{fresh: true}
	var reading sync.WaitGroup
	reading.Go(func() {
		buffer := make([]byte, 4<<10)
		for {
			n, err := p.stdin.Read(buffer)
			text := slices.Clone(buffer[:n])
			if typed {
				var left bool
				if text, left = e.filter(text); left {
					leave()
					return
				}
			}
			if len(text) > 0 {
				keys <- text
			}
			switch {
			case errors.Is(err, io.EOF) && typed && runtime.GOOS == "windows": // Go takes Ctrl-Z for the end there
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

// leaving finds "~." at the beginning of a line, by which people leave a terminal, as in ssh. "~~" is one "~".
type leaving struct{ fresh, tilde bool }

func (e *leaving) filter(typed []byte) (text []byte, left bool) {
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
