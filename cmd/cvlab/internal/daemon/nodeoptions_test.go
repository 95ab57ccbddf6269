//go:build full

package daemon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/config"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/cmd/cvlab/internal/term"
	"github.com/deveronica/cvlab/node"
)

func TestAFailpointKillsOnceAtItsCount(t *testing.T) {
	died := 0
	at, err := testFailpoint("committed:3", func() { died++ })
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []string{"committed", "appended", "committed", "appended", "committed", "committed"} {
		if at(step); died != min(1, i/4) {
			t.Errorf("died %d times after step %d", died, i+1)
		}
	}
	file := filepath.Join(t.TempDir(), "armed")
	died = 0
	if at, err = testFailpoint("committed:1:"+file, func() { died++ }); err != nil {
		t.Fatal(err)
	}
	if at("committed"); died != 0 {
		t.Error("it died before it was armed")
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if at("committed"); died != 1 {
		t.Error("it was armed and lives")
	}
	if at, err := testFailpoint("", nil); at != nil || err != nil {
		t.Errorf("without the setting: %v", err)
	}
	for _, text := range []string{"committed", "committed:", ":1", "committed:0", "committed:-1", "committed:x"} {
		if _, err := testFailpoint(text, nil); err == nil || !strings.Contains(err.Error(), "CVLAB_TEST_FAILPOINT") {
			t.Errorf("%q gives %v", text, err)
		}
	}
}

func TestHiddenLeaseSetting(t *testing.T) {
	for text, want := range map[string]node.LeaseTimes{"": {}, "6s,1s": {Length: 6 * time.Second, Margin: time.Second}} {
		if got, err := testLease(text); err != nil || got != want {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"6s", "6s,", ",1s", "6,1", "0s,1s", "6s,-1s", "6s,1s,1s"} {
		if got, err := testLease(text); err == nil || !strings.Contains(err.Error(), "CVLAB_TEST_LEASE") {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
}

func TestHiddenDiskSetting(t *testing.T) {
	for text, want := range map[string]raftlog.DiskLimits{
		"": {}, "8MiB,16MiB": {Reserve: 8 << 20, Floor: 16 << 20}, "512KiB,1GiB": {Reserve: 512 << 10, Floor: 1 << 30}, "4096,1B": {Reserve: 4096, Floor: 1},
	} {
		if got, err := testDisk(text); err != nil || got != want {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"8MiB", "8MiB,", ",16MiB", "8XB,16MiB", "0,1MiB", "-1MiB,1MiB", "1MiB,2MiB,3MiB", "99999999999GiB,1MiB", "MiB,1MiB"} {
		if got, err := testDisk(text); err == nil || !strings.Contains(err.Error(), "CVLAB_TEST_DISK") {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
}

func TestSettingsOfTheNode(t *testing.T) {
	write := clitest.AtHome(t)
	write(".config/cvlab/cvlab.yaml", `
device_id: from-file
data_dir: /file
http: ":1"
cpu_slots: 3
labels: {zone: b}
kit: {command: "cvlab example"}
archive_size: 2GiB
server_only: true
`)
	env := &cli.Env{IO: &term.IO{Stderr: os.Stderr}}
	o, err := nodeOptions(env, &config.NodeFlags{}, "")
	if err != nil {
		t.Fatal(err)
	}
	self, _ := os.Executable()
	if o.Name != "from-file" || o.DataDir != "/file" || o.HTTP != ":1" || o.CPUSlots != 3 || o.Labels["zone"] != "b" ||
		o.ArchiveSize != 2<<30 || !o.NoExec || len(o.Kit.Command) != 2 || o.Kit.Command[0] != self || o.Kit.Command[1] != "example" {
		t.Errorf("the file gives %+v", o)
	}
	t.Setenv("CVLAB_DEVICE_ID", "from-env")
	t.Setenv("CVLAB_DATA_DIR", "/env")
	if o, err = nodeOptions(env, &config.NodeFlags{}, ""); err != nil || o.Name != "from-env" || o.DataDir != "/env" {
		t.Errorf("the environment gives %q in %q, %v", o.Name, o.DataDir, err)
	}
	env.Data = "/flag"
	o, err = nodeOptions(env, &config.NodeFlags{Name: "from-flag", HTTP: ":2", CPUSlots: 5, Labels: []string{"zone=c"}, KitCommand: `python3 "a b" x`}, "peer")
	if err != nil || o.Name != "from-flag" || o.DataDir != "/flag" || o.HTTP != ":2" || o.CPUSlots != 5 || o.Labels["zone"] != "c" || o.Join != "peer" ||
		len(o.Kit.Command) != 3 || o.Kit.Command[1] != "a b" {
		t.Errorf("the flags give %+v, %v", o, err)
	}
	for _, bad := range []*config.NodeFlags{{Labels: []string{"zone"}}, {KitCommand: `python "x`}} {
		if _, err := nodeOptions(env, bad, ""); cli.ExitCode(err) != exitcode.Usage || err == nil {
			t.Errorf("%+v gives %v, want a usage error", bad, err)
		}
	}
}
