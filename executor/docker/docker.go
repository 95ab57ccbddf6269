// Package docker makes the containers that a job's own script starts a part of that job.
//
// The job finds a wrapper as its docker command; see [Main]. The wrapper labels each new container,
// limits it to the job's GPUs, and asks the supervisor where Docker's daemon can see the job's
// mounts. When the job ends, the supervisor calls [Client.Stop], which acts only on that label.
package docker

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/account"
)

const (
	// Argument selects Main among the arguments of the supervisor's command.
	Argument = "--docker"
	// DirVariable holds the wrapper's directory in the environment of a job that has one.
	DirVariable = "CVLAB_DOCKER_DIR"
	// WrappedVariable is set in the environment of a client that the wrapper has started. It holds
	// the script's arguments, one on each line.
	WrappedVariable = "CVLAB_DOCKER_WRAPPED"
	// helperEntry is in the environment of the clients that cvlab starts for its own purposes.
	helperEntry = "CVLAB_DOCKER_HELPER=1"

	// markLabel identifies a container's attempt, and runLabel its experiment.
	markLabel = "cvlab.attempt"
	runLabel  = "cvlab.run"
)

// ScriptArgs returns the command for which the wrapper has started a client with an environment. It
// returns nil if the wrapper has not.
func ScriptArgs(env []string) []string {
	for _, entry := range env {
		if lines, found := strings.CutPrefix(entry, WrappedVariable+"="); found {
			return strings.Split(lines, "\n")
		}
	}
	return nil
}

// IsHelper reports whether a process is the wrapper, or a client that the script has not asked for.
func IsHelper(args, env []string) bool {
	isWrapper := len(args) > 2 && args[1] == "supervise" && args[2] == Argument
	return isWrapper || slices.Contains(env, helperEntry)
}

// Socket returns the address at which the supervisor of a mark serves its wrapper.
func Socket(mark string) string { return "@cvlab-docker-" + mark }

// Request is the wrapper's message on a connection to Socket. It announces a Client, or asks for
// the host's view of Path. The latter comes with a descriptor of Existing.
type Request struct {
	Client *Client `json:"client,omitempty"`
	// Path has no links. Existing is Path, or its closest ancestor that exists.
	Path     string `json:"path,omitempty"`
	Existing string `json:"existing,omitempty"`
	// Rootless is set if the daemon has only the user's permissions.
	Rootless bool `json:"rootless,omitempty"`
}

// Response is the supervisor's answer.
type Response struct {
	// Binds show the path, parents first. There are none if the host sees it as the job does.
	Binds []Bind `json:"binds,omitempty"`
	// Partial is the reason why they lack the job's writable layers, if they do.
	Partial string `json:"partial,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Bind is a directory or file of the host that belongs at or below a container's mount point.
type Bind struct {
	Source   string `json:"source"`
	Below    string `json:"below,omitempty"`
	ReadOnly bool   `json:"read_only,omitempty"`
}

// Client is a way to reach a Docker daemon.
type Client struct {
	Command []string `json:"command"` // the program and its global options
	Env     []string `json:"env"`     // the variables that select the daemon
}

// stopTimeout limits the calls of Stop.
const stopTimeout = 30 * time.Second

// Stop kills the running containers of the attempt with a mark. It removes none, since a container
// that was started without --rm may hold results. It calls Docker with the job's account.
func (c Client) Stop(ctx context.Context, as *account.Account, mark string) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for {
		listed, err := c.call(ctx, as, "ps", "--quiet", "--filter", "label="+markLabel+"="+mark)
		ids := strings.Fields(listed)
		if err != nil || len(ids) == 0 {
			return err
		}
		// Both calls fail for a container that has just exited, so the next listing decides.
		_, _ = c.call(ctx, as, append([]string{"update", "--restart=no"}, ids...)...)
		_, _ = c.call(ctx, as, append([]string{"kill"}, ids...)...)
	}
}

// call runs Docker, and returns its output.
func (c Client) call(ctx context.Context, as *account.Account, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, c.Command[0], slices.Concat(c.Command[1:], args)...)
	var output, problem strings.Builder
	cmd.Dir = "/"
	cmd.Env = append(slices.Clip(c.Env), helperEntry)
	cmd.Stdout = &output
	cmd.Stderr = &problem
	cmd.WaitDelay = time.Second
	if err := as.Run(cmd); err != nil {
		return "", fmt.Errorf("docker %s: %w: %s", args[0], err, strings.TrimSpace(problem.String()))
	}
	return strings.TrimSpace(output.String()), nil
}
