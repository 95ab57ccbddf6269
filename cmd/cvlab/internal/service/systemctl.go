//go:build linux

package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// service starts, stops and queries a systemd unit.
type service struct {
	ios  *term.IO
	user bool
	name string
}

func serviceOf(ios *term.IO, u systemd.Unit) service {
	return service{ios: ios, user: u.User, name: u.Name}
}

func (s service) command(args ...string) []string {
	if s.user {
		return append([]string{"systemctl", "--user"}, args...)
	}
	return append([]string{"systemctl"}, args...)
}

// startCommands uses restart rather than enable --now, so that a node that is already running picks
// up the new unit.
func (s service) startCommands() [][]string {
	return [][]string{s.command("daemon-reload"), s.command("enable", s.name), s.command("restart", s.name)}
}

func (s service) run(ctx context.Context, args ...string) error {
	return s.execute(ctx, s.command(args...))
}

// execute runs a command. Its output is reported only on failure.
func (s service) execute(ctx context.Context, command []string) error {
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w %s", strings.Join(command, " "), err, strings.TrimSpace(string(out)))
	}
	return nil
}

// available returns an error if no systemd instance can manage the node.
func (s service) available(ctx context.Context) error {
	if s.user && os.Getenv("XDG_RUNTIME_DIR") == "" { // for example after su
		dir := filepath.Join("/run/user", strconv.Itoa(os.Geteuid()))
		if _, err := os.Stat(dir); err == nil {
			if err := os.Setenv("XDG_RUNTIME_DIR", dir); err != nil {
				return fmt.Errorf("set XDG_RUNTIME_DIR: %w", err)
			}
		}
	}
	command := s.command("is-system-running")
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).Output()
	state := strings.TrimSpace(string(out))
	switch {
	case errors.Is(err, exec.ErrNotFound) || state == "offline":
		return errors.New("systemd is not running here, as is usual in containers\nRun cvlab directly instead: cvlab up")
	case err != nil && state == "" && s.user:
		name := local.AccountName(os.Geteuid())
		return fmt.Errorf("this session has no systemd user instance\nLog in as %s, or ask an administrator to run: sudo loginctl enable-linger %[1]s", name)
	}
	return nil
}

func (s service) active(ctx context.Context) bool {
	return s.run(ctx, "is-active", "--quiet", s.name) == nil
}
