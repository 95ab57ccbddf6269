//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// Queuing hundreds of experiments that cannot start requires confirmation, and the dialog explains
// why they cannot.
func TestExecuteAsksBeforeAMistake(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.see(".cm-content")
	x.click(".cm-content")
	seeds := strings.TrimSuffix(strings.Repeat("1, ", 20), ", ")
	// Specifies no command.
	x.paste("project: vit\nseed: [" + seeds + "]\nlr: [" + seeds[:28] + "]\n")
	x.read("200 runs", ".plan")
	before := l.count()
	x.press("Ctrl+Enter")
	x.read("Queue 200 runs?", "dialog")
	x.read("agent", "dialog")
	x.press("Escape")
	x.until(`!document.querySelector("dialog")`)
	if l.count() != before {
		t.Fatal("they were queued without a yes")
	}
	x.press("Ctrl+Enter")
	x.click("dialog button", "Add 200")
	x.read("200 runs queued", ".toasts")
	if n := l.count() - before; n != 200 {
		t.Errorf("%d were queued", n)
	}
}

// Stopping runs that would restart from scratch requires confirmation, and the dialog names their
// owners.
func TestDrainNowAsksForWhatHasNoCheckpoint(t *testing.T) {
	l := furnished(t)
	x := l.open("/")
	drain := func() {
		x.click("[aria-label='gpu-1'] header button[aria-haspopup]")
		x.click(".menu button", "move its runs")
	}
	node := l.state.View().FindNode("gpu-1")
	var lost []string
	for a := range l.state.View().Open(node.ID) {
		lost = append(lost, fmt.Sprintf("#%d", a.Experiment))
	}
	if len(lost) == 0 {
		t.Fatal("nothing runs on gpu-1")
	}
	drain()
	x.read("These runs may lose their progress", "dialog")
	for _, id := range lost {
		x.read(id, "dialog")
	}
	x.click("dialog button", "No")
	x.until(`!document.querySelector("dialog")`)
	if l.state.View().Node(node.ID).Draining {
		t.Fatal("it was drained without a yes")
	}
	drain()
	x.click("dialog button", "Stop runs")
	x.read("Drained: not accepting new runs", "[aria-label='gpu-1']")
	for a := range l.state.View().Open(node.ID) {
		if a.State == fsm.AttemptStarted && a.Preempting.IsZero() {
			t.Errorf("%d was not asked to move", a.Experiment)
		}
	}
}
