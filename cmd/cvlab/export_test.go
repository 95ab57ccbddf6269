//go:build full

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// exportedFile returns the path of a file of the exported run with an ID.
func exportedFile(t *testing.T, dir, id, name string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, "*", id+"-*", api.ExportRecord))
	if err != nil || len(found) != 1 {
		t.Fatalf("run %s is exported as %v, %v", id, found, err)
	}
	return filepath.Join(filepath.Dir(found[0]), name)
}

func wantExported(t *testing.T, dir, id string, files map[string]string) {
	t.Helper()
	for name, want := range files {
		if text, err := os.ReadFile(exportedFile(t, dir, id, name)); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s of run %s is %q, %v; want %q in it", name, id, text, err, want)
		}
	}
}

const exportedTraining = `echo "attempt $CVLAB_ATTEMPT with lr $1 and $HF_TOKEN"
echo "$HF_TOKEN" >"$CVLAB_RUN_DIR/note.txt"
cd "$CVLAB_RUN_DIR"
printf 'epoch,val_acc\n1,0.25\n2,%s\n' "$1" >metrics.csv
echo "weights $CVLAB_ATTEMPT" >model.pt
echo cp949 >"$(printf '\260\241.txt')"
test "$1" = 0.5 -o "$CVLAB_ATTEMPT" = 2
`

func TestExportAndImport(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	m := l.machines[0]
	nas := filepath.Join(l.dir, "my nas")
	src := t.TempDir()
	const secret, project = "hf_abcdefghijklmnopqrstuvwxyzABCDEFGH", "고양이"
	l.must(os.WriteFile(filepath.Join(src, "train.sh"), []byte(exportedTraining), 0o755))
	m.added(t, say("--project %s --gpus 0 --code %s --env HF_TOKEN=%s --set lr=[0.5,0.75] -- sh train.sh {lr}", project, src, secret)...)
	m.must("project", "readers", "private", "--private")
	l.ended(m, m.added(t, say("--project private --gpus 0 -- echo hidden")...), fsm.Completed)
	m.added(t, say("--hold --gpus 0 -- true")...)
	l.ended(m, "1", fsm.Completed)
	l.ended(m, "2", fsm.Failed)
	export := []string{"project", "export", "--all", "-o", nas}
	m.expect(t, 0, export, "Exported 3 runs", "1 not finished")
	wantExported(t, nas, "1", map[string]string{
		"config.yaml": "lr: 0.5", "command.sh": "sh train.sh 0.5", "code/train.sh": exportedTraining, "log.txt": "attempt 1 with lr 0.5",
		"metrics.csv": "2,0.5", "files/model.pt": "weights 1", "files/\xb0\xa1.txt": "cp949", "files/note.txt": secret,
	})
	m.expect(t, exitFailed, []string{"project", "export", "nothing", "-o", nas}, "cvlab project list")

	// Another member gets neither the secret nor the private project.
	theirs := t.TempDir()
	out := m.member(l.tokenOf("ana")).must("project", "export", "--all", "-o", theirs)
	if found, _ := exec.Command("grep", "-rlE", secret+"|echo hidden", theirs).Output(); len(found) > 0 || !strings.Contains(out, "Exported 2 runs") {
		t.Errorf("%sA member's export reveals %s", out, found)
	}

	// Later exports repair, follow a retry and a tag, and retain what was deleted.
	l.must(os.Truncate(exportedFile(t, nas, "3", "log.txt"), 2))
	m.must("retry", "2")
	l.ended(m, "2", fsm.Completed)
	m.must("tag", "1", "--add", "keep")
	m.expect(t, 0, say("delete 1 --yes"), "Included, tagged keep: 1")
	m.expect(t, 0, export, "Exported 3 runs")
	wantExported(t, nas, "1", map[string]string{"files/model.pt": "weights 1", "metrics.csv": "2,0.5", "run.json": `"keep"`})
	wantExported(t, nas, "2", map[string]string{"files/model.pt": "weights 2", "attempts/1/files/model.pt": "weights 1", "attempts/1/log.txt": "attempt 1"})
	wantExported(t, nas, "3", map[string]string{"log.txt": "hidden"})
	m.expect(t, 0, export, "(0 B downloaded)")
	m.expect(t, 0, []string{"project", "import", nas}, "2 already imported", "import with --project")
	m.expect(t, 0, []string{"project", "import", exportedFile(t, nas, "1", "."), "--project", "back"}, "imported as run 5")
	m.expect(t, 0, say("files 5"), "model.pt")

	// REST serves the same directories in one archive.
	body, err := m.client().Export(t.Context(), 2)
	l.must(err)
	unpacked := t.TempDir()
	untar := exec.Command("tar", "-xC", unpacked)
	untar.Stdin = body
	l.must(errors.Join(untar.Run(), body.Close()))
	if diff, err := exec.Command("diff", "-r", "-x", "run.json", exportedFile(t, nas, "2", "."), exportedFile(t, unpacked, "2", ".")).CombinedOutput(); err != nil {
		t.Errorf("the archive differs: %s", diff)
	}

	// A record that an editor has saved is read, and a damaged one is named.
	record := exportedFile(t, nas, "2", api.ExportRecord)
	text, err := os.ReadFile(record)
	l.must(errors.Join(err, os.WriteFile(record, []byte("\ufeff"+strings.ReplaceAll(string(text), "\n", "\r\n")), 0o644)))
	damaged := filepath.Join(nas, "old", "9-20250101-0a1b2c")
	l.must(errors.Join(os.MkdirAll(damaged, 0o755), os.WriteFile(filepath.Join(damaged, api.ExportRecord), []byte("{\n\n,"), 0o644)))
	other := newLab(t, 1, "--cpu-slots", "2")
	o := other.machines[0]
	o.expect(t, 0, []string{"project", "import", nas}, "3 imported", "run.json: line 3")
	id := regexp.MustCompile(`/2-\S+ already imported as run (\d+)`).FindStringSubmatch(o.must("project", "import", nas))[1]
	o.expect(t, 0, say("logs %s", id), "attempt 1 with lr 0.75", "attempt 2 with lr 0.75")
	o.expect(t, 0, say("metrics %s", id), "val_acc", "0.75")
	o.expect(t, 0, say("files %s", id), ".attempts/1/model.pt")
	o.expect(t, 0, say("project readers"), "private")
	o.kill()
	o.restart()
	o.must("rerun", id)
	other.ended(o, "4", fsm.Failed) // as its first attempt did
	o.expect(t, 0, say("logs 4"), "attempt 1 with lr 0.75")
	o.expect(t, 0, say("logs %s", id), "attempt 2")
}
