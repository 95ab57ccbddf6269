//go:build linux && full

package service

import (
	"errors"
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
	"github.com/deveronica/cvlab/cmd/cvlab/internal/datamove"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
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

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestPowerLossAfterTheBinaryIsCopied(t *testing.T) {
	disk := powerloss.New(t)
	from, to := filepath.Join(t.TempDir(), "new"), filepath.Join(disk.Dir, "cvlab")
	must(t, os.WriteFile(from, []byte("new"), 0o755), os.WriteFile(to, []byte("old"), 0o755))
	disk.Settle()
	undo, err := copyBinary(from, to)
	must(t, err)
	disk.WantDurable("cvlab")
	for _, want := range []string{"new", "old"} {
		if got, err := os.ReadFile(to); string(got) != want {
			t.Errorf("the binary is %q (%v), want %q", got, err, want)
		}
		must(t, undo())
	}
}

// A conversion moves the data only out of the owner's home, unless a destination is given.
func TestPlanMove(t *testing.T) {
	needs.Root(t)
	top, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	ana := account{Owner: datamove.Owner{UID: 1000, GID: 1000}, name: "ana", home: top + "/home"}
	must(t, os.MkdirAll(top+"/home/cvlab", 0o700), os.MkdirAll(top+"/disk/cvlab", 0o700), os.Symlink(top+"/disk/cvlab", top+"/home/link"))
	for _, c := range []struct {
		dir, moveTo, want string
		runsAs            account
	}{
		{dir: "/home/cvlab", runsAs: ana},
		{dir: "/home/cvlab", moveTo: "/home/cvlab", runsAs: ana},
		{dir: "/home/cvlab", moveTo: "/disk/new", want: "/disk/new", runsAs: ana},
		{dir: "/home/cvlab", moveTo: "/disk/new", want: "/disk/new"},
		{dir: "/disk/cvlab", want: "/disk/cvlab"},
		{dir: "/home/link", want: "/disk/cvlab"},
	} {
		i := &installation{dir: top + c.dir, began: true, owner: ana, runsAs: c.runsAs}
		f := &installFlags{}
		if c.moveTo != "" {
			f.moveTo = top + c.moveTo
		}
		must(t, i.planMove(f))
		got := ""
		if i.move != nil {
			got = strings.TrimPrefix(i.move.To, top)
		}
		if got != c.want {
			t.Errorf("%+v: the destination is %q", c, got)
		}
	}
}

func TestForeignPart(t *testing.T) {
	needs.Root(t)
	top := t.TempDir()
	if foreignPart(top) != "" {
		t.Skip("the temporary directory does not belong to root")
	}
	must(t, os.MkdirAll(top+"/ana/bin", 0o755), os.Chown(top+"/ana", 1000, 1000), os.Mkdir(top+"/open", 0o755), os.Chmod(top+"/open", 0o777))
	for path, want := range map[string]string{"/ana/bin/cvlab": "/ana", "/open/cvlab": "/open", "/cvlab": ""} {
		if got := strings.TrimPrefix(foreignPart(top+path), top); got != want {
			t.Errorf("foreignPart(%s) = %q, want %q", path, got, want)
		}
	}
}
