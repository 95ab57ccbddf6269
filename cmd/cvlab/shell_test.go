//go:build full

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// servingJob is the argument that makes this test binary an experiment's web server.
const servingJob = "serve-pages"

// servePages prints its port and serves a page of the given size in bytes.
func servePages(size string) error {
	n, err := strconv.Atoi(size)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("serves at %d.\n", l.Addr().(*net.TCPAddr).Port)
	return http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(bytes.Repeat([]byte("p"), n)) }))
}

// window is a user's terminal running a cvlab command.
type window struct {
	t      testing.TB
	master *os.File
	cmd    *exec.Cmd
	ended  chan error

	mu    sync.Mutex
	shown bytes.Buffer
}

// window runs a client command in a terminal, through this machine.
func (m *machine) window(args ...string) *window {
	t := m.lab.t
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK, 0)
	m.lab.must(err)
	control, err := master.SyscallConn()
	m.lab.must(err)
	number := 0
	m.lab.must(control.Control(func(fd uintptr) {
		if err = unix.IoctlSetPointerInt(int(fd), unix.TIOCSPTLCK, 0); err == nil {
			number, err = unix.IoctlGetInt(int(fd), unix.TIOCGPTN)
		}
	}))
	m.lab.must(err)
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	m.lab.must(err)
	defer slave.Close()
	w := &window{t: t, master: master, cmd: exec.Command(m.lab.program(), args...), ended: make(chan error, 1)}
	w.resize(24, 80)
	w.cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+m.Dir, "TERM=xterm-256color")
	w.cmd.Stdin = slave
	w.cmd.Stdout = slave
	w.cmd.Stderr = slave
	w.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	m.lab.must(w.cmd.Start())
	var reading sync.WaitGroup
	reading.Go(func() {
		buffer := make([]byte, 32<<10)
		for {
			n, err := master.Read(buffer)
			w.mu.Lock()
			w.shown.Write(buffer[:n])
			w.mu.Unlock()
			if err != nil {
				return
			}
		}
	})
	reading.Go(func() { w.ended <- w.cmd.Wait() })
	t.Cleanup(func() {
		_ = w.cmd.Process.Kill() // normally it has exited already
		master.Close()
		reading.Wait()
	})
	return w
}

func (w *window) resize(rows, columns uint16) {
	w.t.Helper()
	control, err := w.master.SyscallConn()
	if err == nil {
		err = control.Control(func(fd uintptr) {
			err = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Row: rows, Col: columns})
		})
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *window) text() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.shown.String()
}

// until waits for output that matches pattern, and returns the submatches.
func (w *window) until(pattern string) []string {
	w.t.Helper()
	p := regexp.MustCompile(pattern)
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if found := p.FindStringSubmatch(w.text()); found != nil {
			return found
		}
	}
	w.t.Fatalf("%q was not shown; there is\n%s", pattern, w.text())
	return nil
}

func (w *window) typeIn(text string) {
	w.t.Helper()
	if _, err := io.WriteString(w.master, text); err != nil {
		w.t.Fatal(err)
	}
}

// typeUntil types a line repeatedly until it takes effect, since input may be lost when a
// connection breaks.
func (w *window) typeUntil(line, shown string) {
	w.t.Helper()
	for end := time.Now().Add(60 * time.Second); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		if strings.Contains(w.text(), shown) {
			return
		}
		w.typeIn(line + "\r")
	}
	w.t.Fatalf("%q was not shown; there is\n%s", shown, w.text())
}

// code waits for the command to exit and returns its exit code.
func (w *window) code() int {
	w.t.Helper()
	select {
	case err := <-w.ended:
		if exit, is := errors.AsType[*exec.ExitError](err); is {
			return exit.ExitCode()
		} else if err != nil {
			w.t.Fatal(err)
		}
		return 0
	case <-time.After(60 * time.Second):
		w.t.Fatalf("it does not end:\n%s", w.text())
		return -1
	}
}

// A user works in a shell on another machine. The session survives the death of the node that it
// goes through and a restart of the node that hosts the shell. The user then detaches, reattaches
// through a third machine, connects to their own server, and exits.
func TestShell(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 3, "--sim-gpus", "1", "--cpu-slots", "4")
	entry := l.machines[0]
	works := l.machines[1]
	other := l.machines[2]
	w := entry.window("shell", "--device", works.Name, "--env", "PS1=ready> ", "--", "sh", "-i")
	w.until("ready> ")
	w.typeIn("echo $CVLAB_NODE $((40+2)) $TERM; stty size\r")
	w.until(works.Name + " 42 xterm-256color\r\n24 80")
	w.resize(33, 101)
	w.typeUntil("stty size", "33 101\r\n")

	w.typeIn("echo before $((1+1))\r")
	w.until("before 2")
	entry.kill()
	w.typeUntil("echo first $((1+1))", "first 2")
	works.kill()
	works.restart()
	w.typeUntil("echo second $((1+1))", "second 2")
	if n := strings.Count(w.text(), "before 2"); n != 1 {
		t.Errorf("what was shown before is there %d times:\n%s", n, w.text())
	}
	w.typeIn("\r~.")
	w.until("cvlab shell 1")
	if code := w.code(); code != 0 {
		t.Errorf("left with code %d:\n%s", code, w.text())
	}

	w = other.window("shell", "1")
	w.until("second 2") // the screen contents are restored
	self, err := os.Executable()
	l.must(err)
	const size = 8 << 20
	w.typeIn(fmt.Sprintf("%s %s %d &\r", self, servingJob, size))
	port := w.until(`serves at (\d+)\.`)[1]
	f := other.window("forward", "1", "0:"+port)
	at := f.until(`http://[0-9.:]+`)[0]
	for range 3 {
		resp, err := http.Get(at)
		l.must(err)
		page, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || len(page) != size {
			t.Errorf("the page has %d bytes, %v", len(page), err)
		}
	}
	_, own, err := net.SplitHostPort(works.HTTP)
	l.must(err)
	no := other.window("forward", "1", "0:"+own) // the node's own port
	no.until("no process in this run is listening on port " + own + ` yet\s+start the server`)
	no.typeIn("\x03")
	no.code()

	w.typeIn("kill %1; exit 7\r")
	if code := w.code(); code != 7 {
		t.Errorf("exit code %d, want 7:\n%s", code, w.text())
	}
	if code := f.code(); code != 0 {
		t.Errorf("forward ended with %d:\n%s", code, f.text())
	}
	if d := l.waitStatus(other, 1, fsm.Completed); len(d.Attempts) != 1 || d.ExitCode == nil || *d.ExitCode != 7 {
		t.Errorf("it had %d attempts and ended with %v", len(d.Attempts), d.ExitCode)
	}
	if text := other.must("logs", "1"); !strings.Contains(text, "first 2") || !strings.Contains(text, "second 2") {
		t.Errorf("the output is %q", text)
	}
}

// Ctrl-C while the shell is queued also cancels the run. A batch job has no terminal.
func TestShellWaitsForItsTurn(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	m := l.machines[0]
	first := l.submit(m, api.AddRequest{Command: l.job("1000", 0), Device: "cpu"})
	l.waitStatus(m, first, fsm.Running)
	if _, errs, code := m.cvlab("shell", "1"); code == 0 || !strings.Contains(errs, "has no terminal") {
		t.Errorf("a batch job opened a terminal: code %d, %s", code, errs)
	}
	w := m.window("shell", "--device", "cpu")
	w.until("Run 2 is queued: .+\r\n")
	w.typeIn("\x03")
	if code := w.code(); code != 130 {
		t.Errorf("Ctrl-C ended it with %d:\n%s", code, w.text())
	}
	l.waitStatus(m, 2, fsm.Cancelled)
	m.must("cancel", "1")
	w = m.window("shell", "--device", "cpu", "--", "sh", "-c", "echo answer $((6*7)); exit 3")
	w.until("answer 42") // even if it exits before its terminal is open
	if code := w.code(); code != 3 {
		t.Errorf("exit code %d, want 3:\n%s", code, w.text())
	}
}
