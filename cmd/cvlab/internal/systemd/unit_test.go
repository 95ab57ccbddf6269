//go:build linux

package systemd

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/upgrade"
)

var update = flag.Bool("update", false, "write the golden files anew")

// units returns a unit for each kind of installation.
func units() map[string]Unit {
	return map[string]Unit{
		"system":       {Name: upgrade.Unit, Account: "root", Mount: "/", Words: []string{"up", "--data", "/var/lib/cvlab"}},
		"system-disk":  {Name: upgrade.Unit, Account: "daemon", Mount: "/srv/big disk", Words: []string{"up", "--data", "/srv/big disk/cvlab", "--name", "gpu 2"}},
		"user":         {User: true, Name: upgrade.Unit, Mount: "/home", Words: []string{"up", "--kit-command", `sh -c "exec python3 $KIT --x 100%"`}},
		"user-network": {User: true, Name: "cvlab-gpu2.service", Machine: "0123456789abcdef0123456789abcdef", Mount: "/", Words: []string{"up"}},
	}
}

func renderAs(t *testing.T, u Unit, program string) string {
	t.Helper()
	u.Words = append([]string{program}, u.Words...)
	text, err := u.Text()
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestUnits(t *testing.T) {
	for name, u := range units() {
		t.Run(name, func(t *testing.T) {
			got := renderAs(t, u, "/usr/local/bin/cvlab")
			file := filepath.Join("testdata", "unit-"+name+".service")
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(string(want), got); d != "" {
				t.Errorf("not as in %s (write it anew with -update):\n%s", file, d)
			}
			for _, line := range []string{"Type=notify", "WatchdogSec=60", "Restart=always", "RestartPreventExitStatus=6 7", "SuccessExitStatus=6 143", "KillMode=process", "Delegate=yes", "LimitMEMLOCK=infinity"} {
				if !strings.Contains(got, "\n"+line+"\n") {
					t.Errorf("the line %s is missing", line)
				}
			}
			// The installed unit is read back by the next install, and by commands that look for
			// the data directory.
			path := filepath.Join(t.TempDir(), u.Name)
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(append([]string{"/usr/local/bin/cvlab"}, u.Words...), InstalledWords(path)); d != "" || InstalledMount(path) != u.Mount {
				t.Errorf("read back: disk %q\n%s", InstalledMount(path), d)
			}
		})
	}
}

// The units pass systemd's own verification.
func TestUnitsVerified(t *testing.T) {
	analyze := needs.Program(t, "systemd-analyze", "systemd")
	for name, u := range units() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), u.Name)
			if err := os.WriteFile(file, []byte(renderAs(t, u, analyze)), 0o644); err != nil {
				t.Fatal(err)
			}
			args := []string{"verify", "--man=no", file}
			if u.User {
				args = append([]string{"--user"}, args...)
			}
			cmd := exec.CommandContext(t.Context(), analyze, args...)
			cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+t.TempDir())
			out, err := cmd.CombinedOutput()
			if err != nil || strings.Contains(string(out), u.Name) {
				t.Errorf("systemd-analyze %v: %v\n%s", args, err, out)
			}
		})
	}
}

func TestCommandLine(t *testing.T) {
	for want, words := range map[string][]string{
		`/usr/bin/cvlab up`:             {"/usr/bin/cvlab", "up"},
		`a "b c" d`:                     {"a", "b c", "d"},
		`a "" ";" "x;y"`:                {"a", "", ";", "x;y"},
		`100%% $$HOME $${X}`:            {"100%", "$HOME", "${X}"},
		`"say \"hi\"" "it's" "back\\n"`: {`say "hi"`, "it's", `back\n`},
		`"a\nExecStartPre=/bin/rm"`:     {"a\nExecStartPre=/bin/rm"},
		`{kit} --config {config}`:       {"{kit}", "--config", "{config}"},
	} {
		if got := commandLine(words); got != want {
			t.Errorf("commandLine(%q) = %s, want %s", words, got, want)
		}
	}
}
