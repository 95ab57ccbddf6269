package submit

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/sshconfig"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

func sshProxyCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:    "ssh-proxy HOST",
		Short:  "Connect standard input and output to a run; ssh runs this after cvlab ssh-config",
		Hidden: true,
		Args:   cli.ExactArgs(1, "host name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithCancelCause(cmd.Context())
			defer cancel(nil)
			err := sshProxy(ctx, env, strings.ToLower(args[0]), readAhead(env.Stdin, func() { cancel(errLeft) }))
			if errors.Is(context.Cause(ctx), errLeft) {
				return nil
			}
			return err
		},
	}
}

// readAhead returns a channel of the data in r, and calls done at its end. It lets the proxy notice
// that ssh has exited while the run is still queued. A read cannot be interrupted, so the goroutine
// may run until the process exits.
func readAhead(r io.Reader, done func()) <-chan []byte {
	chunks := make(chan []byte, 4)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(chunks)
		defer done()
		for {
			buffer := make([]byte, 32<<10)
			n, err := r.Read(buffer)
			if n > 0 {
				chunks <- buffer[:n]
			}
			if err != nil {
				return
			}
		}
	})
	return chunks
}

func sshProxy(ctx context.Context, env *cli.Env, host string, input <-chan []byte) error {
	c, err := env.Connect()
	if err != nil {
		return err
	}
	env.RefreshMachines(ctx) // not afterwards, because ssh ends its proxy with a signal
	id, rank, ok := sshconfig.Experiment(host)
	if !ok {
		request, err := loadHost(host)
		if err != nil {
			return err
		}
		if id, err = runOfHost(ctx, env.IO, c, request); err != nil {
			return err
		}
	}
	conn, err := awaitSession(ctx, env.IO, c, id, rank)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var sending sync.WaitGroup // ends with the input, or with the process
	sending.Go(func() {
		for chunk := range input {
			_, _ = conn.Write(chunk) // reading fails too
		}
	})
	_, _ = io.Copy(env.Stdout, conn) // ssh reports a broken connection
	return whyClosed(ctx, c, id)
}

// loadHost returns the submission of a named host.
func loadHost(host string) (api.AddRequest, error) {
	path, err := sshHostsPath()
	if err != nil {
		return api.AddRequest{}, err
	}
	hosts, err := sshconfig.LoadHosts(path)
	if err != nil {
		return api.AddRequest{}, err
	}
	options, ok := hosts[host]
	if !ok {
		return api.AddRequest{}, exitcode.Usagef("Unknown host %q: expected a name such as 17.cvlab or 17-rank1.cvlab, or one that you added with: cvlab ssh-config --host NAME", host)
	}
	return hostRequest(host, options), nil
}

// hostRequest returns the submission of a named host. The run is named after the host, so that any
// of the user's computers can find it.
func hostRequest(host string, options spec.Request) api.AddRequest {
	options.Name = host
	options.Interactive = true
	return api.AddRequest(options)
}

// runOfHost returns the caller's unfinished run for a named host, and queues one if there is none.
//
// Editors open several connections at once. They all derive the same idempotency key from the
// host's previous run, so the cluster queues only one.
func runOfHost(ctx context.Context, ios *term.IO, c *client.Client, r api.AddRequest) (uint64, error) {
	me, err := c.Me(ctx)
	if err != nil {
		return 0, err
	}
	page, err := c.Queue(ctx, api.QueueQuery{User: me.User, Text: "name:" + r.Name})
	if err != nil {
		return 0, err
	}
	var previous uint64
	for _, e := range page.Experiments {
		if e.Name != r.Name {
			continue
		}
		if !over(e) {
			return e.ID, nil
		}
		previous = max(previous, e.ID)
	}
	options, err := json.Marshal(r)
	if err != nil {
		return 0, fmt.Errorf("encode the options of %s: %w", r.Name, err)
	}
	for {
		r.Key = fmt.Sprintf("ssh-%x-after-%d", sha256.Sum256(options), previous)
		added, err := c.Add(ctx, r)
		if err != nil {
			return 0, err
		}
		e := added.Experiments[0]
		if !over(e) || e.Name == r.Name {
			display.PrintWarnings(ios, added.Warnings)
			_, _ = fmt.Fprintf(ios.Stderr, "%s is run %d. Release its GPUs with: cvlab cancel %d\n", r.Name, e.ID, e.ID)
			return e.ID, nil
		}
		previous = e.ID // the key belongs to a finished run that was renamed
	}
}

// over reports whether an experiment has ended or is about to.
func over(e api.Experiment) bool { return e.Status.Ended() || e.Cancelling }
