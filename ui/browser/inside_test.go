//go:build full

package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestRunShowsItsResourcesAndEnds(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", "cvlab: {command: python train.py, gpus: 1}", spec.Request{Name: "vit"})[0]
	token := l.plan()[0]
	node := l.state.View().Attempt(token).Node
	l.change(func() {
		d := l.devices[node]
		d.Usage = []api.RunResources{{Token: token, Resources: api.Resources{
			CPUs: new(3.25), Memory: new(uint64(40 * gib)), PeakCPUs: 12.5, PeakMemory: 70 * gib, PeakShm: 2 * gib, CPUShare: 16, MemoryShare: 60 * gib, ReadBytes: 3 * gib,
		}}}
		l.devices[node] = d
	})
	x := l.open(fmt.Sprint("/runs/", id, "?tab=system"))
	x.until(`/CPU cores\s+3.25\s+12.5\s+16\s+Memory\s+40 GiB\s+70 GiB\s+60 GiB/.test(document.querySelector(".resources")?.innerText)`)
	x.read("3 GiB read", ".resources")
	x.read("has exceeded its share", ".resources")
	x.pictures("resources")
	x.accessible()

	l.apply("machinery", &fsm.Finish{
		Token: token, Node: node, Class: fsm.ClassNeighbor, ExitCode: new(1), Message: message.Plain("run 7 of ben filled /dev/shm"),
		Usage: &fsm.ResourceUsage{CPUTime: 90_000, PeakMilliCPUs: 95_000, PeakMemory: 71 * gib, ShareMemory: 60 * gib},
	})
	x.click(".tabs a", "Overview")
	x.read("Interrupted by another run", ".timeline")
	x.read("run 7 of ben filled /dev/shm", ".timeline")
	x.click(".tabs a", "System")
	x.until(`/Peak\s+Share\s+CPU cores\s+95\s+–\s+Memory\s+71 GiB/.test(document.querySelector(".pane .resources")?.innerText)`)
	x.read("CPU time 1m 30s", ".resources")
	x.picture("resources-final")
}

func TestExecuteReservesResources(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.clearConfig()
	x.write("cvlab: {command: echo hi}")
	x.click(".options summary")
	x.click("input[name=cpus]")
	x.write("8")
	x.click("input[name=memory]")
	x.write("32")
	x.until(`document.querySelector(".submit .main").title.includes("unit")`)
	x.write("G")
	x.click("input[name=copy_within]")
	x.write("0")
	x.click("input[name=on_stall]")
	x.read("restart", ".plan")
	x.pictures("execute-resources")
	x.click(".submit .main")
	x.read("#1 queued", ".toasts")
	v := l.state.View()
	if s := v.Spec(v.Experiment(1)); s.CPUs != 8 || s.Memory != 32*gib || s.OnStall != "restart" {
		t.Errorf("submitted %d cores, %d bytes and on_stall %q", s.CPUs, s.Memory, s.OnStall)
	}
	if bound := v.Spec(v.Experiment(1)).CopyBound(); bound != 0 {
		t.Errorf("saves are copied within %v", bound)
	}
}

func TestStalledRunIsMarked(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", "cvlab: {command: python train.py, gpus: 1, time_limit: 100h}", spec.Request{Name: "vit"})[0]
	l.plan()
	stall := &api.Stall{Since: time.Now().Add(-80 * time.Minute), LongestPause: 12}
	stall.Sentence = stall.Codes.Say("sentence", message.Plain("silent for 1h20m"))
	l.change(func() { l.progress[id] = api.Progress{Epoch: 3, Epochs: 10, Fraction: 0.3, Stall: stall} })
	x := l.openAs("ana", fsm.Member, "/queue")
	x.read("Stalled", ".table")
	x.read("silent for 1h20m", ".table")
	x.picture("stalled-queue")
	x.goTo("/home")
	x.read("time left unknown")
	x.picture("stalled-home")
	x.goTo("/")
	x.read("Stalled", ".gpu")
	x.until(`document.querySelector(".gpu .time").innerText === "time left unknown"`)
	x.picture("stalled-cluster")
}

func TestWaitForDataIsShown(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", "cvlab: {command: python train.py, gpus: 1}", spec.Request{Name: "vit"})[0]
	l.plan()
	wait := &api.LoaderWait{Fraction: 0.6, GPUUtilization: 35, Limit: api.LoaderWorkers}
	wait.Sentence = wait.Codes.Say("sentence", message.New("stall.loader", "percent", 60, "utilization", 35, "advice", message.New("stall.loader_no_workers")))
	l.change(func() { l.progress[id] = api.Progress{LoaderWait: wait} })
	x := l.openAs("ana", fsm.Member, "/runs/1")
	x.read("set num_workers above 0", "#run-loader_wait")
	x.picture("loader-wait")
}

// awaitTerminal waits until the page's terminal is connected and has the focus.
func (x *tab) awaitTerminal() {
	x.t.Helper()
	x.read("Connected", ".shell .tools")
	x.until(`document.activeElement.matches(".xterm textarea")`)
}

// typeLine enters a command in the page's terminal.
func (x *tab) typeLine(line string) {
	x.t.Helper()
	x.awaitTerminal()
	// write sends each character even if the page has handled its key, so a terminal gets it twice.
	x.do(func(ctx context.Context) error {
		if _, err := chromedp.Call(ctx, input.InsertText, input.InsertTextParams{Text: line}); err != nil {
			return err
		}
		enter := input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: "Enter", Code: "Enter", Text: "\r", WindowsVirtualKeyCode: 13}
		if _, err := chromedp.Call(ctx, input.DispatchKeyEvent, enter); err != nil {
			return err
		}
		enter.Type = input.DispatchKeyEventTypeKeyUp
		enter.Text = ""
		_, err := chromedp.Call(ctx, input.DispatchKeyEvent, enter)
		return err
	})
}

// A user debugs a crash in the browser: a real node runs the shells.
func TestShellInTheBrowser(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	// An empty home keeps this machine's shell startup files out of the test.
	crash := api.AddRequest{Command: []string{"sh", "-c", `echo "weights of $CVLAB_EXPERIMENT" > best.pt; exit 3`}, Env: map[string]string{"HOME": t.TempDir()}}
	if _, err := m.Client().Add(t.Context(), crash); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(1, fsm.Failed)
	x := openNode(l, m, "/runs/1")
	x.click(".failure a", "Debug in a shell")
	x.read("cvlab shell --like 1", ".shell")
	x.picture("shell-ended")
	if loaded := eval[string](x, `performance.getEntriesByType("resource").map((r) => r.name).join()`); strings.Contains(loaded, "emulator") || strings.Contains(loaded, "xterm") {
		t.Errorf("the terminal was loaded before it was needed: %s", loaded)
	}
	x.click(".shell button", "Debug in a shell")
	x.until(`location.pathname === "/runs/2"`)
	x.typeLine(`cat best.pt; printf '\033[38;2;255;128;0m%s\033[0m\n' "한글$((6*7))"; KEPT=yes`)
	x.read("weights of 1", ".xterm-rows")
	x.until(`[...document.querySelectorAll(".xterm-rows span")].some((s) => s.innerText.includes("42") && getComputedStyle(s).color === "rgb(255, 128, 0)")`)
	x.read("cvlab exec 2", ".shell .tools")
	x.read("ssh 2.cvlab", ".shell .tools")
	x.pictures("shell")

	// The shell survives another tab, and follows the window's size.
	x.click(".tabs a", "Overview")
	x.read("Shell like", ".overview")
	x.size(1000, 600)
	x.click(".tabs a", "Shell")
	x.until(`document.querySelector(".xterm-screen").getBoundingClientRect().bottom < 600`)
	rows := eval[int](x, `document.querySelector(".xterm-rows").children.length`)
	x.typeLine(`echo "kept $KEPT, $(stty size) cells"`)
	x.read(fmt.Sprintf("kept yes, %d ", rows), ".xterm-rows")
	x.accessible()

	x.click(".xterm-screen")
	x.typeLine("exit 5")
	x.read("exited with code 5", ".shell .tools")
	x.click(".shell button", "Open shell")
	x.awaitTerminal()
	x.press("g", "q") // not the page's shortcut
	x.typeLine(`=7; echo "got $gq"`)
	x.read("got 7", ".xterm-rows")

	x.allow("409", "423") // the page asks why the connection has closed
	if _, err := m.Client().Cancel(t.Context(), 2, ""); err != nil {
		t.Fatal(err)
	}
	x.read("Debug in a shell", ".shell .tools")
	x.until(`!document.querySelector(".shell .tools .good")`)
	x.picture("shell-cancelled")
}

func TestOthersCannotOpenAShell(t *testing.T) {
	l := newLab(t)
	l.submit("ana", "cvlab: {command: python train.py, gpus: 1}", spec.Request{})
	l.plan()
	x := l.openAs("ben", fsm.Member, "/runs/1?tab=shell")
	x.read("Only ana or an administrator", ".shell")
	x.become("ana", fsm.Member)
	x.reload()
	x.read("cvlab ssh-config", ".shell")
	x.pictures("shell-closed")
	x.accessible()
}

func TestStacksOfARealRun(t *testing.T) {
	l := newLab(t)
	python := needs.Python(t, "json")
	m := nodetest.Start(t, 1).Nodes[0]
	m.Run("'" + python + `' -uc 'import time
def load_batch():
    print("loading"); time.sleep(600)
load_batch()'`)
	x := openNode(l, m, "/runs/1")
	x.read("loading", ".output")
	x.click(".tabs a", "System")
	x.click(".stacks button", "Capture now")
	x.read("line 3, in load_batch", ".stacks")
	x.read("on m1", ".stacks")
	x.read("CPU cores", ".resources")
	x.until(`(document.querySelector(".stacks").scrollIntoView(), true)`)
	x.pictures("stacks")
	if _, err := m.Client().Cancel(t.Context(), 1, ""); err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(1, fsm.Cancelled)
}
