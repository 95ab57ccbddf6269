//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// A member makes a project private on its page. Until it is public again, other users see only that
// its runs use GPUs.
func TestPrivateProjectOnPages(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "project: thesis\nrun_name: idea\nlr: [1, 2, 3]\ncvlab: {command: python train.py}\n", spec.Request{})
	l.submit("kim", "project: cats\ncvlab: {command: python train.py}\n", spec.Request{})
	l.plan()
	l.finish(1, fsm.ClassUserError, 1, "no idea")
	x := l.openAs("minji", fsm.Member, "/projects/thesis")
	x.click("button", "Visibility")
	x.see("dialog[open] select")
	x.until(`(s => { s.value = "private"; return s.dispatchEvent(new Event("change")) })(document.querySelector("dialog[open] select"))`)
	x.click("dialog[open] input")
	x.write("kim")
	x.picture("readers")
	x.press("Enter")
	x.read("Private")
	if v := l.state.View(); v.For("kim").Hides(1) || !v.For("bob").Hides(1) {
		t.Fatalf("the project is %+v", v.Project("thesis"))
	}
	x.click(".top button", "Private")
	x.submitUntouched("pages/projects/readers.tsx", "dialog form")

	x = l.openAs("bob", fsm.Member, "/queue")
	x.allow("403")
	x.read("(private 1)")
	x.picture("readers-queue")
	x.goTo("/usage?by=project")
	x.read("GPU hours", ".usage thead")
	x.picture("readers-usage")
	x.goTo("/runs/1")
	x.read("is in a private project that you do not have access to")
	l.apply("minji", &fsm.SetReaders{Project: "thesis", Public: true})
	x.read("idea")
}
