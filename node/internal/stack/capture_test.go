//go:build full

package stack

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

// program is a Python process with the startup hook of a run.
type program struct {
	cmd *exec.Cmd
	in  io.Closer
	out *bufio.Reader
}

// start runs a script until it calls wait(), which blocks until finish is called. extraPath is
// the user's own PYTHONPATH.
func start(t *testing.T, script, extraPath string, flags ...string) program {
	t.Helper()
	hooks, err := filepath.Abs("../../worker/internal/prepare/python")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	const prelude = "import os, signal, sys\ndef wait(): os.write(1, b'ready\\n'); os.read(0, 1)\n"
	if err := os.WriteFile(filepath.Join(dir, "학습.py"), []byte(prelude+script), 0o600); err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), needs.Python(t, "sys"), append(flags, "-B", "학습.py", "--key=secret")...)
	c.Dir = dir
	c.Stderr = t.Output()
	c.Env = append(os.Environ(), "PYTHONPATH="+hooks+":"+extraPath, "RANK=3", "PYTHONUTF8=1")
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	p := program{c, in, bufio.NewReader(out)}
	p.awaitReady(t)
	return p
}

func (p program) awaitReady(t *testing.T) {
	t.Helper()
	if line, err := p.out.ReadString('\n'); line != "ready\n" {
		t.Fatalf("the program printed %q: %v", line, err)
	}
}

func (p program) capture(t *testing.T, pySpy string) []api.StackGroup {
	t.Helper()
	root, ok := readProcess(p.cmd.Process.Pid)
	if !ok {
		t.Fatal("the program has exited")
	}
	children := ReadTable().Job(supervisor.Record{}, supervisor.Life{Supervisor: supervisor.Proc{PID: root.PID}})
	groups, _ := Capture(t.Context(), Target{Processes: append([]Process{root}, children...), PySpy: pySpy, Timeout: time.Minute})
	return Merge(groups)
}

// finish checks that the program exits normally without further output.
func (p program) finish(t *testing.T) {
	t.Helper()
	if err := p.in.Close(); err != nil {
		t.Error(err)
	}
	rest, readErr := io.ReadAll(p.out)
	if err := p.cmd.Wait(); err != nil || readErr != nil || len(rest) > 0 {
		t.Errorf("the program printed %q and ended with: %v, %v", rest, err, readErr)
	}
}

func TestFaulthandlerReadsForkedWorkers(t *testing.T) {
	const script = `
def load(): wait()
for _ in range(2):
    if os.fork() == 0:
        load()
        os._exit(0)
wait()
assert os.wait()[1] == os.wait()[1] == 0
assert signal.getsignal(signal.SIGURG) == signal.SIG_DFL and sys.own_hook
`
	for name, own := range map[string]string{
		"memfd":            "import sys; sys.own_hook = True",
		"without memfd":    "import os, sys; sys.own_hook = True; vars(os).pop('memfd_create', None)",
		"own other signal": "import signal, sys; sys.own_hook = True; signal.signal(signal.SIGUSR1, print)",
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "sitecustomize.py"), []byte(own), 0o600); err != nil {
				t.Fatal(err)
			}
			p := start(t, script, dir)
			p.awaitReady(t)
			p.awaitReady(t)
			for range 2 { // a second dump must not include the first
				groups := p.capture(t, "/bin/false") // a py-spy that fails
				if len(groups) != 2 || len(groups[1].Processes) != 2 || groups[0].Source != "faulthandler" || groups[1].Source != "faulthandler" {
					t.Fatalf("want a parent and two identical workers, got %+v", groups)
				}
				parent := groups[0].Processes[0]
				worker := groups[1].Processes[1]
				if *parent.Rank != 3 || parent.Worker != nil || !strings.HasSuffix(parent.Command, " 학습.py") || *worker.Rank != 3 || *worker.Worker != 1 {
					t.Errorf("processes: %s; %s", parent.Label(), worker.Label())
				}
				if frames := groups[1].Threads[0].Frames; len(frames) != 3 || frames[1].Function != "load" || frames[1].Line != 4 || filepath.Base(frames[1].File) != "학습.py" {
					t.Errorf("frames of the workers: %+v", frames)
				}
			}
			p.finish(t)
		})
	}
}

func TestProcessWithoutTheHandlerIsLeftAlone(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		flags  []string
	}{
		"isolated":    {"wait()", []string{"-I", "-Xutf8"}},
		"own handler": {"signal.signal(signal.SIGURG, lambda *_: print('signaled'))\nwait()", nil},
		"sigwait":     {"signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGURG])\nwait()\nassert not signal.sigpending()", nil},
		"reused descriptor": {
			"os.closerange(3, 64)\nfiles = [open(str(i), 'w') for i in range(8)]\nwait()\nassert not any(os.path.getsize(f.name) for f in files)", nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := start(t, c.script, t.TempDir(), c.flags...)
			if groups := p.capture(t, ""); len(groups) != 1 || groups[0].Codes.Of("problem", "").Code() != "stall.no_handler" {
				t.Errorf("got %+v", groups)
			}
			p.finish(t)
		})
	}
}

func TestCautiousCaptureLeavesFileAccessAlone(t *testing.T) {
	needs.Root(t) // to read the system call of a process wherever ptrace is restricted
	p := start(t, `
os.mkfifo("data")
if os.fork() == 0:
    pipe = os.open("data", os.O_WRONLY)
    wait()
    os._exit(0)
os.read(os.open("data", os.O_RDONLY), 1)
os.wait()
`, t.TempDir())
	// The parent may not have reached its read yet, or even left its open.
	for {
		root, _ := readProcess(p.cmd.Process.Pid)
		if _, file := root.State(); filepath.Base(file) == "data" {
			break
		}
		if err := backoff.Sleep(t.Context(), time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	root, _ := readProcess(p.cmd.Process.Pid)
	groups, _ := Capture(t.Context(), Target{Processes: append([]Process{root}, ReadTable()[root.PID]...), Timeout: time.Minute, Cautious: true})
	if len(groups) != 2 || groups[0].Source != "" || groups[0].Processes[0].State != api.ProcessWaitsForFile || groups[1].Source != "faulthandler" {
		t.Errorf("want a stack of only the child, got %+v", groups)
	}
	p.finish(t)
}

// Dumping all threads would read frames while the other thread changes them.
func TestDumpsDoNotCrashABusyProgram(t *testing.T) {
	p := start(t, `
import threading
def fib(n): return n if n < 2 else sum(map(fib, (n - 1, n - 2)))
def spin():
    while True: fib(15)
threading.Thread(target=spin, daemon=True).start()
wait()
`, t.TempDir())
	for range 100 {
		if _, err := (Process{proc.Stat{PID: p.cmd.Process.Pid}}).faulthandler(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	p.finish(t)
}

func TestParseSpy(t *testing.T) {
	got, err := parseSpy([]byte(`[
		{"thread_name": "Pin", "frames": [{"name": "get", "filename": "/queue.py", "line": 5}]},
		{"thread_name": "MainThread", "frames": [{"name": "<module>", "filename": "train.py", "line": 9}]},
		{"thread_name": null, "frames": []}]`))
	want := []api.StackThread{
		{Name: "MainThread", Frames: []api.StackFrame{{File: "train.py", Line: 9, Function: "<module>"}}},
		{Name: "Pin", Frames: []api.StackFrame{{File: "/queue.py", Line: 5, Function: "get"}}},
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}
