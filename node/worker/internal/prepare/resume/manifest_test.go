//go:build full

package resume

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/code"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
)

// prepared is a run directory with shipped code.
type prepared struct {
	runRoot
	p   *Hook
	o   hook.Request
	res start
}

// prepareRun starts an attempt with the given deletions and inherited files.
func prepareRun(t *testing.T, deleted []string, inherited ...string) *prepared {
	t.Helper()
	r := &prepared{p: New(nil, nil, nil, code.New(nil, nil, nil, t.TempDir(), ""))}
	dir := t.TempDir()
	r.o = hook.Request{Attempt: fsm.Attempt{Number: 2}, Spec: fsm.Spec{Code: "d1"}, Place: hook.Placement{Real: dir}}
	for _, tree := range []string{r.p.code.Unpacked("d1"), filepath.Join(dir, layout.CodeDir)} {
		for _, name := range []string{"train.py", "conf/a.yaml", "pkg/__init__.py"} {
			write(t, filepath.Join(tree, name), "a: 1\n")
			must(t, os.Chtimes(filepath.Join(tree, name), fsm.CodeTime(), fsm.CodeTime()))
		}
		must(t, errors.Join(os.Symlink("/mnt/data", tree+"/data"), os.Symlink("train.py", tree+"/here")))
	}
	write(t, filepath.Join(dir, "resume/e1/model"), "published")
	r.res.resumeCopy = "resume/e1"
	must(t, r.p.listSupplied(t.Context(), r.o, &r.res))
	for _, name := range inherited {
		write(t, filepath.Join(dir, gatheredDir, name), "inherited")
	}
	_, err := install(dir, filepath.Join(dir, layout.CodeDir), &r.res, deleted, func(string) runs.Origin { return runs.FromAttempt })
	must(t, errors.Join(err, os.RemoveAll(filepath.Join(dir, gatheredDir)), sealInputs(t.Context(), r.o, &r.res)))
	r.runRoot, err = openRun(dir)
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r
}

func (r *prepared) manifest() *runs.Inputs { return r.readInputs(runs.InputsFile, runs.ReadInputs) }

// wantResults cleans up, twice as after a crash, and checks the remaining and the deleted files.
func (r *prepared) wantResults(t *testing.T, files, deleted string) {
	t.Helper()
	for _, origin := range []runs.Origin{runs.FromSubmission, runs.FromSubmission, runs.FromCheckpoint} {
		must(t, r.removeSupplied(r.manifest(), origin))
	}
	var left []string
	must(t, walkFiles(r.Name(), func(name string, _ fs.FileInfo) error {
		if name != runs.InputsFile {
			left = append(left, name)
		}
		return nil
	}))
	if got := strings.Join(left, " "); got != files {
		t.Errorf("remaining: %q, want %q", got, files)
	}
	if got := strings.Join(r.manifest().Deleted(r.mayExist, r.readlink), " "); got != deleted {
		t.Errorf("deleted: %q, want %q", got, deleted)
	}
}

func TestCleanupRemovesOnlyUnchangedInputs(t *testing.T) {
	const config = "code/conf/a.yaml"
	for name, c := range map[string]struct {
		job            func(r *prepared) error
		files, deleted string
	}{
		"cache": {job: func(r *prepared) error {
			return errors.Join(r.Mkdir("code/pkg/__pycache__", 0o755), r.WriteFile("code/pkg/__pycache__/a.pyc", nil, 0o644))
		}},
		"same size and time": {files: config, job: func(r *prepared) error {
			return errors.Join(r.WriteFile(config, []byte("a: 2\n"), 0o644), r.Chtimes(config, fsm.CodeTime(), fsm.CodeTime()))
		}},
		"copy with its time": {files: "code/b.yaml", job: func(r *prepared) error {
			return copyFile(filepath.Join(r.Name(), config), filepath.Join(r.Name(), "code/b.yaml"))
		}},
		"deleted": {deleted: config, job: func(r *prepared) error { return r.Remove(config) }},
		"moved behind a link": {files: "code/conf code/old/a.yaml", deleted: "code/conf " + config, job: func(r *prepared) error {
			return errors.Join(r.Rename("code/conf", "code/old"), r.Symlink("old", "code/conf"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := prepareRun(t, nil)
			must(t, c.job(r))
			r.wantResults(t, c.files, c.deleted)
			if c.deleted != "" && !r.mayExist("code/conf") {
				t.Error("a directory that the job only emptied is gone")
			}
		})
	}
}

func TestCleanupFollowsNoLinkOutOfTheRun(t *testing.T) {
	r := prepareRun(t, nil)
	other := filepath.Join(t.TempDir(), "other")
	must(t, errors.Join(os.Rename(filepath.Join(r.Name(), layout.CodeDir), other), r.Symlink(other, layout.CodeDir)))
	must(t, r.removeSupplied(r.manifest(), runs.FromSubmission))
	_, err := os.Stat(filepath.Join(other, "conf/a.yaml"))
	must(t, err)
}

func TestDeletionsArePassedOn(t *testing.T) {
	r := prepareRun(t, []string{"code/conf/a.yaml", "../outside"}, "code/train.py")
	if r.mayExist("code/conf") {
		t.Error("a deleted directory is back")
	}
	must(t, r.Remove("code/train.py")) // an earlier attempt had replaced it
	r.wantResults(t, "", "code/conf code/conf/a.yaml code/train.py")
}

func TestFilesBesideTheCheckpointCopyAreInherited(t *testing.T) {
	prepareRun(t, nil, "resume/final.pt", "resume/e1/model", "resume/e1/stale").wantResults(t, "resume/final.pt", "")
}

func TestCleanupWithoutAManifest(t *testing.T) {
	for started, removed := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		r := prepareRun(t, nil)
		must(t, r.Remove(runs.InputsFile))
		must(t, copyFile(filepath.Join(r.Name(), "code/train.py"), filepath.Join(r.Name(), "code/backup.py")))
		must(t, r.WriteFile(runs.InheritedFile, []byte(`[{"path":"log.csv","size":3,"head":7,"shared":true}]`), 0o644))
		in, err := r.p.inferInputs(r.runRoot, &fsm.Attempt{StartedAt: time.Now().Add(started)}, &r.o.Spec)
		must(t, errors.Join(err, r.removeSupplied(in, runs.FromSubmission)))
		if r.mayExist("code/train.py") == removed || !r.mayExist("code/backup.py") {
			t.Errorf("started in %v: the wrong files remain", started)
		}
		if f := r.manifest().Files["log.csv"]; f.Head != 7 || f.Origin != runs.FromRankZero {
			t.Errorf("the entry of the old list became %+v", f)
		}
	}
}

func TestChangeTimesFollowModificationTimes(t *testing.T) {
	const checkpoints = 12
	run, err := openRun(t.TempDir())
	must(t, err)
	defer run.Close()
	names := make([]string, 3*maxTicks)
	for i := range slices.Backward(names) {
		if names[i] = fmt.Sprintf("%d.png", i); i < checkpoints {
			names[i] = fmt.Sprintf("e%d.pth", i)
		}
		must(t, errors.Join(run.WriteFile(names[i], nil, 0o644), run.Chtimes(names[i], time.Time{}, time.Unix(17e8+int64(i), 0))))
	}
	must(t, orderChangeTimes(run.Root))
	var last int64
	for i, name := range names {
		info, err := run.Lstat(name)
		must(t, err)
		_, changed := runs.Identity(info)
		if changed < last || (changed == last && i < checkpoints) {
			t.Errorf("%s changed at %d, and an older file at %d", name, changed, last)
		}
		last = changed
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func copyFile(from, to string) error { return exec.Command("cp", "-p", from, to).Run() }
