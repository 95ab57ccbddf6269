//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// An administrator sets a limit in the web UI, and every user sees it there with its usage.
func TestLimitsOnAPage(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings")
	x.click(".tabs a", "Users")
	x.read("unlimited", "[data-limit=everyone] td")
	x.click("[data-limit=everyone] button", "Edit")
	x.see("dialog[open] input")
	x.write("4")
	x.press("Enter")
	x.until(`document.querySelector("[data-limit=everyone]").innerText.includes("4")`)
	if in := l.state.View().LimitsOf(fsm.Subject{User: "ana"}); in.GPUs.Most != 4 || in.Waiting.Most != fsm.Unlimited {
		t.Errorf("in force: %+v", in)
	}
}
