// Package shell keeps the shells, terminal multiplexers and editors that start in a run inside that
// run: startup files cannot replace its variables, and no server is shared with another run.
package shell

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/fsm/lib/shells"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/accounts"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// startup holds the files that shells read in place of, or after, the user's own.
//
//go:embed startup
var startup embed.FS

const (
	// maxSocketDir is the longest directory in which the sockets of tmux and screen stay within the
	// 107 bytes of a socket's path.
	maxSocketDir = 60
	// socketsSuffix names the link to a socket directory in /tmp. It is beside the state directory,
	// where the user cannot change it.
	socketsSuffix = ".sockets"
)

// Hook prepares the shells of runs. It must follow the hooks that add variables.
type Hook struct {
	*hook.Node
	Accounts *accounts.Hook

	leasing sync.Mutex // held while an editor directory is chosen
}

// Name implements hook.Hook.
func (*Hook) Name() string { return "shell" }

// Prestart implements hook.Prestarter.
func (h *Hook) Prestart(ctx context.Context, o hook.Request) (hook.Result, error) {
	dir := o.StateDir
	env := hook.EnvMap(o.Job.Env)
	// A submission from inside another run may carry that run's directories.
	maps.DeleteFunc(env, func(_, value string) bool { return ofAnotherRun().MatchString(value) })
	if err := writeStartup(dir, env); err != nil {
		return hook.Result{}, fmt.Errorf("write the startup files of shells: %w", err)
	}
	sockets, err := makeSocketDir(dir)
	if err == nil {
		err = errors.Join(layout.HandOver(sockets, o.Job.Account), layout.HandOver(dir, o.Job.Account))
	}
	if err != nil {
		return hook.Result{}, fmt.Errorf("create the directory for tmux and screen: %w", err)
	}
	res := hook.Result{Unset: []string{"TMUX", "TMUX_PANE", "STY"}, Env: map[string]string{
		"CVLAB_SHELL_DIR":      dir,
		"CVLAB_KEPT_VARIABLES": keptVariables(env, h.Accounts.LoginOf(ctx, o.Person), o.Spec.Env),
		"TMUX_TMPDIR":          sockets,
		"SCREENDIR":            filepath.Join(sockets, "screen"),
		// In a shared directory, a run loads the build of other code, or waits for a dead run's
		// lock.
		"TORCH_EXTENSIONS_DIR": cmp.Or(env["TORCH_EXTENSIONS_DIR"], filepath.Join(dir, "torch_extensions")),
	}}
	res.Declare(places.Temporary, sockets)
	if !o.InContainer() { // an image may rely on its profile to activate its environment
		res.Env["CVLAB_BASH_ENV"] = env["BASH_ENV"]
		res.Env["BASH_ENV"] = filepath.Join(dir, "bashenv")
		res.Env["CVLAB_ZDOTDIR"] = env["ZDOTDIR"]
		res.Env["ZDOTDIR"] = dir
		res.Mounts = h.editorMounts(ctx, o, env["HOME"])
		for _, m := range res.Mounts {
			res.Declare(places.Temporary, m.Source)
		}
	}
	if o.Spec.Interactive && (!o.InContainer() || shells.IsPOSIX(o.Job.Argv[0])) {
		res.Argv = append([]string{"sh", filepath.Join(dir, "interactive")}, o.Job.Argv...)
	}
	return res, nil
}

var ofAnotherRun = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`/\d+/state-\d+/shell(/\w+)?$`) })

// Cleanup implements hook.Cleaner.
func (*Hook) Cleanup(_ context.Context, e hook.Ended) error {
	sockets, _ := os.Readlink(e.StateDir + socketsSuffix) // RemoveAll ignores ""
	return os.RemoveAll(sockets)
}

// keptVariables lists the variables that a run has from its submission or from cvlab, and not from
// the login. Those that describe a terminal or a shell are left to the startup files.
func keptVariables(env, login, asked map[string]string) string {
	names := []string{"TMUX_TMPDIR", "SCREENDIR", "BASH_ENV"}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		_, isAsked := asked[name]
		ofShell := slices.Contains([]string{"TERM", "LANG", "PS1", "PROMPT_COMMAND", "ZDOTDIR", "CONDA_EXE"}, name)
		isOfRun := isAsked || env[name] != login[name]
		if isOfRun && hook.IsShellName(name) && !ofShell && !strings.HasPrefix(name, "CVLAB_") {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}

// writeStartup creates dir with the startup files.
func writeStartup(dir string, env map[string]string) error {
	// Exported functions, such as conda and module, are lost whenever dash starts a program.
	var functions strings.Builder
	for _, variable := range slices.Sorted(maps.Keys(env)) {
		name, found := strings.CutPrefix(strings.TrimSuffix(variable, "%%"), "BASH_FUNC_")
		if found && hook.IsShellName(name) {
			fmt.Fprintf(&functions, "declare -F %s >/dev/null || function %[1]s %s\n", name, env[variable])
		}
	}
	files, _ := fs.Sub(startup, "startup") // the name is valid
	if err := layout.MakeStateDir(dir); err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	if err := os.Chmod(filepath.Join(dir, "bin/bash"), 0o700); err != nil {
		return err
	}
	for _, name := range []string{".zshenv", ".zprofile", ".zshrc", ".zlogin", ".zlogout"} {
		if err := os.Symlink("zshrc", filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(dir, "functions"), []byte(functions.String()), 0o600)
}

// makeSocketDir returns a state directory, or a new directory if its path is too long for sockets.
func makeSocketDir(state string) (string, error) {
	if len(layout.RealPath(state)) <= maxSocketDir {
		return state, nil
	}
	dir, err := os.MkdirTemp("/tmp", "cvlab-")
	if err != nil {
		return state, nil //nolint:nilerr // only tmux and screen are affected, and they report it
	}
	return dir, os.Symlink(dir, state+socketsSuffix)
}
