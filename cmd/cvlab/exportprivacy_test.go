//go:build full

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

const leakingJob = `cd "$CVLAB_RUN_DIR"; echo "log $MY_KEY"; echo "key: $MY_KEY" >hparams.yaml
printf '\0%s' "$MY_KEY" >args.bin; touch "name-$MY_KEY"; ln -s hparams.yaml alias; ln -s "/$MY_KEY" out
printf 'ordinary %s' result >result.txt`

// wantReadable exports all that a member can read, which must have some texts and no canary.
func (l *lab) wantReadable(u *person, when string, want ...string) {
	t := l.t
	t.Helper()
	dir := t.TempDir()
	_, said, _ := u.cvlab("project", "export", "--all", "-o", dir) // a dead machine's attempts are lost
	var all strings.Builder
	for name, text := range l.readTree(os.DirFS(dir), ".") {
		all.WriteString(text)
		if strings.Contains(name+text, "canary-") {
			t.Errorf("%s, a member reads %s: %.200q", when, name, text)
		}
	}
	for _, text := range want {
		if !strings.Contains(all.String(), text) {
			t.Errorf("%s, a member cannot read %q: %s", when, text, said)
		}
	}
}

func (m *machine) setKey(value string) {
	m.lab.t.Helper()
	m.lab.eventually(30*time.Second, "the secret to be set", func() bool {
		_, err := m.client().SetSecret(m.lab.t.Context(), api.SecretRequest{Name: "MY_KEY", Value: value})
		return err == nil
	})
}

func TestSecretsStayHiddenAfterRemovalAndImport(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	nas := t.TempDir()
	src := t.TempDir()
	bo := m.member(l.tokenOf("bo"))
	m.setKey("canary-0123456789")
	l.must(os.WriteFile(filepath.Join(src, "notes.txt"), []byte("canary-0123456789"), 0o644))
	l.ended(m, m.added(t, "--gpus", "0", "--code", src, "--", "sh", "-c", leakingJob), fsm.Completed)
	m.must("shell", "--gpus", "0", "--", "printf", "%s-typed", "canary")
	l.ended(m, "2", fsm.Completed)
	m.setKey("another-value")
	m.must("secret", "rm", "MY_KEY")
	l.wantReadable(bo, "after the secret was replaced", "key: ***", "log ***")

	l.must(os.Mkdir(filepath.Join(nas, "default"), 0o755))
	m.must("project", "export", "--all", "-o", nas)
	wantExported(t, nas, "2", map[string]string{"log.txt": "canary-typed"})
	l.must(filepath.Walk(nas, func(name string, info fs.FileInfo, err error) error {
		if err == nil && name != nas && info.Mode().Type() != fs.ModeSymlink && info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
		return err
	}))

	other := newLab(t, 1)
	o := other.machines[0]
	bo = o.member(other.tokenOf("bo"))
	o.must("project", "import", nas)
	l.wantReadable(bo, "after an import", "ordinary result", "log ***")
	o.expect(t, 0, say("files 1"), "hparams.yaml")

	o.must("delete", "1", "2", "--yes")
	l.must(os.Remove(exportedFile(t, nas, "1", api.ExportManifest)))
	l.must(os.Remove(exportedFile(t, nas, "2", api.ExportManifest)))
	o.expect(t, 0, say("project import %s --project old", nas), "only its owner")
	l.wantReadable(bo, "after importing an earlier release's export", `"project": "old"`)
}

func TestImportAfterARestore(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	old := l.machines[0]
	nas := t.TempDir()
	backup := filepath.Join(l.dir, "lab.backup")
	token := l.tokenOf("bo")
	old.setKey("canary-0123456789")
	l.ended(old, old.added(t, "--gpus", "0", "--", "sh", "-c", leakingJob), fsm.Completed)
	l.ended(old, old.added(t, append(say("--gpus 0 --"), l.job("600", 0)...)...), fsm.Running)
	old.added(t, "--gpus", "0", "--hold", "--", "sh", "-c", leakingJob)
	old.must("admin", "backup", backup)
	l.letGo()
	old.must("release", "3")
	old.must("wait", "2", "3")
	old.must("project", "export", "--all", "-o", nas)
	old.kill()

	fresh := l.machine("m2", "--cpu-slots", "2")
	fresh.must("admin", "restore", backup, "--name", "m2")
	fresh.restart()
	fresh.expect(t, 0, say("project import %s", nas), "as run 2", "as run 3")
	fresh.must("machine", "remove", "m1", "--it-is-off")
	fresh.expect(t, 0, say("project import %s", nas), "1 imported, 2 already imported")
	fresh.expect(t, 0, say("queue --all"), "3 completed")
	fresh.expect(t, 0, say("files 3"), "result.txt")

	// The lost value concerns only the runs that received it.
	fresh.setKey("canary-9876543210")
	l.ended(fresh, fresh.added(t, "--gpus", "0", "--", "sh", "-c", leakingJob), fsm.Completed)
	bo := fresh.member(token)
	bo.must("get", "1", "result.txt", "-o", t.TempDir())
	l.wantReadable(bo, "after a restore", "key: ***")
}
