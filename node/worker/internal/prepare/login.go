package prepare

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

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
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
	home, name, shell := "", "", ""
	if u, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		home, name = u.HomeDir, u.Username
	}
	// Only getent provides the shell and, in a binary without cgo, LDAP accounts.
	if out, err := exec.Command("getent", "passwd", strconv.Itoa(os.Geteuid())).Output(); err == nil {
		if f := strings.Split(strings.TrimSpace(string(out)), ":"); len(f) == 7 {
			name, home, shell = f[0], f[5], f[6]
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
	if asPerson(as, func() error { return enterable(env["HOME"]) }) == nil {
		c.Dir = env["HOME"]
	}
	c.Env = asList(env)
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

// enterable returns an error if a directory cannot be entered.
func enterable(dir string) error {
	if dir == "" {
		return os.ErrNotExist
	}
	return unix.Faccessat(unix.AT_FDCWD, dir+"/.", unix.X_OK, unix.AT_EACCESS)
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
