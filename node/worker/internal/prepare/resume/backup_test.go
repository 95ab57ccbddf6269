//go:build full

package resume

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/executor/lib/diskbudget"
	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/resume"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/layout"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/outputs"
)

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}

// outsideFile returns a new file outside any run directory. Beyond its first byte it is a hole.
func outsideFile(t *testing.T, size int64) resume.File {
	t.Helper()
	name := t.TempDir() + "/last.pt"
	write(t, name, "x")
	must(t, os.Truncate(name, size))
	files, err := search(t.Context(), nil, resume.Search{To: time.Now().Add(time.Hour), Declared: []string{name}})
	must(t, err)
	return files[0]
}

func secondAttempt(dir string) hook.Request {
	return hook.Request{Attempt: fsm.Attempt{Number: 2}, Place: hook.Placement{Real: dir}}
}

func TestPowerLossAfterABackup(t *testing.T) {
	disk := powerloss.New(t)
	f := outsideFile(t, 1)
	h := New(&hook.Node{}, nil, nil, nil)
	must(t, h.copyAll(t.Context(), secondAttempt(disk.Dir), resume.Copies{Needed: []resume.File{f}}, false, &start{}))
	if got, err := os.ReadFile(filepath.Join(disk.Image(), runs.BackupPath(2, f.Path))); string(got) != "x" {
		t.Errorf("the copy has %q: %v", got, err)
	}
}

func TestFailedBackups(t *testing.T) {
	small := outsideFile(t, 1)
	huge := outsideFile(t, 8<<40)
	gone := outsideFile(t, 1)
	must(t, os.Remove(gone.Path))
	for name, c := range map[string]struct {
		needed, extra []resume.File
		expectsResume bool
		note          string // empty if the attempt must not start
	}{
		"before a start-over": {needed: []resume.File{small, huge}},
		"before a resume":     {needed: []resume.File{small, huge}, expectsResume: true, note: "resume.not_backed_up"},
		"a vanished file":     {needed: []resume.File{small, gone}, note: "resume.not_backed_up"},
		"a guess":             {extra: []resume.File{huge, small}, note: "resume.left_without_backup"},
	} {
		dir := t.TempDir()
		earlier := filepath.Join(dir, runs.BackupPath(1, small.Path))
		copied := filepath.Join(dir, runs.BackupPath(2, small.Path))
		write(t, earlier, "1")
		write(t, copied, "of an interrupted preparation")
		budget := diskbudget.New(dir, func(total int64) int64 { return max(0, total-4<<40) })
		var res start
		err := New(&hook.Node{Budget: budget}, nil, nil, nil).copyAll(t.Context(), secondAttempt(dir),
			resume.Copies{Needed: c.needed, Extra: c.extra}, c.expectsResume, &res)

		content, _ := os.ReadFile(copied)
		starts := c.note != ""
		if starts != (err == nil) || starts != (string(content) == "x") {
			t.Errorf("%s: the copy has %q: %v", name, content, err)
		}
		if starts && (len(res.notes) != 2 || res.notes[1].Code() != c.note) {
			t.Errorf("%s: notes %v", name, res.notes)
		}
		if slices.ContainsFunc([]string{earlier, small.Path, huge.Path}, func(name string) bool { return !fsutil.Lexists(name) }) {
			t.Errorf("%s: an original or an earlier copy was removed", name)
		}
	}
}

func TestAHintNeverTakesAGuessedBackup(t *testing.T) {
	dir := t.TempDir()
	own := resume.Backup{Original: "/out/a/last.pt", Attempt: 2}
	other := resume.Backup{Original: "/out/b/last.pt", Attempt: 2, Evidence: resume.Nearby}
	var facts resume.Facts
	for _, b := range []resume.Backup{own, other} {
		write(t, filepath.Join(dir, b.Path()), "x")
		facts.AddBackup(b)
	}
	write(t, filepath.Join(dir, runs.FactsFile), string(facts.Carry(&resume.Checkpoints{})))
	hasState, _, err := keepObserved(dir)
	must(t, err)
	if left, _ := filepath.Glob(dir + "/*/out/*/*"); !hasState || !slices.Equal(left, []string{filepath.Join(dir, own.Path())}) {
		t.Errorf("kept %v; a state: %t", left, hasState)
	}
}

func TestTheHomeDirectoryIsSearchedAfterLongWorkWithoutASave(t *testing.T) {
	for worked, want := range map[time.Duration]bool{time.Minute: false, worthSaving: true} {
		home, dir := t.TempDir(), t.TempDir()
		save := home + "/results/model.h5"
		write(t, save, "x")
		o := secondAttempt(dir)
		o.Job.Env = []string{"HOME=" + home}
		res := &start{inputs: &runs.Inputs{}}
		h := New(&hook.Node{Dirs: &layout.Layout{}}, nil, nil, nil)
		risk := resume.Risk{To: time.Now().Add(time.Hour), Worked: worked}
		found := h.findOutside(t.Context(), o, risk, &resume.Checkpoints{}, outputs.Written{}, res)
		if (len(found) == 1 && found[0].Path == save) != want || (len(res.notes) == 1) != want {
			t.Errorf("after %s: found %v, with the notes %v", worked, found, res.notes)
		}
	}
}
