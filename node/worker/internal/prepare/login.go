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

// loginTime is how long a login shell may take: some ask the network for packages or mail.
const loginTime = 10 * time.Second

// endOfGreeting separates what a login shell says by itself from the environment that it was asked for.
const endOfGreeting = "cvlab-environment-begins"

// Login gives the environment in which jobs of this machine begin: the daemon's own, completed by what its account has at a login. A daemon
// that was started in a terminal has all of that. A service manager starts it without HOME, USER and the PATH on which people's tools are.
func Login(ctx context.Context, log *slog.Logger) map[string]string {
	env := own()
	fillAccount(env)
	if os.Getenv("INVOCATION_ID") == "" {
		return env
	}
	ctx, cancel := context.WithTimeout(ctx, loginTime)
	defer cancel()
	// What installers such as conda's write for interactive shells counts too; some of those scripts wait for a person, though.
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

// fillAccount fills in what the user database says.
func fillAccount(env map[string]string) {
	home, name, shell := "", "", ""
	if u, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		home, name = u.HomeDir, u.Username
	}
	// The shell is only here, and so are accounts of LDAP for a program without cgo.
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

// umaskTold is under which name askShell gives the umask. No variable can have it.
const umaskTold = "the umask"

// askShell has the shell of an account log in and tell its environment and umask; nil is the daemon's own account.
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
	if !found { // an agent that the shell has started may hold its output open: then there is an error, and all was told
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

// enterable says why a directory cannot be entered.
func enterable(dir string) error {
	if dir == "" {
		return os.ErrNotExist
	}
	return unix.Faccessat(unix.AT_FDCWD, dir+"/.", unix.X_OK, unix.AT_EACCESS)
}

// mergeLogin lays the daemon's variables, which an administrator may have set for it, over those of a login. The search paths of both count,
// people's first.
func mergeLogin(daemon, login map[string]string, daemonsPath string) map[string]string {
	env := maps.Clone(login)
	for _, k := range []string{"SHLVL", "_", "PWD", "OLDPWD", "TERM"} { // of that one shell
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
