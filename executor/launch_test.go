//go:build full

package executor

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/supervisor"
)

func TestSupervisorServesOneAttempt(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", "true"))
	b.wait("1-1")
	first := b.life("1-1").Supervisor
	if err := unix.Kill(first.PID, 0); err == nil {
		t.Errorf("supervisor %d outlives its attempt", first.PID)
	}

	b.start(b.job("2-1", "sleep", "1000"))
	second := b.life("2-1").Supervisor
	if second == first {
		t.Errorf("both attempts have supervisor %+v", first)
	}
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", second.PID))
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Split(string(line), "\x00")[1:]
	want := []string{"supervise", b.dir("2-1"), ""}
	if !slices.Equal(got, want) {
		t.Errorf("arguments are %q, want %q", got, want)
	}
	if err := b.Stop(t.Context(), "2-1", "enough"); err != nil {
		t.Fatal(err)
	}
	b.wait("2-1")
	if err := unix.Kill(second.PID, 0); err == nil {
		t.Errorf("supervisor %d outlives its stopped attempt", second.PID)
	}
}

func TestPreparedAttemptSurvivesItsNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "attempts")
	daemon := exec.Command(os.Args[0], "play", "preparer", dir, "1-1")
	out, err := daemon.StdoutPipe()
	if err == nil {
		err = daemon.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	_ = daemon.Process.Kill()
	_ = daemon.Wait()
	if line != "prepared <nil>\n" {
		t.Fatal(line, err)
	}
	rec, err := supervisor.ReadRecord(filepath.Join(dir, "1-1"))
	if err != nil {
		t.Fatal(err)
	}
	if pids := withEnv("CVLAB_SUPERVISOR_NONCE=" + rec.Nonce); len(pids) > 0 {
		t.Errorf("supervisors %v were started before the launch", pids)
	}
	b := openBench(t, testOptions(t, dir))
	if f := b.recover()["1-1"]; f.State != Prepared {
		t.Errorf("the attempt is %s, want prepared", f.State)
	}
}
