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

// standingBy gives the supervisors of this bench that have no attempt yet.
func (b *bench) standingBy() []*supervisor.Warm {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]*supervisor.Warm(nil), b.warm...)
}

// withNonce lists the supervisors that were started with a nonce.
func withNonce(nonce string) []int { return withEnv("CVLAB_SUPERVISOR_NONCE=" + nonce) }

func TestASupervisorStandsBy(t *testing.T) {
	b := newBench(t)
	until(t, "supervisors stand by", func() bool { return len(b.standingBy()) == warmKept })
	next := withNonce(b.standingBy()[warmKept-1].Nonce())
	b.start(b.job("1-1", "sleep", "1000"))
	if pid := b.life("1-1").Supervisor.PID; len(next) != 1 || pid != next[0] {
		t.Errorf("process %d stands over it, want the one of %v that stood by", pid, next)
	}
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", next[0]))
	if err != nil {
		t.Fatal(err)
	}
	if words := strings.Split(string(line), "\x00"); len(words) < 3 || words[1] != "supervise" || words[2] != b.dir("1-1") {
		t.Errorf("its command line does not say over what it stands: %q", line)
	}
	until(t, "there is another one", func() bool { return len(b.standingBy()) == warmKept })
}

// Whoever kills it, as the kernel does when memory is full, costs nobody an attempt.
func TestAKilledWarmSupervisorIsReplaced(t *testing.T) {
	b := newBench(t)
	j := b.job("1-1", "true")
	if err := b.Prepare(t.Context(), j); err != nil {
		t.Fatal(err)
	}
	nonce := b.attempts["1-1"].rec.Nonce
	killed := withNonce(nonce)
	for _, pid := range killed {
		kill(t, pid, unix.SIGKILL)
	}
	for _, pid := range killed { // with its last thread its line to us is closed
		if err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Launch(t.Context(), "1-1"); err != nil {
		t.Fatal(err)
	}
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonExited || e.Code != 0 {
		t.Errorf("it ended with %+v", e)
	}
}

func TestWarmSupervisorsEndWithTheirNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "attempts")
	daemon := exec.Command(os.Args[0], "play", "preparer", dir, "1-1")
	out, err := daemon.StdoutPipe()
	if err == nil {
		err = daemon.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "prepared <nil>\n" {
		t.Fatal(line, err)
	}
	rec, err := supervisor.ReadRecord(filepath.Join(dir, "1-1"))
	if err != nil {
		t.Fatal(err)
	}
	until(t, "its supervisor is up", func() bool { return len(withNonce(rec.Nonce)) == 1 })
	kill(t, daemon.Process.Pid, unix.SIGKILL)
	_ = daemon.Wait()
	until(t, "the supervisor has ended, too", func() bool { return len(withNonce(rec.Nonce)) == 0 })
	b := openBench(t, testOptions(t, dir))
	if f := b.recover()["1-1"]; f.State != Prepared {
		t.Errorf("the attempt is %s, want prepared", f.State)
	}
}

func TestShortJobsShareASupervisorAndNothingElse(t *testing.T) {
	b := newBench(t)
	const look = `ulimit -c; grep -E '^Sig(Ign|Blk)' /proc/self/status; umask; ls /proc/self/fd`
	b.start(b.job("1-1", "sh", "-c", look+`; i=0; while [ $i -lt 100000 ]; do i=$((i+1)); done`))
	busy, first := b.wait("1-1"), b.life("1-1")
	if alive, err := supervisor.Alive(b.dir("1-1")); alive || err != nil {
		t.Errorf("an ended attempt is still locked: %v", err)
	}
	b.mu.Lock()
	b.warm = append(slices.DeleteFunc(b.warm, func(s *supervisor.Warm) bool { return s == b.attempts["1-1"].child }), b.attempts["1-1"].child) // the next to be taken
	b.mu.Unlock()
	b.start(b.job("1-2", "sh", "-c", look+`; exec sleep 1000`))
	second := b.life("1-2")
	if second.Supervisor != first.Supervisor || second.Nonce == first.Nonce {
		t.Fatalf("the second job has %+v, the first had %+v", second, first)
	}
	b.untilLog("1-2", b.log("1-1"))
	if err := supervisor.SignalSupervisor(first, unix.SIGKILL); err == nil {
		t.Error("a signal for the first attempt has hit the second")
	}
	// The next daemon finds it by its new nonce, and it ends with that attempt.
	next, found := b.again()
	if found["1-1"].State != Ended || found["1-2"].State != Running {
		t.Fatalf("found %+v", found)
	}
	if err := next.Stop(t.Context(), "1-2", "enough"); err != nil {
		t.Fatal(err)
	}
	if e := next.wait("1-2"); e.Reason != supervisor.ReasonStopped || e.UserTime >= busy.UserTime {
		t.Errorf("it ended with %+v; the job before it used %v", e, busy.UserTime)
	}
}

func TestTheSupervisorOfAStoppedJobEnds(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", "sleep", "1000"))
	pid := b.life("1-1").Supervisor.PID
	if err := b.Stop(t.Context(), "1-1", "enough"); err != nil {
		t.Fatal(err)
	}
	b.wait("1-1")
	until(t, "its supervisor has ended", func() bool { return unix.Kill(pid, 0) != nil })
}
