package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// checkTimeout limits the check of one runtime.
	checkTimeout = 15 * time.Second
	// removeTimeout limits the removal of a container.
	removeTimeout = 30 * time.Second
)

// Caller is the account and environment with which a runtime is called.
type Caller struct {
	Account *account.Account // nil for this process's own
	Env     []string
}

// Find returns the first runtime that is installed, suits the job and works for the caller. locate
// returns the path of a program, or "". An error is always the machine's fault.
//
// Rootless Podman's first command leaves a pause process, which all containers of the account
// share. The check starts it here, so that it belongs to no job.
func Find(ctx context.Context, c Caller, image string, terminal bool, locate func(name string) string) (Runtime, error) {
	kinds := []Kind{Apptainer, Singularity, Podman, Docker}
	missing := "job.no_container_runtime"
	if NeedsApptainer(image) {
		kinds = kinds[:2]
		missing = "job.no_apptainer"
	}
	var first error
	for _, kind := range kinds {
		r := Runtime{Kind: kind, Program: locate(string(kind))}
		if r.Program == "" {
			continue
		}
		var err error = message.Err("job.no_terminal_in_docker", "image", image)
		if kind != Docker || !terminal {
			err = r.check(ctx, c)
		}
		if err == nil {
			return r, nil
		}
		first = cmp.Or(first, err)
	}
	if first == nil {
		first = message.Err(missing, "image", image)
	}
	return Runtime{}, first
}

// check runs a command that needs no image, but fails if the runtime is unusable.
func (r Runtime) check(ctx context.Context, c Caller) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	args := []string{"ps", "--quiet"}
	if r.Kind.isApptainer() {
		args = []string{"version"}
	}
	output, err := c.run(ctx, r.Program, args...)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return message.Err("container.no_response", "runtime", string(r.Kind))
	}
	return &message.Error{Message: r.Kind.fault(cmp.Or(output, err.Error()), c.Account)}
}

// run runs a program and returns its error output.
func (c Caller) run(ctx context.Context, program string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var output bytes.Buffer
	cmd.Dir = "/"
	cmd.Env = c.Env
	cmd.Stderr = &output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	err := c.Account.Run(cmd)
	if errors.Is(err, exec.ErrWaitDelay) { // a helper of the runtime still holds the output open
		err = nil
	}
	return output.String(), err
}

// Remove deletes the container and its files. A runtime does that itself, unless it was killed
// along with the job. A nil Plan has nothing to remove.
func (p *Plan) Remove(ctx context.Context, c Caller) error {
	if p == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, removeTimeout)
	defer cancel()
	program := p.Runtime.Program
	args := []string{"rm", "--force", "--volumes", p.Name}
	if p.Runtime.Kind.isApptainer() { // an unpacked image has read-only directories
		program = "/bin/sh"
		args = []string{"-c", `PATH=$PATH:/usr/bin:/bin; chmod -R u+rwX "$0"; rm -rf "$0"`, p.scratch(c.Env)}
	}
	var output string
	var err error
	// If its monitor was killed, Podman's first attempt only notices that the container has exited.
	for range 3 {
		output, err = c.run(ctx, program, args...)
		if err == nil || containsAny(output, "no such container", "already in progress") {
			return nil
		}
	}
	return fmt.Errorf("remove container %s: %w: %s", p.Name, err, strings.TrimSpace(output))
}

// scratch returns the directory for Apptainer's temporary files, which may include the entire
// unpacked image.
func (p *Plan) scratch(env []string) string {
	return filepath.Join(cmp.Or(lookup(env, p.Runtime.Kind.variable("_TMPDIR")), lookup(env, "TMPDIR"), "/tmp"), p.Name)
}

// lookup returns the value of a variable in a list of NAME=value strings.
func lookup(env []string, name string) string {
	for _, entry := range env {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}
