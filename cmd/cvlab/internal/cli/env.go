// Package cli provides what all commands share: the environment, the connection to the cluster,
// argument parsing and error reporting. Its subpackages contain the client commands.
package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/local"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Env holds what the commands of one invocation share: the streams, the global flags, and the state
// of the connection to the cluster.
type Env struct {
	*term.IO
	// Server and Data are the values of --server and --data.
	Server string
	Data   string

	old *staleness
	// signedIn is the client that was created from a saved login, or nil.
	signedIn  *client.Client
	usedLogin config.Login
	// localNodeOf is the client for which LocalNode has found localNodeName, which is empty on a laptop.
	localNodeOf   *client.Client
	localNodeName string
}

// NewEnv returns the environment for one invocation.
func NewEnv(ios *term.IO) *Env { return &Env{IO: ios, old: &staleness{out: ios.Stderr}} }

// ExitCode returns the exit code for a command's result, which may be nil.
func (env *Env) ExitCode(err error) int { return env.old.code(err) }

// DataDir returns the node's data directory and reports whether the user specified it. If not, it
// prefers the directory of the installed service.
func (env *Env) DataDir(s config.Settings) (dir string, named bool) {
	for _, d := range []string{env.Data, os.Getenv("CVLAB_DATA_DIR"), s.DataDir} {
		if d != "" {
			return d, true
		}
	}
	if d := local.InstalledDataDir(); d != "" {
		return d, false
	}
	if os.Geteuid() == 0 {
		return "/var/lib/cvlab", false
	}
	if d := os.Getenv("XDG_DATA_HOME"); d != "" {
		return filepath.Join(d, "cvlab"), false
	}
	home, err := os.UserHomeDir()
	if err != nil {
		home = "."
	}
	return filepath.Join(home, ".local", "share", "cvlab"), false
}

// Version returns the tag, or else the commit's time and hash, followed by the build tags. "go run"
// and -buildvcs=false record neither.
func Version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	v := strings.TrimPrefix(info.Main.Version, "v0.0.0-")
	if v == "" || v == "(devel)" {
		v = "unknown"
	}
	for _, s := range info.Settings {
		if s.Key == "-tags" {
			v += "+" + strings.ReplaceAll(s.Value, ",", ".")
		}
	}
	return v
}

// Language returns the language of the user's locale.
func Language() message.Language {
	if strings.HasPrefix(cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LC_MESSAGES"), os.Getenv("LANG")), "ko") {
		return message.Korean
	}
	return message.English
}
