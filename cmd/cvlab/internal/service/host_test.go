//go:build linux && full

package service

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

// fakeLogind is systemctl and loginctl. Like the daemon, it reads its drop-in only on SIGHUP.
const fakeLogind = `#!/bin/sh
cd "${0%/*}"
case "$*" in
kill*HUP*) if [ -e ../etc/logind.conf.d/50-cvlab.conf ]; then echo no; else echo yes; fi >value ;;
show-session*) read -r value <value; echo "RemoveIPC=$value" ;;
*enable-linger*) echo yes >lingers ;;
*disable-linger*) echo no >lingers ;;
esac
`

// testHost is a machine whose files are in a temporary directory.
type testHost struct {
	*testing.T
	dir string
	out bytes.Buffer
}

func newTestHost(t *testing.T) *testHost {
	m := &testHost{T: t, dir: t.TempDir()}
	for name, text := range map[string]string{"bin/systemctl": fakeLogind, "bin/loginctl": fakeLogind, "bin/value": "yes\n", "etc/cvlab.service": "unit"} {
		m.write(name, text)
	}
	t.Setenv("PATH", m.dir+"/bin")
	return m
}

func (m *testHost) write(name, text string) {
	path := filepath.Join(m.dir, name)
	must(m.T, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755))
}

func (m *testHost) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(m.dir, name))
	return strings.TrimSpace(string(text))
}

// open reads the record again, as each command does.
func (m *testHost) open() *host {
	h, err := openHost(service{ios: &term.IO{Stdout: &m.out, Stderr: &m.out}}, m.dir+"/etc/cvlab.service")
	must(m.T, err)
	h.logind = m.dir + "/etc/logind.conf"
	h.link = m.dir + "/etc/link"
	return h
}

func (m *testHost) install() {
	h := m.open()
	h.apply(m.Context(), h.plan(m.Context(), "/opt/cvlab", true))
}

func (m *testHost) uninstall() {
	h := m.open()
	must(m.T, h.saveEditedUnit(), os.Remove(h.unit))
	h.perform(m.Context(), h.planRevert(m.dir)...)
}

// want checks the names below etc, logind's setting, and a part of the output since the last check.
func (m *testHost) want(removeIPC, said string, names ...string) {
	m.Helper()
	var got []string
	must(m.T, fs.WalkDir(os.DirFS(m.dir+"/etc"), ".", func(name string, _ fs.DirEntry, err error) error {
		if name != "." {
			got = append(got, name)
		}
		return err
	}))
	if d := cmp.Diff(names, got); d != "" || m.read("bin/value") != removeIPC || !strings.Contains(m.out.String(), said) {
		m.Errorf("RemoveIPC=%s, want %s; printed %q, want %q\n%s", m.read("bin/value"), removeIPC, m.out.String(), said, d)
	}
	m.out.Reset()
}

const dropInName = "logind.conf.d/50-cvlab.conf"

func TestUninstallRevertsHostChanges(t *testing.T) {
	m := newTestHost(t)
	m.install()
	must(t, m.open().linkBinary("/opt/cvlab"), m.open().enableLingering(t.Context(), "lab", "lab"))
	m.install() // must not forget what the first one did
	m.want("no", "Wrote ", "cvlab.service", "cvlab.service.changes", "link", "logind.conf.d", dropInName)
	m.uninstall()
	m.want("yes", "Disabled lingering for lab")
}

func TestUninstallKeepsEdits(t *testing.T) {
	m := newTestHost(t)
	m.install()
	must(t, m.open().linkBinary("/opt/cvlab"), os.Remove(m.dir+"/etc/link"))
	m.write("etc/link", "a package's binary")
	m.write("etc/"+dropInName, logindText+"KillUserProcesses=no\n")
	m.write("etc/cvlab.service", "edited")
	m.uninstall()
	saved := "cvlab.service." + digest([]byte("edited"))[:8] + ".saved"
	m.want("no", "because it was edited", saved, "link", "logind.conf.d", dropInName)
	if got := m.read("etc/" + saved); got != "edited" {
		t.Errorf("the saved unit is %q", got)
	}
}

func TestPowerLossAfterAnEditedUnitIsSaved(t *testing.T) {
	disk := powerloss.New(t)
	h, err := openHost(service{ios: &term.IO{Stderr: t.Output()}}, filepath.Join(disk.Dir, "cvlab.service"))
	must(t, err, os.WriteFile(filepath.Join(disk.Dir, "cvlab.service"), []byte("edited"), 0o644))
	disk.Settle()
	must(t, h.saveEditedUnit())
	disk.WantDurable("cvlab.service." + digest([]byte("edited"))[:8] + ".saved")
	must(t, h.save())
	disk.WantDurable("cvlab.service.changes")
}

func TestUninstallKeepsWhatInstallDidNotMake(t *testing.T) {
	m := newTestHost(t)
	m.write("etc/"+dropInName, logindText)
	must(t, os.Symlink("/opt/cvlab", m.dir+"/etc/link"))
	m.install()
	m.uninstall()
	m.want("no", "", "link", "logind.conf.d", dropInName)
}

func TestInstallRespectsLogindSettings(t *testing.T) {
	for file, text := range map[string]string{"logind.conf": "[Login]\nRemoveIPC=yes\n", dropInName: ""} {
		m := newTestHost(t)
		m.write("etc/"+file, text)
		m.install()
		if m.read("bin/value") != "yes" || m.read("etc/"+dropInName) != "" || !strings.Contains(m.out.String(), file+" has an administrator's setting") {
			t.Errorf("%s was overridden: %s", file, m.out.String())
		}
	}
	m := newTestHost(t)
	m.write("bin/value", "no\n")
	m.install()
	m.want("no", "", "cvlab.service", "cvlab.service.changes")
}

func TestUninstallKeepsLingeringForRunningExperiments(t *testing.T) {
	m := newTestHost(t)
	m.install()
	must(t, m.open().enableLingering(t.Context(), "lab", "lab"), os.MkdirAll(m.dir+"/attempts/1", 0o700))
	lock, err := supervisor.Lock(m.dir + "/attempts/1")
	must(t, err)
	defer lock.Close()
	m.uninstall()
	if m.want("yes", "sudo loginctl disable-linger lab"); m.read("bin/lingers") != "yes" {
		t.Error("lingering was disabled")
	}
}
