//go:build full

package browser

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/server/signin"
)

// The tutorial's steps 3 and 4 without a mouse, in Korean: sign in, submit, see it run, read its output, cancel it.
func TestJourneyByKeyboard(t *testing.T) {
	l := newLab(t)
	text, access := signin.NewUserToken("minji", fsm.Member, time.Time{})
	l.apply("machinery", &fsm.Grant{Access: access})
	x := l.openAs("somebody", fsm.Viewer, "/")
	eval[bool](x, `localStorage.setItem("language", "ko"), true`)
	x.goToPlain("/login")
	x.write(text)
	x.press("Enter")
	x.arrive("/")
	x.healthy("머신 1대 온라인", "리더 gpu-1")

	x.press("g", "e")
	x.see(".cm-content")
	x.tabTo("템플릿")
	x.press("Enter", "ArrowDown", "Enter")
	x.read("실험 1개", ".plan")
	x.press("Ctrl+Enter")
	x.read("#1 추가됨", ".toasts")

	token := l.plan()[0]
	l.change(func() { l.output[token] = []byte("Epoch [1/100]\n  train_loss: 2.305\n") })
	x.press("g", "q")
	x.read("실행 중", ".table tbody")
	x.press("j", "Enter")
	x.until(`location.pathname === "/runs/1"`)
	x.read("resnet18")
	x.goTo("/runs/1?tab=log")
	x.read("train_loss: 2.305")
	x.press("g", "q")
	x.read("실행 중", ".table tbody")
	x.press("j", "c")
	x.see("dialog[open]")
	x.tabTo("실험 취소")
	x.press("Enter")
	x.read("1개 취소됨", ".toasts")
}

// tabTo presses Tab until the element with this text has the focus.
func (x *tab) tabTo(text string) {
	x.t.Helper()
	for range 40 {
		if eval[bool](x, `document.activeElement.innerText?.includes(`+quoted(text)+`) && document.activeElement !== document.body`) {
			return
		}
		x.press("Tab")
	}
	x.t.Fatalf("Tab never comes to %s", text)
}
