package accounts

import (
	"bytes"
	"context"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/fsm/credential"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// loginTime is the timeout for a login shell. Some check the network for packages or mail.
const loginTime = 10 * time.Second

// endOfGreeting separates a login shell's own output from the requested environment.
const endOfGreeting = "cvlab-environment-begins"

// Login returns the base environment for jobs on this machine: the daemon's environment, completed
// with its account's login environment. A daemon started from a terminal already has all of it, but
// a service manager starts it without HOME, USER and the PATH entries for users' tools.
func Login(ctx context.Context, log *slog.Logger) map[string]string {
	env := own()
	fillAccount(env)
	if os.Getenv("INVOCATION_ID") == "" {
		return env
	}
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	// Include the setup that installers such as conda's add for interactive shells. Some of those
	// scripts wait for input, so fall back to a non-interactive shell.
	for _, how := range []string{"-lic", "-lc"} {
		shown, err := askShell(ctx, env, how, nil)
		if err == nil {
			delete(shown, umaskTold)
			return mergeLogin(env, shown, env["PATH"])
		}
		log.InfoContext(ctx, "failed to read the environment of the login shell", "shell", env["SHELL"], "how", how, "error", err)
	}
	return env
}

// fillAccount fills in missing variables from the user database.
func fillAccount(env map[string]string) {
	home := ""
	name := ""
	shell := ""
	if u, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		home = u.HomeDir
		name = u.Username
	}
	// Only getent provides the shell and, in a binary without cgo, LDAP accounts.
	if out, err := exec.Command("getent", "passwd", strconv.Itoa(os.Geteuid())).Output(); err == nil {
		if f := strings.Split(strings.TrimSpace(string(out)), ":"); len(f) == 7 {
			name = f[0]
			home = f[5]
			shell = f[6]
		}
	}
	for k, v := range map[string]string{"HOME": home, "USER": name, "LOGNAME": name, "SHELL": shell} {
		if env[k] == "" && v != "" {
			env[k] = v
		}
	}
}

// umaskTold is the key under which askShell returns the umask. It is not a valid variable name.
const umaskTold = "the umask"

// askShell runs an account's login shell and returns its environment and umask. A nil account means
// the daemon's own.
func askShell(ctx context.Context, env map[string]string, how string, as *account.Account) (map[string]string, error) {
	shell := env["SHELL"]
	if name := filepath.Base(shell); shell == "" || name == "nologin" || name == "false" {
		shell = "/bin/sh"
		if bash, err := exec.LookPath("bash"); err == nil {
			shell = bash
		}
	}
	ctx, cancel := context.WithTimeout(ctx, loginTime/2)
	defer cancel()
	c := exec.CommandContext(ctx, shell, how, "echo "+endOfGreeting+"; umask; exec env -0")
	c.Dir = "/"
	if as.Try(func() error { return layout.Enterable(env["HOME"]) }) == nil {
		c.Dir = env["HOME"]
	}
	c.Env = hook.EnvList(env)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.WaitDelay = time.Second
	var out bytes.Buffer
	c.Stdout = &out
	err := as.Run(c)
	_, told, found := bytes.Cut(out.Bytes(), []byte(endOfGreeting+"\n"))
	if !found { // ignore err if found: an agent may hold the output open
		if err == nil {
			err = exec.ErrNotFound
		}
		return nil, err
	}
	umask, told, _ := bytes.Cut(told, []byte("\n"))
	shown := map[string]string{umaskTold: string(umask)}
	for entry := range bytes.SplitSeq(told, []byte{0}) {
		if k, v, ok := strings.Cut(string(entry), "="); ok && !daemonsOwn(k) {
			shown[k] = v
		}
	}
	return shown, nil
}

// mergeLogin overlays the daemon's variables, which an administrator may have set, on a login
// environment. The two PATH values are merged, with the login's entries first.
func mergeLogin(daemon, login map[string]string, daemonsPath string) map[string]string {
	env := maps.Clone(login)
	for _, k := range []string{"SHLVL", "_", "PWD", "OLDPWD", "TERM"} { // specific to that shell
		delete(env, k)
	}
	maps.Copy(env, daemon)
	path := filepath.SplitList(login["PATH"])
	for _, dir := range filepath.SplitList(daemonsPath) {
		if !slices.Contains(path, dir) {
			path = append(path, dir)
		}
	}
	env["PATH"] = strings.Join(path, string(filepath.ListSeparator))
	return env
}

// own returns the daemon's environment without its private variables.
func own() map[string]string {
	env := map[string]string{}
	for _, kv := range os.Environ() {
		if k, v, _ := strings.Cut(kv, "="); !daemonsOwn(k) {
			env[k] = v
		}
	}
	return env
}

// isCredential reports whether a variable of the daemon looks like a key, token or password, or is
// an address that contains one, as a proxy URL can.
func isCredential(name, value string) bool {
	if strings.HasSuffix(strings.ToLower(name), "_proxy") { // proxy addresses may omit the scheme
		return strings.Contains(value, "@")
	}
	mayBeSecret := credential.IsName(name) && len(value) >= credential.LeastMasked && !filepath.IsAbs(value)
	return name != "PATH" && (credential.IsVariable(name, value) || mayBeSecret)
}

// daemonsOwn reports whether a variable is private to the daemon: one of its settings or secrets,
// or a variable set by systemd.
func daemonsOwn(name string) bool {
	switch name {
	case "NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES",
		"INVOCATION_ID", "JOURNAL_STREAM", "CREDENTIALS_DIRECTORY", "MAINPID", "SYSTEMD_EXEC_PID",
		"MEMORY_PRESSURE_WATCH", "MEMORY_PRESSURE_WRITE":
		return true
	}
	return strings.HasPrefix(name, "CVLAB_")
}
