//go:build full

package executor

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// The cases are the ways in which users' scripts exit before their work is done.
func TestARunEndsWhenItsWorkEnds(t *testing.T) {
	needs.Slow(t)
	const work = `sleep 1.5; echo trained > "$0"`
	for _, c := range []struct {
		name   string
		script string
		code   int
		done   bool
	}{
		{"&> in a plain sh", `sh -c 'sleep 1.5; echo trained > "$0"' "$0" &> /dev/null`, 0, true},
		{"nohup", `nohup sh -c 'sleep 1.5; echo trained > "$0"' "$0" & exit 0`, 0, true},
		{"a launcher that exits early", `setsid sh -c 'sleep 1.5; echo trained > "$0"' "$0" > /dev/null 2>&1 < /dev/null & sleep 0.1`, 0, true},
		{"it fails in the background", `(` + work + `; exit 3) & exit 0`, 3, true},
		{"it is killed in the background", `(` + work + `; exec sh -c 'kill -9 $$') & exit 0`, 137, true},
		{"the end of a pipeline", `echo x | (sleep 0.5; cat > "$0") & exit 0`, 0, true},
		{"a side process that failed earlier", `python3 -c 'sum(range(10**7)); exit(3)' & exec python3 -c '
import os, subprocess, sys
os.waitid(os.P_PID, int(sys.argv[2]), os.WEXITED | os.WNOWAIT)
subprocess.run(["sh", "-c", sys.argv[3], sys.argv[1]])' "$0" $! '` + work + `'`, 0, true},
		{"a filter that finds nothing", `python3 -c 'sum(range(10**7))'; echo x > "$0"; (sleep 0.1; exit 1) & exit 0`, 0, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			file := filepath.Join(t.TempDir(), "result")
			b.start(b.job("1-1", "/bin/sh", "-c", c.script, file))
			e := b.wait("1-1")
			if e.Reason != supervisor.ReasonExited || e.Code != c.code {
				t.Errorf("got %+v\n%s", e, b.log("1-1"))
			}
			if _, err := os.Stat(file); (err == nil) != c.done {
				t.Errorf("its result: %v", err)
			}
		})
	}
}

func TestIdleHelpersAreStoppedAndNamed(t *testing.T) {
	t.Setenv("CVLAB_TEST_IDLE", "2s")
	b := newBench(t)
	b.start(b.job("1-1", "sh", "-c", `sleep 1000 & (trap '' TERM; while :; do sleep 1000; done) & echo trained`))
	e := b.wait("1-1")
	if e.Reason != supervisor.ReasonExited || e.Code != 0 || !strings.Contains(e.Message, "sleep (") {
		t.Errorf("got %+v", e)
	}
	if log := b.log("1-1"); !strings.HasPrefix(log, "trained\n") || !strings.Contains(log, "sleep (") {
		t.Errorf("the log says %q", log)
	}
	if l := b.living(); len(l) != 0 {
		t.Errorf("processes %v survived", l)
	}
}

// If a stop interrupts background work, the exit record shows that the work is incomplete.
func TestStopOfWorkInTheBackground(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", "sh", "-c", `(i=0; while :; do i=$((i+1)); [ $i != 50000 ] || echo works; done) &`))
	until(t, "the end of the main process", func() bool {
		a, err := supervisor.Ask(t.Context(), b.dir("1-1"), b.attempts["1-1"].rec.Nonce, supervisor.Request{Op: supervisor.OpStatus})
		return err == nil && a.Phase == "draining"
	})
	b.untilLog("1-1", "works")
	if err := b.Stop(t.Context(), "1-1", "enough"); err != nil {
		t.Fatal(err)
	}
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonStopped || e.Message != "enough" {
		t.Errorf("got %+v", e)
	}
}

func TestARequestNeverKills(t *testing.T) {
	needs.Slow(t)
	for _, c := range []struct {
		name    string
		argv    []string
		reached int
	}{
		{"behind a launcher that forwards it", []string{os.Args[0], "play", "forward", "sh", "-c", "echo ready; while :; do sleep 0.05; done"}, 0},
		{"behind a shell script that forwards it", []string{"bash", "-c", `python3 -c 'print("ready", flush=True); import time; time.sleep(1000)' & p=$!; trap 'kill -USR1 $p' USR1; while :; do wait $p; done`}, 0},
		{"behind a shell script that has used more CPU time", []string{"bash", "-c", `
for ((i = 0; i < 200000; i++)); do :; done
trap 'kill -USR1 $!' USR1
python3 -c 'print("ready", flush=True); import time; time.sleep(1000)' & wait`}, 0},
		{"behind a launcher in Python", []string{"python3", "-c", `
import signal, subprocess, sys
p = subprocess.Popen(["sh", "-c", "echo ready; while :; do sleep 0.05; done"])
signal.signal(signal.SIGUSR1, lambda s, f: p.send_signal(s))
sys.exit(p.wait())`}, 0},
		{"in a shell that cleans up at its end", []string{"bash", "-c", `trap 'echo cleaned' EXIT; sh -c 'echo ready; exec sleep 1000'; echo next`}, 0},
		{"behind a launcher, with a handler", []string{os.Args[0], "play", "forward", os.Args[0], "play", "listener"}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.start(b.job("1-1", c.argv...))
			b.untilLog("1-1", "ready")
			n, err := b.Signal(t.Context(), "1-1", "SIGUSR1")
			if err != nil || n != c.reached {
				t.Errorf("reached %d, want %d: %v", n, c.reached, err)
			}
			if c.reached > 0 {
				b.untilLog("1-1", "got user defined signal 1")
			}
			until(t, "what it would die of", func() bool { return !slices.ContainsFunc(b.living(), stirred) })
			if !b.alive("1-1") {
				t.Errorf("it died of the question:\n%s", b.log("1-1"))
			}
		})
	}
}

// stirred reports whether a process has a pending signal, or has not gone back to sleep after one.
func stirred(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return false // a short-lived process that has exited
	}
	asleep := false
	for line := range strings.Lines(string(status)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":\t")
		if (name == "SigPnd" || name == "ShdPnd") && strings.Trim(value, "0") != "" {
			return true
		}
		asleep = asleep || (name == "State" && strings.HasPrefix(value, "S"))
	}
	return !asleep
}

func (b *bench) alive(token string) bool {
	_, ended, err := b.Exit(token)
	return !ended && err == nil && unix.Kill(b.life(token).Job.PID, 0) == nil
}

// A program that dies of the checkpoint signal anyway has not failed. It exits with the reason for
// which it was signaled.
func TestADeathByOurRequestIsNoFailure(t *testing.T) {
	b := newBench(t)
	b.start(b.job("1-1", "sh", "-c", `trap 'trap - USR1; kill -USR1 $$' USR1; echo ready; while :; do sleep 0.02; done`))
	b.untilLog("1-1", "ready")
	if n, err := b.Signal(t.Context(), "1-1", "SIGUSR1"); err != nil || n != 1 {
		t.Fatalf("reached %d: %v", n, err)
	}
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonStopped || e.Signal != int(unix.SIGUSR1) || !strings.Contains(e.Message, "died_of_request") {
		t.Errorf("got %+v", e)
	}
}

// Data loaders, the rest of the pipeline and the shell outlive the process that saves.
func TestSIGTERMGoesFirstToWhoSaves(t *testing.T) {
	for _, c := range []struct{ name, script string }{
		{"with a helper", `exec "$1" play save "$0"`},
		{"in a pipeline", `"$1" play save "$0" | tee /dev/null; echo went on`},
		{"behind a launcher", `"$1" play forward "$1" play save "$0"; echo went on`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			file := filepath.Join(t.TempDir(), "checkpoint")
			j := b.job("1-1", "sh", "-c", c.script, file, os.Args[0])
			j.Grace = time.Hour // the run must exit before the grace period ends
			b.start(j)
			b.untilLog("1-1", "ready")
			if err := b.Stop(t.Context(), "1-1", "enough"); err != nil {
				t.Fatal(err)
			}
			e := b.wait("1-1")
			log := b.log("1-1")
			if _, err := os.Stat(file); err != nil || !strings.Contains(log, "saved") || strings.Contains(log, "went on") {
				t.Errorf("%v: %q", err, log)
			}
			if e.Reason != supervisor.ReasonStopped {
				t.Errorf("got %+v", e)
			}
		})
	}
}

func TestStopLetsFiltersFlush(t *testing.T) {
	// The source waits for the file that sed creates when it starts.
	const source = `{ echo epoch; until [ -e "$0" ]; do :; done; echo ready >&2; exec sleep 1000; }`
	for _, c := range []struct{ name, script, want string }{
		{"plain", source + ` | sed "w $0" && echo went on`, "epoch"},
		{"with a trap", `trap : TERM; ` + source + ` | sed "w $0" && echo went on`, "ready"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			j := b.job("1-1", "sh", "-c", c.script, filepath.Join(t.TempDir(), "copy"))
			j.Grace = time.Hour
			b.start(j)
			b.untilLog("1-1", "ready")
			if err := b.Stop(t.Context(), "1-1", "enough"); err != nil {
				t.Fatal(err)
			}
			b.wait("1-1")
			log := b.log("1-1")
			if !strings.Contains(log, c.want) || strings.Contains(log, "went on") {
				t.Errorf("the output is %q", log)
			}
		})
	}
}

// A shutdown sends SIGTERM to all processes, in any order. The work resumes later, whichever
// process was signaled first.
func TestShutdownIsNoFailure(t *testing.T) {
	for _, c := range []struct {
		name, script string
		jobFirst     bool
		apart        bool // each exits before the next is signaled
	}{
		{"the job first", `echo ready; exec sleep 1000`, true, false},
		{"the job long before", `echo ready; exec sleep 1000`, true, true},
		{"the supervisor first", `echo ready; exec sleep 1000`, false, false},
		// These two keep saving until the supervisor is signaled too. The other order depends on
		// timing, so TestShutdownAfterAnExit covers it with a fake clock.
		{"a script that saves and leaves with 0", `trap 'until grep -q stopping "$0"; do sleep 0.01; done; exit 0' TERM; echo ready; while :; do sleep 0.01; done`, true, false},
		{"one that leaves with another code", `trap 'until grep -q stopping "$0"; do sleep 0.01; done; exit 1' TERM; echo ready; while :; do sleep 0.01; done`, true, false},
		{"work in the background", `python3 -c 'print("ready", flush=True); import time; time.sleep(1000)' & exit 0`, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			b.start(b.job("1-1", "sh", "-c", c.script, filepath.Join(b.dir("1-1"), supervisor.OwnLogFile)))
			b.untilLog("1-1", "ready")
			life := b.life("1-1")
			pids := []int{life.Supervisor.PID, life.Job.PID}
			if c.jobFirst {
				pids = append(b.living(), life.Supervisor.PID)
			}
			for _, pid := range pids {
				_ = unix.Kill(pid, unix.SIGTERM)
				if c.apart && pid != life.Supervisor.PID {
					until(t, "its end", func() bool { return unix.Kill(pid, 0) != nil })
				}
			}
			if e := b.wait("1-1"); e.Reason != supervisor.ReasonStopped {
				t.Errorf("got %+v", e)
			}
		})
	}
}

func TestTrial(t *testing.T) {
	began := time.Now()
	means, err := supervisor.Try(t.Context(), []string{os.Args[0], "supervise"})
	t.Log(means, time.Since(began))
	if err != nil || means == "" {
		t.Errorf("%q, %v", means, err)
	}
	if _, err := supervisor.Try(t.Context(), []string{"/no/such/program"}); err == nil {
		t.Error("a program that is not there passes")
	}
	if means, err := supervisor.Try(t.Context(), []string{"/bin/false"}); err == nil {
		t.Errorf("a program that fails passes: %s", means)
	}
}

// A killed job leaves files in shared memory, where the next job's data loaders need the space.
func TestSharedMemoryOfAnEndedRunIsFree(t *testing.T) {
	b := newBench(t)
	name := func(what string) string {
		path := fmt.Sprintf("/dev/shm/cvlab-test-%d-%s", os.Getpid(), what)
		t.Cleanup(func() { os.Remove(path) })
		return path
	}
	left := name("left")
	others := name("others")
	used := name("used")
	b.start(b.job("1-1", "sh", "-c", `exec 3> "$1"; (dd if=/dev/zero bs=1M count=20; sleep 0.5) > "$0"; echo ready; until [ -e "$2" ]; do sleep 0.05; done; kill -9 $$`, left, used, others))
	b.untilLog("1-1", "ready")
	reader, err := os.Open(used)
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	if err := os.WriteFile(others, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	b.wait("1-1")
	for path, stays := range map[string]bool{left: false, others: true, used: true} {
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s: %v", path, err)
		}
	}
}
