//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// A lab of one writes a backup and burns down. A new machine has the queue again, and the old one's work waits for a word.
func TestBackupAndRestore(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--sim-gpus", "1")
	old := l.machines[0]
	l.ended(old, old.added(t, "--name", "first", "--", "true"), fsm.Completed)
	running := old.added(t, append(say("--name second --"), l.job("600", 0)...)...)
	l.ended(old, running, fsm.Running)
	file := filepath.Join(l.dir, "lab.backup")
	old.expect(t, 0, say("admin backup %s", file), "2 runs", "m1")
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file may be read by others: %v, %v", info, err)
	}
	if out := old.must("admin", "backup", "-"); !strings.Contains(out, `"first"`) {
		t.Errorf("a pipe gets %.200s", out)
	}
	old.kill()
	old.expect(t, exitFailed, say("admin restore %s", file), "cvlab up")

	fresh := l.machine("m2", "--sim-gpus", "1")
	fresh.expect(t, exitUsage, say("admin restore %s.not", file), "no such file")
	fresh.expect(t, 0, say("admin restore %s --name m2", file), "m1", "--as-new")
	fresh.start("up")
	fresh.waitLed()
	l.eventually(10*time.Second, "the new address, at which machines join", func() bool {
		return strings.Contains(fresh.must("machine", "list"), fresh.Mesh)
	})
	fresh.expect(t, 0, say("queue --all"), "first", "second", "1 completed")
	fresh.expect(t, 0, say("machine remove m1 --it-is-off"))
	l.letGo()
	l.ended(fresh, running, fsm.Completed)
}

// Nothing that a real run reports puts its key into a backup.
func TestARunWithAKeyAfterARestore(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	old, file := l.machines[0], filepath.Join(l.dir, "lab.backup")
	job := append(say("--env HF_TOKEN=canary-0123456789 -- sh -c"), `echo "ValueError: bad key $HF_TOKEN" >&2; test "$HF_TOKEN" = supplied-42`)
	l.ended(old, old.added(t, job...), fsm.Failed)
	old.added(t, append(say("--hold"), job...)...)
	old.must("admin", "backup", file)
	old.kill()
	if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), "canary") || !strings.Contains(string(text), "bad key") {
		t.Errorf("%v in the backup:\n%s", err, text)
	}

	fresh := l.machine("m2", "--cpu-slots", "1")
	fresh.must("admin", "restore", file, "--name", "m2")
	fresh.restart()
	fresh.expect(t, 0, say("why 2"), "HF_TOKEN", "cvlab rerun 2 --env")
	fresh.expect(t, exitFailed, say("release 2"), "HF_TOKEN")
	if _, errs, code := fresh.cvlab("rerun", "2"); code == 0 || !strings.Contains(errs, "HF_TOKEN") {
		t.Errorf("a rerun without the value: exit code %d, %s", code, errs)
	}
	fresh.must("rerun", "2", "--env", "HF_TOKEN=supplied-42")
	l.ended(fresh, "3", fsm.Completed)
}

// Secrets are in no backup and no log. They outlive a recovery; after a restore elsewhere they are named, and work once they are set again.
func TestSecretsAfterRecoverAndRestore(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--sim-gpus", "1")
	set := func(m *machine) {
		t.Helper()
		l.eventually(30*time.Second, "the machine to have told its key", func() bool {
			_, err := m.client().SetSecret(t.Context(), api.SecretRequest{Name: "OWN_KEY", Value: "canary-own"})
			return err == nil && strings.Count(m.must("secret", "list"), "set it again") < 2
		})
		_, err := m.client().SetSecret(t.Context(), api.SecretRequest{Name: "TEAM_KEY", Value: "canary-team", Project: "cats"})
		l.must(err)
		m.must("notify", "delivery", "--mail-server", "smtp://me:canary-mail@"+m.HTTP, "--mail-from", "cvlab@lab.example")
	}
	work := func(m *machine) {
		t.Helper()
		l.ended(m, m.added(t, "--project", "cats", "--", "sh", "-c", `test "${OWN_KEY#*-} ${TEAM_KEY#*-}" = "own team"`), fsm.Completed)
		m.wantMailProblem("127.0.0.1") // the password was opened, and then the guard refuses loopback
	}
	old, file := l.machines[0], filepath.Join(l.dir, "lab.backup")
	set(old)
	old.must("admin", "backup", file)
	old.kill()
	for _, path := range []string{file, filepath.Join(old.Dir, "raft", "raft.db"), old.Dir + ".log"} {
		if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), "canary") {
			t.Errorf("%s has a secret, or cannot be read: %v", path, err)
		}
	}
	if out := old.must("admin", "recover", "--yes"); strings.Contains(out, "OWN_KEY") {
		t.Errorf("a machine that has its key says:\n%s", out)
	}
	old.restart()
	work(old)
	old.kill()

	lost := []string{"cvlab secret set OWN_KEY", "cvlab secret set --project cats TEAM_KEY", "mail server password"}
	l.must(os.Remove(filepath.Join(old.Dir, "identity.key")))
	old.expect(t, 0, say("admin recover"), lost...)

	fresh := l.machine("m2", "--sim-gpus", "1")
	fresh.expect(t, 0, say("admin restore %s --name m2", file), lost...)
	fresh.restart()
	if out := fresh.must("secret", "list"); strings.Count(out, "set it again") != 2 {
		t.Errorf("the list does not ask for both:\n%s", out)
	}
	fresh.wantMailProblem("cannot decrypt the mail server password")
	set(fresh)
	work(fresh)
}

func (m *machine) wantMailProblem(words string) {
	m.lab.t.Helper()
	if _, said, code := m.cvlab("notify", "test", "ana@lab.example"); code == 0 || !strings.Contains(said, words) {
		m.lab.t.Errorf("e-mail ends with exit code %d and %q, want %q", code, said, words)
	}
}
