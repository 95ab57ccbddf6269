package session

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	defaultPath = "/usr/local/bin:/usr/bin:/bin"
	// activateTimeout limits the activation scripts of the run's environments.
	activateTimeout = 30 * time.Second
)

var errNotInPath = errors.New("not found in the run's PATH")

// environment is a list of NAME=value entries.
type environment []string

func (e environment) get(name string) string {
	for _, entry := range slices.Backward(e) {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

func (e environment) without(name string) environment {
	return slices.DeleteFunc(slices.Clone(e), func(entry string) bool { return strings.HasPrefix(entry, name+"=") })
}

func (e environment) with(name, value string) environment {
	return append(e.without(name), name+"="+value)
}

// commandEnvironment returns the environment of the client's commands. It lacks SSH_CLIENT, which
// would make bash read ~/.bashrc for each command and so replace the run's Python environment.
func commandEnvironment(ctx context.Context) environment {
	env := environment(os.Environ()).without(KeyVariable).without("SSH_CLIENT")
	return env.with("SSH_CONNECTION", "127.0.0.1 0 127.0.0.1 22").with("SHELL", env.shell()).activated(ctx)
}

// activated adds the variables that scripts set before the job's command, and that the recorded
// environment therefore lacks. If the scripts fail, the user still gets in.
func (e environment) activated(ctx context.Context) environment {
	dir := e.get("CVLAB_SHELL_DIR")
	if dir == "" {
		return e
	}
	ctx, cancel := context.WithTimeout(ctx, activateTimeout)
	defer cancel()
	// A NUL ends what the scripts print. Not every image has an env with -0.
	const show = `printf '\0'; exec cat /proc/self/environ`
	cmd := exec.CommandContext(ctx, "/bin/sh", filepath.Join(dir, "session"), "sh", "-c", show)
	cmd.Env = e
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output() // a script's background process may hold the output open
	for _, entry := range strings.Split(string(out), "\x00")[1:] {
		if name, value, ok := strings.Cut(entry, "="); ok {
			e = e.with(name, value)
		}
	}
	return e
}

// shell returns the account's shell. A service account has none, and an image may lack it.
func (e environment) shell() string {
	for _, name := range []string{e.get("SHELL"), "bash", "/bin/bash"} {
		if base := filepath.Base(name); name == "" || base == "nologin" || base == "false" {
			continue
		}
		if path, err := e.lookPath(name); err == nil {
			return path
		}
	}
	return "/bin/sh"
}

// lookPath finds a program as a shell with this environment would.
func (e environment) lookPath(name string) (string, error) {
	if strings.Contains(name, "/") {
		return name, unix.Access(name, unix.X_OK)
	}
	search := e.get("PATH")
	if search == "" {
		search = defaultPath
	}
	for _, dir := range filepath.SplitList(search) {
		path := filepath.Join(dir, name)
		if info, err := os.Stat(path); err == nil && !info.IsDir() && unix.Access(path, unix.X_OK) == nil {
			return path, nil
		}
	}
	return "", errNotInPath
}
