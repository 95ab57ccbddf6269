package submit

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	conversation "github.com/deveronica/cvlab/executor/terminal"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func forwardCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "forward ID PORT… | forward ID LOCAL:PORT…",
		Short: "Forward local ports to an active run",
		Long: `Forward local ports to a server inside a run, such as Jupyter, TensorBoard or VS
Code. The local ports listen on loopback only. Only ports that a process of the run
listens on can be reached.`,
		Example: `  cvlab forward 17 8888           # http://127.0.0.1:8888 is port 8888 of run 17
  cvlab forward 17 6006 9000:80   # two ports; local port 9000 is the run's port 80`,
		Args: cli.RangeArgs(2, math.MaxInt, "run ID or port"),
		RunE: env.WithID(func(cmd *cobra.Command, id uint64, args []string) error {
			var ports []forwarded
			for _, text := range args[1:] {
				f, err := readForwarded(text)
				if err != nil {
					return err
				}
				ports = append(ports, f)
			}
			return forward(cmd.Context(), env, id, ports)
		}),
	}
}

// forwarded maps a local port to a port of the experiment.
type forwarded struct{ here, there int }

func readForwarded(text string) (f forwarded, err error) {
	here, there, two := strings.Cut(text, ":")
	if !two {
		there = here
	}
	read := func(text string, least int) int {
		n, bad := strconv.Atoi(text)
		if bad != nil || n < least || n > 65535 {
			err = exitcode.Usagef("Invalid port %q: expected PORT or LOCAL:PORT, such as 8888 or 9000:8888", term.Plain(text))
		}
		return n
	}
	f = forwarded{read(here, 0), read(there, 1)} // 0 picks any free port
	return f, err
}

// errOver stops port forwarding when the experiment has ended.
var errOver = errors.New("the run has finished")

func forward(ctx context.Context, env *cli.Env, id uint64, ports []forwarded) error {
	c, err := env.ConnectAll(ctx)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	var listeners []net.Listener
	for _, f := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(f.here)))
		if err != nil {
			for _, l := range listeners {
				l.Close()
			}
			return fmt.Errorf("%w\nChoose another local port: cvlab forward %d %d:%d", err, id, f.here+1, f.there)
		}
		context.AfterFunc(ctx, func() { l.Close() })
		listeners = append(listeners, l)
	}
	for i, f := range ports {
		g.Go(func() error {
			if err := awaitPort(ctx, env.IO, c, id, f.there); err != nil {
				return err
			}
			fmt.Fprintf(env.Stdout, "Forwarding http://%s to port %d of run %d\n", listeners[i].Addr().String(), f.there, id)
			return takeConnections(ctx, listeners[i], func(conn net.Conn) { lead(ctx, env.IO, c, id, f.there, conn) })
		})
	}
	g.Go(func() error { return awaitEnd(ctx, c, id) })
	if err := g.Wait(); !errors.Is(err, errOver) {
		return err
	}
	fmt.Fprintf(env.Stderr, "Run %d has finished\n", id)
	return nil
}

// awaitPort waits until the experiment listens on port, and prints the reason for the wait.
func awaitPort(ctx context.Context, ios *term.IO, c *client.Client, id uint64, port int) error {
	said := ""
	for {
		err := c.Listens(ctx, id, port)
		refusal, is := errors.AsType[*api.Error](err)
		if err == nil || !is || refusal.Status != http.StatusConflict {
			return err
		}
		if why := term.PlainLines(refusal.Error()); why != said {
			fmt.Fprintf(ios.Stderr, "%s\nWaiting for the port…\n", why)
			said = why
		}
		if err := backoff.Sleep(ctx, 200*time.Millisecond); err != nil {
			return context.Cause(ctx)
		}
	}
}

// takeConnections serves each connection in its own goroutine until the listener is closed.
func takeConnections(ctx context.Context, l net.Listener, serve func(net.Conn)) error {
	var serving errgroup.Group
	for {
		conn, err := l.Accept()
		if err != nil {
			_ = serving.Wait() // the goroutines return no errors
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("accept a connection: %w", err)
		}
		serving.Go(func() error { serve(conn); return nil })
	}
}

// lead proxies a local connection to the experiment's port.
func lead(ctx context.Context, ios *term.IO, c *client.Client, id uint64, port int, conn net.Conn) {
	defer conn.Close()
	ws, err := c.Port(ctx, id, port)
	if err == nil {
		err = conversation.Join(ctx, ws, conn, nil)
	}
	// The local program reports broken connections.
	if refusal, is := errors.AsType[*api.Error](err); is && ctx.Err() == nil {
		fmt.Fprintln(ios.Stderr, "cvlab: "+term.PlainLines(refusal.Error()))
	}
}

// awaitEnd returns errOver when the experiment has ended.
func awaitEnd(ctx context.Context, c *client.Client, id uint64) error {
	for {
		// On error, retry at the next poll.
		if d, err := c.Get(ctx, id); err == nil && d.Status.Ended() {
			return errOver
		}
		if backoff.Sleep(ctx, 3*time.Second) != nil {
			return context.Cause(ctx)
		}
	}
}
