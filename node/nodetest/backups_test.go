//go:build full

package nodetest_test

import (
	"encoding/hex"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// wantEpoch checks the epoch in a checkpoint of a run.
func (l programLab) wantEpoch(id uint64, name string, epoch int) {
	l.t.Helper()
	files := map[string]string{"m": fmt.Sprint(id, "/", name)}
	reader := l.submit(l.View().Experiment(id).User, l.python+` -c 'import torch; print(torch.load("m")["epoch"])'`, api.AddRequest{Files: files})
	l.WaitStatus(reader, fsm.Completed)
	if got := l.Output(reader); !strings.HasSuffix("\n"+got, fmt.Sprintf("\n%d\n", epoch)) {
		l.t.Errorf("%s is of epoch %s, want %d", name, got, epoch)
	}
}

// wantBackup checks that an attempt has a copy of an outside file.
func wantBackup(t *testing.T, c *client.Client, id uint64, attempt int, original string) {
	t.Helper()
	file, _, err := c.OpenFile(t.Context(), client.FilesQuery{ID: id, Attempt: attempt}, runs.BackupPath(attempt, original), 0)
	fixture.Must(t, err)
	file.Close()
}

// outsideCheckpointsSurvive overwrites checkpoints outside the run directory in each way.
func outsideCheckpointsSurvive(t *testing.T, lab programLab, weights string) {
	t.Run("outside, a save before a rejection", func(t *testing.T) {
		t.Parallel()
		l := lab.in(t)
		out := t.TempDir()
		d := l.run("outside.py --fault early --output_dir "+out, api.AddRequest{})
		l.wantFallback(d, "the program did not load", weights)
		l.wantEpoch(d.ID, runs.BackupPath(2, out+"/last.pt"), 3)
	})
	t.Run("outside, a forgotten score", func(t *testing.T) {
		t.Parallel()
		l := lab.in(t)
		out := t.TempDir()
		d := l.run("outside.py --fault best --output_dir "+out, api.AddRequest{})
		backup := runs.BackupPath(2, out+"/best.pt")
		if d.Restart.State != api.Resumed || !strings.Contains(d.Restart.Sentence, backup) {
			t.Errorf("%+v", d.Restart)
		}
		l.wantEpoch(d.ID, backup, 2)
		if at, err := l.Client().Locate(t.Context(), fmt.Sprint(d.ID, ":last")); at.Path != runs.OutsideDir+out+"/last.pt" {
			t.Errorf("the last checkpoint is %+v: %v", at, err)
		}
	})
	t.Run("outside, Keras", func(t *testing.T) {
		t.Parallel()
		l := lab.in(t)
		name := t.TempDir() + "/model.keras"
		simulated, err := filepath.Abs("testdata/programs/simulated")
		fixture.Must(t, err)
		script := fmt.Sprintf(`cd %s; %s -B -c 'import keras; keras.Model().save(%q)'; [ $CVLAB_ATTEMPT = 2 ]`, simulated, l.python, name)
		id := l.submit("ana", script, api.AddRequest{Retries: new(1)})
		if l.WaitStatus(id, fsm.Completed); !strings.Contains(l.Output(id), runs.BackupPath(2, name)) {
			t.Errorf("no copy is named in:\n%s", l.Output(id))
		}
	})
	// An absolute path names the file of attempt 2, so the history must continue that one.
	for arguments, epochs := range map[string]string{"{checkpoint}": "1 2 3 1 4 5 6", "OUT/last.pt": fromStart} {
		t.Run("outside, a hint after a start-over", func(t *testing.T) {
			t.Parallel()
			l := lab.in(t)
			out := t.TempDir()
			id := l.add("outside.py --fault second --output_dir "+out, api.AddRequest{OnResume: fsm.OnResumeNone}).Experiments[0].ID
			l.WaitStatus(id, fsm.Failed)
			l.Propose("admin", &fsm.Annotate{Experiments: []uint64{id}, OnResume: "--resume " + strings.Replace(arguments, "OUT", out, 1)})
			l.Propose("admin", &fsm.Retry{Experiments: []uint64{id}})
			d := l.WaitStatus(id, fsm.Completed)
			isFurthest := strings.Contains(d.Attempts[2].Origin, "got further")
			if l.epochs(id) != epochs || l.weights(id) != weights || isFurthest != (epochs != fromStart) {
				t.Errorf("trained the epochs %s, want %s; attempt 3 %s:\n%s", l.epochs(id), epochs, d.Attempts[2].Origin, l.Output(id))
			}
			if isFurthest {
				wantBackup(t, l.Client(), id, 2, out+"/last.pt")
			}
		})
	}
}

// Without the hooks, the output directory in the command is searched.
func TestBackupsOfAnyProgramArePrivate(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	out := t.TempDir() + "/내 실험"
	ana, ben := newPerson(t, l.Node, "ana"), newPerson(t, l.Node, "ben")
	script := `for d in a b; do mkdir -p "$2/$d"; echo $d$CVLAB_ATTEMPT >"$2/$d/model.h5"; done; [ $CVLAB_ATTEMPT = 3 ]`
	added, err := ana.Add(t.Context(), api.AddRequest{Retries: new(2), Command: []string{"sh", "-c", script, "sh", "--output_dir", out}})
	fixture.Must(t, err)
	id := l.WaitStatus(added.Experiments[0].ID, fsm.Completed).ID
	read := func(p *person, attempt int, name string) string {
		file, _, err := p.OpenFile(t.Context(), client.FilesQuery{ID: id, Attempt: attempt}, name, 0)
		if err != nil {
			return err.Error()
		}
		defer file.Close()
		text, err := io.ReadAll(file)
		fixture.Must(t, err)
		return string(text)
	}
	for _, dir := range []string{"a", "b"} {
		for _, attempt := range []int{2, 3} {
			name := runs.BackupPath(attempt, out+"/"+dir+"/model.h5")
			if got := read(ana, attempt, name); got != fmt.Sprint(dir, attempt-1, "\n") {
				t.Errorf("%s has %q", name, got)
			}
			if got := read(ben, attempt, name); !strings.Contains(got, "only that user") {
				t.Errorf("another member reads %q", got)
			}
		}
	}
	if read(ana, 3, runs.BackupPath(2, out+"/a/model.h5")) == "a1\n" {
		t.Error("attempt 3 has inherited a backup")
	}
}

func TestBackupsOfPathsThatOnlyTheProgramKnows(t *testing.T) {
	t.Parallel()
	l := newSharedLab(t, 24)
	ana := newPerson(t, l.Node, "ana")
	dir, library := t.TempDir(), t.TempDir()
	fixture.WriteFiles(t, dir, map[string]string{
		"job.sh": "OUT=" + dir + "/shell\nmkdir -p $OUT; echo 1 >$OUT/yolo.weights\n$1 ${0%.sh}.py\n[ $CVLAB_ATTEMPT = 2 ]",
		"job.py": `
import os, pathlib, tempfile
out = pathlib.Path(__file__).parent
(out / 'q "표".npy').write_text("1")
with tempfile.NamedTemporaryFile("w", dir=out, delete=False) as file:
    file.write("1")
os.replace(file.name, out / "agent.zip")
(out / "native").mkdir(exist_ok=True)
os.system(f"echo 1 >{out}/native/net.h5")
unnamed = pathlib.Path(bytes.fromhex("` + hex.EncodeToString([]byte(library)) + `").decode(), "model.pkl")
unnamed.write_text("1")
print("Saved", unnamed)
for epoch in range(5):
    print("epoch", epoch, "val_acc", epoch / 10)
`,
	})
	added, err := ana.Add(t.Context(), api.AddRequest{Retries: new(1), Command: []string{"sh", dir + "/job.sh", needs.Python(t, "sys")}})
	fixture.Must(t, err)
	d := l.WaitStatus(added.Experiments[0].ID, fsm.Completed)
	if d.Restart == nil || !strings.Contains(d.Restart.Sentence, "may have been overwritten") {
		t.Errorf("the run does not point to its copies: %+v", d.Restart)
	}
	for _, name := range []string{"shell/yolo.weights", `q "표".npy`, "agent.zip", "native/net.h5"} {
		wantBackup(t, ana.Client, d.ID, 2, dir+"/"+name)
	}
	wantBackup(t, ana.Client, d.ID, 2, library+"/model.pkl")
}
