//go:build full

package supervisor

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

func sleeper(t *testing.T, env ...string) *exec.Cmd {
	t.Helper()
	c := exec.Command("sleep", "1000")
	c.Env = env
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		c.Process.Kill()
		c.Wait()
	})
	return c
}

func mustStat(t *testing.T, pid int) proc.Stat {
	t.Helper()
	s, err := proc.Of(pid).Stat()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSignalOnlyThatProcess(t *testing.T) {
	c := sleeper(t)
	p := mustStat(t, c.Process.Pid).ID
	if err := signalProc(Proc{PID: p.PID, Start: p.Start + 1}, unix.SIGKILL); !errors.Is(err, unix.ESRCH) {
		t.Errorf("somebody who had the number before: %v", err)
	}
	if err := c.Process.Signal(syscall.Signal(0)); err != nil {
		t.Fatalf("it was hit: %v", err)
	}
	if err := signalProc(p, unix.SIGKILL); err != nil {
		t.Error(err)
	}
}

func TestReadStatOfAStrangeName(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a) R 1 (b")
	sleep, err := exec.LookPath("sleep")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(sleep, path); err != nil {
		t.Fatal(err)
	}
	c := exec.Command(path, "1000")
	c.Args[0] = "sleep"
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer c.Wait()
	defer c.Process.Kill()
	if s := mustStat(t, c.Process.Pid); s.Parent != os.Getpid() || s.Start == 0 {
		t.Errorf("got %+v", s)
	}
}

func TestDescendantsNearestFirst(t *testing.T) {
	c := exec.Command("sh", "-c", "sh -c 'sleep 1000; true' & wait")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	var list []proc.Stat
	t.Cleanup(func() {
		for _, s := range list {
			_ = signalProc(s.ID, unix.SIGKILL)
		}
		c.Process.Kill()
		c.Wait()
	})
	until(t, func() bool { list = proc.Descendants(c.Process.Pid); return len(list) == 2 })
	if list[0].Parent != c.Process.Pid || list[1].Parent != list[0].PID {
		t.Errorf("got %+v below %d", list, c.Process.Pid)
	}
	if own := proc.Descendants(os.Getpid()); !slices.ContainsFunc(own, func(s proc.Stat) bool { return s.PID == list[1].PID }) {
		t.Errorf("%+v lacks the grandchild", own)
	}
}

func TestAttach(t *testing.T) {
	life := sampleLife()
	c := sleeper(t, nonceVar+"="+life.Nonce)
	until(t, func() bool { return hasEnv(c.Process.Pid, nonceVar+"="+life.Nonce) }) // after its exec
	life.Supervisor = mustStat(t, c.Process.Pid).ID
	if !HasHandles() {
		other := life
		other.Nonce = life.Nonce[1:]
		if err := SignalSupervisor(other, unix.SIGKILL); !errors.Is(err, unix.ESRCH) {
			t.Errorf("signalled by the number alone: %v", err)
		}
		if err := SignalSupervisor(life, unix.SIGKILL); err != nil {
			t.Error(err)
		}
		return
	}
	f, err := Attach(life)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	other := life
	other.Nonce = life.Nonce[1:]
	if _, err := Attach(other); err == nil {
		t.Error("attached by the number alone")
	}
	other = life
	other.Supervisor.Start--
	if _, err := Attach(other); err == nil {
		t.Error("attached without the start time")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if err := WaitProcess(ctx, f); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it lives: %v", err)
	}
	if err := SignalProcess(f, unix.SIGKILL); err != nil {
		t.Fatal(err)
	}
	if err := WaitProcess(t.Context(), f); err != nil {
		t.Errorf("it is dead: %v", err)
	}
}

func TestSweepFindsByMark(t *testing.T) {
	const nonce = "the nonce of a lost attempt"
	theirs := sleeper(t, markVar+"="+Mark(nonce))
	stranger := sleeper(t, markVar+"="+Mark("another"))
	until(t, func() bool { return hasEnv(theirs.Process.Pid, markVar+"="+Mark(nonce)) })
	if err := Sweep(t.Context(), t.TempDir(), Record{Token: "1-1", Nonce: nonce}); err != nil {
		t.Fatal(err)
	}
	if s, err := proc.Of(theirs.Process.Pid).Stat(); err == nil && s.State != 'Z' {
		t.Errorf("it lives: %+v", s)
	}
	if err := stranger.Process.Signal(syscall.Signal(0)); err != nil {
		t.Errorf("the stranger: %v", err)
	}
}

func TestLocateProgram(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"bin/tool": 0o755, "denied/tool": 0o644, "here": 0o755, "bin/python3": 0o755} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, mode)); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		program, path, want string
		code                int
	}{
		"in the PATH":               {"tool", dir + "/none:" + dir + "/bin", dir + "/bin/tool", 0},
		"behind a denied one":       {"tool", dir + "/denied:" + dir + "/bin", dir + "/bin/tool", 0},
		"only denied":               {"tool", dir + "/denied", "", codeNotExecutable},
		"in a relative PATH":        {"tool", "bin", dir + "/bin/tool", 0},
		"nowhere":                   {"tool", dir, "", codeNotFound},
		"relative to the directory": {"./here", "", "./here", 0},
		"absolute":                  {dir + "/here", "", dir + "/here", 0},
	} {
		rec := Record{Dir: dir, Argv: []string{c.program}, Env: []string{"PATH=" + c.path}}
		got, err := locate(rec)
		var se *startError
		if c.code != 0 {
			if !errors.As(err, &se) || se.code != c.code {
				t.Errorf("%s: got %v", name, err)
			}
			continue
		}
		if got != c.want || err != nil {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
	for path, suggests := range map[string]bool{dir + "/bin": true, dir + "/denied": false} {
		_, err := locate(Record{Dir: dir, Argv: []string{"python"}, Env: []string{"PATH=" + path}})
		if err == nil || strings.Contains(err.Error(), "python3") != suggests || strings.Contains(err.Error(), path) == suggests {
			t.Errorf("python in %s: %v", path, err)
		}
	}
}

func until(t *testing.T, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(waitLimit); !ok(); <-tick.C {
		if time.Now().After(end) {
			t.Fatal("waited in vain")
		}
	}
}

// An exiting process loses its mark before it has released its memory. Releasing dd's large buffer
// takes longer than the pause between two scans.
func TestSweepWaitsForExitingProcesses(t *testing.T) {
	const nonce = "the nonce of a large attempt"
	c := exec.CommandContext(t.Context(), "dd", "if=/dev/zero", "bs=256M")
	c.Env = []string{markVar + "=" + Mark(nonce)}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Wait() })
	if _, err := out.Read(make([]byte, 1)); err != nil { // dd writes once its buffer is full
		t.Fatal(err)
	}
	if err := Sweep(t.Context(), t.TempDir(), Record{Token: "1-1", Nonce: nonce}); err != nil {
		t.Fatal(err)
	}
	if s, err := proc.Of(c.Process.Pid).Stat(); err != nil || s.State != 'Z' {
		t.Errorf("after Sweep, the process is %+v (%v), want a zombie", s, err)
	}
}
