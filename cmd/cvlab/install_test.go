//go:build linux && full

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/systemd"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/upgrade"
	"github.com/deveronica/cvlab/ui/api"
)

// fakeSystemd is systemctl, journalctl and loginctl for one user: it writes down what it is told, and starts and ends the unit's command.
const fakeSystemd = `#!/bin/sh
cd %[1]q
echo "$(basename "$0") $*" >> calls
[ "$1" = --user ] && shift
running() { [ -s pid ] && kill -0 "$(cat pid)" 2>/dev/null; }
end() { running && kill "$(cat pid)"; while running; do sleep 0.05; done; rm -f pid; }
case "$(basename "$0") $1" in
"systemctl is-system-running") echo running ;;
"systemctl is-active") running ;;
"systemctl disable" | "systemctl stop") end ;;
"systemctl restart")
	end
	unit=%[2]q
	rm -f data/node.json
	export "$(sed -n 's/^Environment=//p' "$unit")" NOTIFY_SOCKET=%[1]q/none
	eval "set -- $(sed -n 's/^ExecStart=//p' "$unit")"
	setsid "$@" > journal 2>&1 < /dev/null &
	echo $! > pid
	while running; do [ -s data/node.json ] && exit 0; sleep 0.05; done
	exit 1 ;;
"journalctl "*) cat journal ;;
"loginctl show-user") echo Linger=no ;;
"loginctl --no-ask-password") [ ! -e may-not-linger ] ;;
esac
`

// newInstaller is a person on a machine with a systemd of their own.
func newInstaller(t *testing.T) (u *person, calls func() []string) {
	u = newPerson(t)
	bin := filepath.Join(u.home, "bin")
	if err := os.Mkdir(bin, 0o755); err != nil {
		t.Fatal(err)
	}
	script := fmt.Sprintf(fakeSystemd, u.home, filepath.Join(u.home, ".config/systemd/user", upgrade.Unit))
	for _, name := range []string{"systemctl", "journalctl", "loginctl"} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	// The test's own program lies in the temporary directory, which an installed one must not; so that is elsewhere here.
	u.env = append(u.env, "PATH="+bin+":"+os.Getenv("PATH"), "TMPDIR="+filepath.Join(u.home, "tmp"), "CVLAB_DATA_DIR="+filepath.Join(u.home, "data"), "CVLAB_TEST_MACHINE="+u.home)
	t.Cleanup(func() {
		if err := exec.Command(filepath.Join(bin, "systemctl"), "stop").Run(); err != nil {
			t.Errorf("end the service: %v", err)
		}
	})
	return u, func() []string {
		text, _ := os.ReadFile(filepath.Join(u.home, "calls"))
		_ = os.Remove(filepath.Join(u.home, "calls"))
		return strings.Split(strings.TrimSpace(string(text)), "\n")
	}
}

// files lists what is below a home, without what newInstaller has put there.
func files(t *testing.T, home string) []string {
	t.Helper()
	var list []string
	err := filepath.WalkDir(home, func(path string, d os.DirEntry, err error) error {
		if name, _ := filepath.Rel(home, path); err == nil && !d.IsDir() && !strings.HasPrefix(name, "bin/") && name != "calls" {
			list = append(list, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

var anyPorts = []string{"--http", "127.0.0.1:0", "--mesh", "127.0.0.1:0", "--gossip", "127.0.0.1:0"}

// A node that was started by hand becomes a service: the same cluster, the same options, and what runs is not touched.
func TestInstallKeepsTheNodeThatRuns(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	u, calls := newInstaller(t)
	byHand, cancel := u.command(append([]string{"up", "--cpu-slots", "3", "--label", "zone=b"}, anyPorts...)...)
	defer cancel()
	var said bytes.Buffer
	byHand.Stdout, byHand.Stderr = &said, &said
	if err := byHand.Start(); err != nil {
		t.Fatal(err)
	}
	l := &lab{t: t}
	l.eventually(30*time.Second, "the node to take an experiment", func() bool {
		_, _, code := u.cvlab("run", "--name", "precious", "--", "sleep", "600")
		return code == 0
	})
	l.eventually(30*time.Second, "it to run", func() bool {
		out, _, _ := u.cvlab("show", "1")
		return strings.Contains(out, "running on")
	})
	cluster := func() string {
		out, _, _ := u.cvlab("cluster", "--json")
		var c api.ClusterStatus
		l.must(json.Unmarshal([]byte(out), &c))
		return c.ID
	}
	before := cluster()

	out, errs, code := u.cvlab("install", "--user", "--label", "zone=c")
	if code != 0 || !strings.Contains(out, "/login?code=") || !strings.Contains(out, "Enabled lingering") || !strings.Contains(out, "stays in the cluster") ||
		!strings.Contains(out, "cvlab install --account root") && os.Geteuid() != 0 || !strings.Contains(errs, "not affected") {
		t.Fatalf("install: exit code %d, said %s%s", code, out, errs)
	}
	if err := byHand.Wait(); err != nil {
		t.Errorf("the node that was started by hand ended with %v", err)
	}
	if !strings.Contains(said.String(), "1 run still running on this machine: 1\n") || !strings.Contains(said.String(), "cvlab cancel 1") {
		t.Errorf("whoever ended it was not told what goes on:\n%s", said.String())
	}
	path := filepath.Join(u.home, ".config/systemd/user", upgrade.Unit)
	want := []string{testProgram.path, "up", "--data", u.home + "/data", "--cpu-slots", "3", "--gossip", "127.0.0.1:0", "--http", "127.0.0.1:0", "--label", "zone=c", "--mesh", "127.0.0.1:0"}
	if d := cmp.Diff(want, systemd.InstalledWords(path)); d != "" {
		t.Errorf("the service runs with other options:\n%s", d)
	}
	if out, _, _ := u.cvlab("show", "1"); !strings.Contains(out, "running on") || strings.Contains(out, "\n2 ") || cluster() != before {
		t.Errorf("it was not kept:\n%s", out)
	}
	journal, err := os.ReadFile(filepath.Join(u.home, "journal"))
	l.must(err)
	if !bytes.Contains(journal, []byte("cvlab open")) || bytes.Contains(journal, []byte("code=")) || bytes.Contains(journal, []byte("cvj1_")) {
		t.Errorf("the journal lets people in, or does not say how:\n%s", journal)
	}
	started := []string{"systemctl --user is-system-running", "systemctl --user is-active --quiet cvlab.service", "systemctl --user daemon-reload", "systemctl --user enable cvlab.service", "systemctl --user restart cvlab.service"}
	if d := cmp.Diff(started, calls()[:5]); d != "" {
		t.Errorf("systemd was told:\n%s", d)
	}

	// An option that does not work leaves all as it was, and the reason is said here, not in a journal.
	l.must(os.WriteFile(filepath.Join(u.home, "may-not-linger"), nil, 0o600))
	out, errs, code = u.cvlab("install", "--user", "--http", "127.0.0.1:99999")
	if code != exitFailed || !strings.Contains(errs, "invalid port") || !strings.Contains(errs, "previous service was restored") {
		t.Errorf("a wrong port: exit code %d, said %s%s", code, out, errs)
	}
	if out, errs, code = u.cvlab("install", "--user"); code != 0 || !strings.Contains(errs, "sudo loginctl enable-linger") {
		t.Errorf("without lingering: exit code %d, said %s%s", code, out, errs)
	}
	if d := cmp.Diff(want, systemd.InstalledWords(path)); d != "" {
		t.Errorf("installed again, it runs with other options:\n%s", d)
	}
	if _, errs, code := u.cvlab("cancel", "1"); code != 0 {
		t.Errorf("cancel: %s", errs)
	}
	l.eventually(30*time.Second, "it to end", func() bool {
		out, _, _ := u.cvlab("show", "1")
		return strings.Contains(out, "cancelled")
	})
	if out, errs, code := u.cvlab("uninstall", "--user"); code != 0 || !strings.Contains(out, u.home+"/data") {
		t.Fatalf("uninstall: exit code %d, said %s%s", code, out, errs)
	}
	if _, err := os.Stat(path); err == nil || datadir.Locked(filepath.Join(u.home, "data")) || !datadir.Admitted(filepath.Join(u.home, "data")) {
		t.Error("the unit or the node is still there, or the data are not")
	}
	if _, errs, code := u.cvlab("uninstall", "--user"); code != exitFailed || !strings.Contains(errs, "--user") {
		t.Errorf("uninstall again: exit code %d, said %q", code, errs)
	}
}

// A machine is installed and joins in one command; a token that is refused leaves nothing behind.
func TestInstallJoins(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1)
	first := l.machines[0]
	u, _ := newInstaller(t)
	install := append([]string{"install", "--user", "--join", first.Mesh, "--name", "gpu2", "--sim-gpus", "1"}, anyPorts...)
	bare := u.env
	u.env = append(bare, "CVLAB_JOIN_TOKEN="+l.joinToken(1, time.Hour)+"x")
	out, errs, code := u.cvlab(install...)
	if path := filepath.Join(u.home, ".config/systemd/user", upgrade.Unit); code == 0 || !strings.Contains(errs, "token") || systemd.InstalledWords(path) != nil {
		t.Errorf("a wrong token: exit code %d, said %s%s", code, out, errs)
	}
	u.env = append(bare, "CVLAB_JOIN_TOKEN="+l.joinToken(1, time.Hour))
	if out, errs, code = u.cvlab(install...); code != 0 || !strings.Contains(out, "has joined") {
		t.Fatalf("install: exit code %d, said %s%s", code, out, errs)
	}
	if out := first.must("cluster"); !strings.Contains(out, "gpu2") {
		t.Errorf("it is no member:\n%s", out)
	}
	u.env = bare // a tool for many machines says the same each time, and has no token left
	if out, errs, code = u.cvlab(install...); code != 0 || !strings.Contains(out, "(2 machines)") || !strings.Contains(out, "stays in the cluster") {
		t.Errorf("installed again: exit code %d, said %s%s", code, out, errs)
	}
}

func TestInstallPrints(t *testing.T) {
	u, _ := newInstaller(t)
	for _, c := range []struct{ args, want string }{
		{"install --print", "# /etc/systemd/system/cvlab.service\n"},
		{"install --print --user --join gpu1 --token secret", "# systemctl --user restart cvlab.service\n# loginctl enable-linger\n# cvlab join gpu1\n"},
		{"uninstall --print", "# systemctl disable --now cvlab.service\n# rm /etc/systemd/system/cvlab.service\n"},
		{"uninstall --print --user", "# systemctl --user disable --now"},
	} {
		out, errs, code := u.cvlab(strings.Fields(c.args)...)
		if code != 0 || !strings.Contains(out, c.want) || strings.Contains(out, "secret") {
			t.Errorf("cvlab %s: exit code %d, printed %s%s", c.args, code, out, errs)
		}
	}
	if list := files(t, u.home); len(list) > 0 {
		t.Errorf("--print has written %v", list)
	}
}

func TestInstallRefused(t *testing.T) {
	u, _ := newInstaller(t)
	if _, errs, code := u.cvlab(append([]string{"install", "--user", "--join", "gpu1"}, anyPorts...)...); code != exitUsage || !strings.Contains(errs, "token") {
		t.Errorf("no token: exit code %d, said %q", code, errs)
	}
	u.env = append(u.env, "TMPDIR="+filepath.Dir(filepath.Dir(testProgram.path)))
	if _, errs, code := u.cvlab("install", "--user"); code != exitUsage || !strings.Contains(errs, "go build") {
		t.Errorf("a temporary program: exit code %d, said %q", code, errs)
	}
	if list := files(t, u.home); len(list) > 0 {
		t.Errorf("refused, yet written: %v", list)
	}
}
