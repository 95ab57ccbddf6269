//go:build linux

package service

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/daemon"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
)

// Install accepts every flag of up and passes it to the node unchanged, including flags carried
// over from the previous node or unit.
func TestInstallTakesWhatUpTakes(t *testing.T) {
	env := &cli.Env{IO: &term.IO{}}
	install := InstallCommand(env).Flags()
	commands := daemon.Commands(env)
	up := commands[slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == "up" })]
	up.Flags().VisitAll(func(f *pflag.Flag) {
		if install.Lookup(f.Name) == nil {
			t.Errorf("install has no --%s", f.Name)
		}
	})
	parse := func(words ...string) *pflag.FlagSet {
		flags := pflag.NewFlagSet("up", pflag.ContinueOnError)
		(&config.NodeFlags{}).Define(flags, false)
		if err := flags.Parse(words); err != nil {
			t.Fatal(err)
		}
		return flags
	}
	given := []string{"--cluster-name", "the lab", "--cpu-slots", "3", "--kit-dir", "/srv/kit", "--label", "zone=b", "--label", "rack=1,2", "--plain-http", "--server-only=false"}
	if d := cmp.Diff(given, commandWords(parse(given...))); d != "" {
		t.Errorf("written again:\n%s", d)
	}
	now := parse("--label", "zone=c", "--cpu-slots", "0")
	before := []string{"--json", "join", "gpu1", "--token-file", "/x", "--data=/y", "--end-with-parent", "--label", "zone=b", "--environment", "v=envs/v", "--kit-dir", "kit", "--cpu-slots", "7", "-v"}
	if err := carryOver(now, before, "/home/ana"); err != nil {
		t.Fatal(err)
	}
	want := []string{"--cpu-slots", "0", "--environment", "v=/home/ana/envs/v", "--kit-dir", "/home/ana/kit", "--label", "zone=c", "--verbose"}
	if d := cmp.Diff(want, commandWords(now)); d != "" {
		t.Errorf("taken over:\n%s", d)
	}
}

func TestReasonIn(t *testing.T) {
	const around = "Starting cvlab.service - cvlab, the lab's experiment queue...\ntime=2026-12-20T14:36:12Z level=INFO msg=x\n%scvlab.service: Main process exited, code=exited, status=1/FAILURE\ncvlab.service: Failed with result 'exit-code'.\n"
	for said, want := range map[string]string{
		"cvlab: the join token was used already\n":            "the join token was used already",
		"cvlab: listen: in use\nchoose another with --http\n": "listen: in use\nchoose another with --http",
		"cvlab: first\ntime=x\nnot this\ncvlab: last\n":       "last",
	} {
		if got := reasonIn(fmt.Sprintf(around, said)); got != want {
			t.Errorf("%q: %q, want %q", said, got, want)
		}
	}
	const noUser = "cvlab.service: Failed to determine user credentials: No such process"
	if got := reasonIn(noUser + "\ncvlab.service: Failed at step USER spawning /usr/local/bin/cvlab: No such process\n"); !strings.Contains(got, "step USER") {
		t.Errorf("the program was not started: %q", got)
	}
}

func TestTemporary(t *testing.T) {
	for program, want := range map[string]bool{
		filepath.Join(os.TempDir(), "go-build1/b001/exe/cvlab"): true, "/var/x/go-build77/b001/exe/cvlab": true,
		os.TempDir() + "-not/cvlab": false, "/usr/local/bin/cvlab": false,
	} {
		if got := temporary(program); got != want {
			t.Errorf("temporary(%s) = %v", program, got)
		}
	}
}
