//go:build full

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/exitcode"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// A labYear is a lab on small disks, with the results that it must not lose.
type labYear struct {
	*lab
	t *testing.T
	// models holds the checksum that each run printed of its model, by the run's name.
	models map[string]string
}

// diskLimits sets the reserve and the floor for small disks.
const diskLimits = "CVLAB_TEST_DISK=4MiB,8MiB"

// crowdedDisk mounts 240 MiB, of which other files take 70 %.
func crowdedDisk(t *testing.T) func(dir string) {
	return func(dir string) {
		t.Helper()
		needs.Disk(t, dir, "size=240m")
		if err := os.WriteFile(filepath.Join(dir, "other"), make([]byte, 168<<20), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// member returns a user of a machine's API.
func (m *machine) member(token string) *person {
	return newPerson(m.lab.t, "CVLAB_SERVER_URL=http://"+m.HTTP, "CVLAB_TOKEN="+token)
}

// train runs an experiment that saves a model of 3 MiB, and notes its checksum.
func (y *labYear) train(on *machine, by interface{ must(...string) string }, name string, flags ...string) {
	y.t.Helper()
	script := `head -c 3M /dev/urandom >model.pt; printf 'epoch,val_acc\n1,0.5\n' >metrics.csv; echo "model $(sha256sum <model.pt)"`
	out := by.must(slices.Concat(say("run -f --gpus 0 --device %s --name %s", on.Name, name), flags, []string{"--", "sh", "-c", script})...)
	y.models[name] = regexp.MustCompile(`model ([0-9a-f]{64})`).FindStringSubmatch(out)[1]
}

// verify checks every log and model through a machine.
func (y *labYear) verify(m *machine, when string) {
	y.t.Helper()
	for name, want := range y.models {
		dir := y.t.TempDir()
		m.must("get", name, "model.pt", "-o", dir)
		model, err := os.ReadFile(filepath.Join(dir, "model.pt"))
		y.must(err)
		if log := m.must("logs", name); fmt.Sprintf("%x", sha256.Sum256(model)) != want || !strings.Contains(log, want) {
			y.t.Fatalf("%s: the model or log of %s has changed; the log is %q", when, name, log)
		}
	}
}

// add joins a new machine with a crowded disk, or only prepares it if there is no peer.
func (y *labYear) add(peer *machine) *machine {
	y.t.Helper()
	m := y.machine(fmt.Sprint("m", len(y.machines)+1), "--cpu-slots", "2")
	y.must(os.MkdirAll(m.Dir, 0o700))
	if crowdedDisk(y.t)(m.Dir); peer != nil {
		m.join(peer, strings.TrimSpace(peer.must("token", "create", "--join")))
	}
	return m
}

// atRisk returns what would be lost with a machine, once that has been counted.
func (m *machine) atRisk(node string) (x api.AtRisk) {
	m.lab.t.Helper()
	m.lab.eventually(time.Minute, "the copies to be counted", func() bool {
		s, err := m.client().Storage(m.lab.t.Context(), node)
		if err == nil {
			x = s.Machines[0].AtRisk
		}
		return err == nil && x.Unchecked == 0
	})
	return x
}

// waitSafe waits until nothing would be lost with any one machine.
func (m *machine) waitSafe() {
	m.lab.t.Helper()
	ctx, cancel := context.WithTimeout(m.lab.t.Context(), 2*time.Minute)
	defer cancel()
	var out string
	if until(ctx, "copies", func() bool { out = m.must("storage"); return strings.Contains(out, "Nothing that has finished") }) != nil {
		m.lab.t.Fatalf("results stay without a second copy:\n%s", out)
	}
}

func TestALabsYear(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	y := &labYear{t: t, lab: newLabOn(t, crowdedDisk(t), []string{diskLimits}, 3, "--cpu-slots", "2"), models: map[string]string{}}
	m1 := y.machines[0]
	m2 := y.machines[1]
	m3 := y.machines[2]
	kim, lee := y.tokenOf("kim"), y.tokenOf("lee")
	data := t.TempDir()
	y.must(os.Chmod(filepath.Dir(data), 0o755))
	m1.kill() // to give it a directory that the others do not have
	m1.wrapper = []string{needs.Program(t, "unshare", "util-linux"), "--mount", "sh", "-c", `mount -t tmpfs home "$0" && echo meow >"$0/cat.txt" && exec "$@"`, data}
	m1.restart()
	m1.member(kim).must("dataset", "add", "pets", data, "--machine", "m1")
	m1.member(kim).must("project", "readers", "thesis", "--private")
	for _, m := range y.machines {
		y.train(m, m.member(kim), "thesis-"+m.Name, "--project", "thesis")
	}

	// Each machine goes right after it has produced a result.
	m4 := y.add(m1)
	y.train(m1, m1, "last-of-m1")
	m1.expect(t, 0, say("machine leave --dry-run"), "dataset kim/pets")
	m1.expect(t, 0, say("machine leave"), "has left")
	if out := m4.must("storage"); strings.Contains(out, "dataset kim/pets") {
		t.Errorf("the dataset has one copy after its machine has left:\n%s", out)
	}
	y.verify(m4, "after a machine has left")
	var no *api.Error
	if _, _, err := m4.client().OpenFile(t.Context(), client.FilesQuery{ID: 1}, "never-written", 0); !errors.As(err, &no) || no.Status != http.StatusNotFound {
		t.Errorf("a file that the machine's run never wrote: %v", err)
	}

	m5 := y.add(m4)
	y.train(m2, m2, "last-of-m2")
	m5.expect(t, 0, say("machine remove m2"), "Removed m2")
	m2.exited()
	y.verify(m5, "after a machine was removed")

	m6 := y.add(m5)
	y.train(m3, m3, "last-of-m3")
	m6.waitSafe() // the dataset too, whose original has left
	y.waitVotes(m6, 3)
	m3.kill()
	if out, errs, code := m6.cvlab("machine", "remove", "m3", "--it-is-off"); code != 0 || strings.Contains(errs, "Lost") {
		t.Fatalf("removing a dead machine: exit code %d\n%s%s", code, out, errs)
	}
	y.verify(m6, "after a sudden death")
	y.waitVotes(m6, 3)

	// Other programs fill two disks, and then the third.
	y.train(m4, m4, "scratch")
	delete(y.models, "scratch")
	for _, m := range []*machine{m4, m5, m6} {
		m.fill()
		y.eventually(30*time.Second, m.Name+" to be full", func() bool { m.fill(); return m.disk(m6) == "full" })
	}
	m6.expect(t, 0, say("delete scratch --yes"), "Deleted")
	y.eventually(time.Minute, "the deleted run to leave the full disk", func() bool {
		left, err := filepath.Glob(filepath.Join(m4.Dir, "runs", word(uint64(len(y.models)+1)), "*", "model.pt"))
		return err == nil && len(left) == 0
	})
	y.verify(m5, "on full disks")
	for _, m := range []*machine{m4, m5, m6} {
		m.empty()
		y.eventually(30*time.Second, m.Name+" to recover", func() bool { return m.disk(m4) == "ok" && m.disk(m5) == "ok" && m.disk(m6) == "ok" })
	}

	// A student graduates, and the successor is named later.
	m4.expect(t, 0, say("user remove kim"), "private projects: thesis", "datasets: pets", "--give-to")
	m4.expect(t, 0, say("user remove kim --give-to lee"), "now belong to lee")
	y.train(m4, m4.member(lee), "successor", "--project", "thesis", "--dataset", "pets")
	m4.member(lee).must("get", "thesis-m1", "model.pt", "-o", t.TempDir())

	// The lab burns down. The export has one run more than the backup.
	backup, nas := filepath.Join(y.dir, "lab.backup"), filepath.Join(y.dir, "nas")
	m5.must("admin", "backup", backup)
	y.train(m6, m6, "after-the-backup")
	if _, errs, code := m5.cvlab("project", "export", "--all", "-o", nas); code != 0 {
		missing, _ := exec.Command("grep", "-r", "--include", api.ExportProblems, "", nas).Output()
		t.Fatalf("the export failed: %s%s", errs, missing)
	}
	for _, m := range []*machine{m4, m5, m6} {
		m.kill()
	}
	m7 := y.add(nil)
	m7.must("admin", "restore", backup, "--name", "m7")
	m7.restart()
	m7.expect(t, 0, say("project import %s", nas), "remove it with cvlab machine remove")
	for _, node := range say("m4 m5 m6") {
		m7.expect(t, 0, say("machine remove %s --it-is-off", node), "Lost with the machine", "last-of-m1")
	}
	m7.expect(t, 0, say("show last-of-m1"), "are lost")
	m7.expect(t, 0, say("project import %s", nas), " 0 skipped")
	if out := m7.must("show", "last-of-m1"); strings.Contains(out, "are lost") {
		t.Errorf("after the import:\n%s", out)
	}
	y.verify(m7, "after a restore and an import")
	m7.expect(t, 0, say("project import %s", nas), "\n0 imported")

	// The restored files are as safe as any.
	m8 := y.add(m7)
	m7.expect(t, 0, say("machine leave"), "has left")
	y.verify(m8, "after the restored machine has left")
}

// leaveRoomForLogs fills a disk until it has no room for a model, but is above its floor. The
// restart discards the node's last measurement.
func (m *machine) leaveRoomForLogs() {
	m.kill()
	d, err := diskbudget.Measure(m.Dir)
	m.lab.must(errors.Join(err, os.WriteFile(filepath.Join(m.Dir, "filler"), make([]byte, d.Free-13<<20), 0o600)))
	m.restart()
}

func TestLeavingWithoutRoom(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	y := &labYear{t: t, lab: newLabOn(t, crowdedDisk(t), []string{diskLimits}, 2, "--cpu-slots", "2"), models: map[string]string{}}
	stays, goes := y.machines[0], y.machines[1]
	stays.leaveRoomForLogs()
	y.train(goes, goes, "only-copy")
	y.eventually(time.Minute, "the model to be listed", func() bool { return stays.atRisk("m2").NoRoom })
	stays.expect(t, 0, say("storage"), "Would be lost with m2: files of 1 run", "No other machine has room")
	stays.expect(t, 0, say("machine remove m2 --dry-run"), "run 1 only-copy")
	goes.expect(t, exitFailed, say("machine leave"), "run 1 only-copy", "--accept-loss")
	stays.empty()
	goes.expect(t, 0, say("machine leave"), "has left", "Keep the machine's disk")
	goes.exited()
	stays.expect(t, 0, say("storage m1"), "Would be lost with m1: files of 1 run")
	y.verify(stays, "once there was room")

	y.must(os.WriteFile(filepath.Join(goes.Dir, "left"), []byte("the ID of an earlier boot\n"), 0o600))
	goes.start("up")
	if code := goes.exited(); code != exitcode.Left || goes.said("--new-cluster") != 1 {
		t.Errorf("at its next boot, a machine that has left exits with %d", code)
	}
}

func TestLeavingMakesSecondCopies(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	y := &labYear{t: t, lab: newLabOn(t, crowdedDisk(t), []string{diskLimits}, 2, "--cpu-slots", "2"), models: map[string]string{}}
	m1, m2 := y.machines[0], y.machines[1]
	y.train(m1, m1, "copy")
	y.train(m2, m2, "original")
	m1.waitSafe()
	m3 := y.add(m1)
	if _, errs, code := m2.cvlab("machine", "leave"); code != 0 || strings.Contains(errs, "Keep") {
		t.Fatalf("leaving with room: exit code %d\n%s", code, errs)
	}
	if x := m1.atRisk("m1"); x.Summary != "" {
		t.Errorf("after the machine has left, only m1 has %s", x.Summary)
	}

	y.add(m1).leaveRoomForLogs()
	m1.expect(t, 0, say("machine remove %s", m3.Name), "Removed m3", "Keep the machine's disk", "files of 2 runs")
}

// The small machines each have room for one model, and take their copy for a third one.
func TestLeavingNoticesDisplacedCopies(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	needs.Root(t)
	y := &labYear{t: t, lab: newLabOn(t, crowdedDisk(t), []string{diskLimits}, 2, "--cpu-slots", "2"), models: map[string]string{}}
	stays, goes := y.machines[0], y.machines[1]
	for _, name := range say("m3 m4") {
		y.machine(name, "--archive-size", "5MiB").join(stays, strings.TrimSpace(stays.must("token", "create", "--join")))
	}
	for _, name := range say("a b c") {
		y.train(goes, goes, name)
		stays.waitSafe()
	}
	goes.expect(t, 0, say("machine leave"), "has left", "Keep the machine's disk")
	y.verify(stays, "after a machine has left")
}
