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

func expectText(t *testing.T, what, text string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%s: no %q in:\n%s", what, part, text)
		}
	}
}

// A root node whose data is in an administrator's private home runs other users' jobs, which see
// nothing else of that home.
func TestDataBelowAClosedDirectory(t *testing.T) {
	needs.Slow(t)
	if !isolated(t) {
		return
	}
	s := newSharedMachine(t, "adm", "ana")
	l := s.lab
	adm := s.people["adm"]
	ana := s.people["ana"]
	project := filepath.Join(ana.home, "project")
	for _, dir := range []string{adm.home + "/pets", project} {
		l.must(os.Mkdir(dir, 0o755))
	}
	l.must(os.Mkdir(adm.home+"/.local", 0o700))
	l.must(os.WriteFile(adm.home+"/notes", []byte("secret\n"), 0o644))
	l.must(os.WriteFile(adm.home+"/pets/1.png", []byte("cat\n"), 0o644))
	l.must(os.WriteFile(project+"/train.sh", []byte(`set -e; id -un; cat "$CVLAB_RUN_DIR/code/train.sh" >/dev/null; cat data/pets/1.png
		cat "$1/notes" 2>/dev/null || echo hidden; touch "$HOME/cache"; cvlab=$2
		echo 1 >last.ckpt; "$cvlab" ckpt done last.ckpt; echo ready; until [ -e "$CVLAB_RUN_DIR/go" ]; do sleep 0.1; done`), 0o644))
	s.Dir = adm.home + "/.local/cvlab"
	s.up(nil)
	adm.must("dataset", "add", "pets", adm.home+"/pets")
	adm.must("dataset", "share", "pets", "--lab")

	// cy has no account, so her home is in the data directory.
	cy := &person{t: t, as: ana.as, env: []string{"HOME=" + ana.home, "CVLAB_SERVER_URL=http://" + s.HTTP, "CVLAB_TOKEN=" + l.tokenOf("cy")}}
	for i, user := range []struct {
		name string
		*person
	}{{"ana", ana}, {"cy", cy}} {
		id := uint64(i + 1)
		submit, cancel := user.command("run", "--dataset", "adm/pets", "--", "sh", "train.sh", adm.home, testProgram.path)
		submit.Dir = project
		out, err := submit.CombinedOutput()
		if cancel(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		l.eventually(time.Minute, user.name+"'s job to start", func() bool {
			out, _, _ := user.cvlab("logs", word(id))
			return strings.Contains(out, "ready") || l.get(s.machine, id).Status == fsm.Failed
		})
		expectText(t, "the output", user.must("logs", word(id)), user.name+"\ncat\nhidden\n")
		expectText(t, "a session", user.must("exec", word(id), "--", "sh", "-c", `ls "$CVLAB_RUN_DIR/code"`), "train.sh")
		l.must(os.WriteFile(filepath.Join(s.Dir, "runs", word(id), "1", "go"), nil, 0o644))
		l.waitStatus(s.machine, id, fsm.Completed)
		expectText(t, "the checkpoints", user.must("files", word(id)), "last.ckpt")
	}

	out, _, _ := s.cvlab("doctor") // the test's disk may be slow
	expectText(t, "doctor", out, "✓ test run        m1: ran as nobody", "✓ accounts ", "✓ GPUs            5 simulated")
	for _, pattern := range []string{"runs/0", "people/65534*", "attempts/.once*"} {
		if left, err := filepath.Glob(filepath.Join(s.Dir, pattern)); err != nil || left != nil {
			t.Errorf("the test job left %v, %v", left, err)
		}
	}
	if next := l.submit(s.machine, api.AddRequest{Command: []string{"true"}, Hold: true}); next != 3 {
		t.Errorf("the next experiment is %d, so the test job entered the queue", next)
	}
	for _, dir := range []string{adm.home, adm.home + "/.local"} {
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("%s: %v, %v", dir, info, err)
		}
	}

	// The test job finds what breaks real ones.
	s.kill()
	needs.Disk(t, s.Dir+"/runs", "mode=711,nr_inodes=2")
	s.restart()
	out, _, code := s.cvlab("doctor")
	if expectText(t, "doctor", out, "✗ test run        m1: failed: ", "no space left on device"); code != exitFailed {
		t.Errorf("doctor exited with %d", code)
	}
}

func TestAClosedDirectoryWithoutMountNamespaces(t *testing.T) {
	needs.Slow(t)
	needs.Root(t)
	t.Parallel()
	l := &lab{t: t, dir: t.TempDir()}
	t.Cleanup(l.end)
	l.must(os.Chmod(filepath.Dir(l.dir), 0o700))
	m := l.machine("m1", "--sim-gpus", "1", "--accounts", "person")
	m.wrapper = []string{needs.Program(t, "setpriv", "util-linux"), "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"}
	m.restart()
	id := l.submit(m, api.AddRequest{Command: []string{"true"}})
	const problem, fix = "cannot accept runs: users cannot enter ", "--move-to /var/lib/cvlab"
	l.eventually(time.Minute, "the banner", func() bool {
		log, err := os.ReadFile(m.Dir + ".log")
		return err == nil && strings.Contains(string(log), "warning  this machine "+problem)
	})
	for _, command := range [][]string{{"why", word(id), "--details"}, {"machine", "list"}, {"doctor"}} {
		l.eventually(time.Minute, "the fix from "+command[0], func() bool {
			out, errs, _ := m.cvlab(command...)
			return strings.Contains(out+errs, problem) && strings.Contains(out+errs, fix)
		})
	}
	if d := l.get(m, id); len(d.Attempts) > 0 {
		t.Errorf("the machine took the job: %+v", d.Attempts)
	}
	m.must("cluster", "accounts", "node") // root can enter
	l.waitStatus(m, id, fsm.Completed)
}
