//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

// writeDrafts leaves a submission, a report and notes in the browser, each with the text "canary".
func (x *tab) writeDrafts() {
	x.t.Helper()
	x.goTo("/execute")
	x.clearConfig()
	x.write("key: canary")
	x.configIs("key: canary")
	x.goTo("/reports/new")
	x.click("textarea")
	x.write("canary")
	// Notes are stored only until the cluster has them.
	eval[bool](x, `localStorage.setItem("notes minji 1 2026-01-01T00:00:00Z", "canary"), true`)
	x.until(`Object.values(localStorage).filter((text) => text.includes("canary")).length === 3`)
}

func (x *tab) wantNoDrafts(when string) {
	x.t.Helper()
	if stored := eval[string](x, `JSON.stringify(localStorage)`); strings.Contains(stored, "canary") {
		x.t.Errorf("%s, the browser stores %s", when, stored)
	}
}

func TestDraftsBelongToTheirUser(t *testing.T) {
	l := newLab(t)
	x := l.open("/queue")
	x.writeDrafts()

	// A new session of the same user, as after an expiry, keeps them.
	x.become("minji", fsm.Admin)
	x.goTo("/execute")
	x.read("key: canary", ".cm-content")
	x.goTo("/reports")
	x.see(".report-drafts a")

	// Earlier releases stored submissions without an owner.
	eval[bool](x, `localStorage.setItem("draft", '{"config": "old: canary"}'), localStorage.setItem("drafts", '[{"config": "older: canary"}]'), true`)
	x.become("jun", fsm.Member)
	x.goTo("/execute")
	x.see(".cm-content")
	if text := eval[string](x, `document.body.innerText`); strings.Contains(text, "canary") {
		t.Errorf("another user sees %s", text)
	}
	x.wantNoDrafts("for another user")
}

func TestDraftsEndWithTheSignOut(t *testing.T) {
	l := newLab(t)
	x := l.open("/queue")
	x.allow("401") // the event stream may reconnect before the page is gone
	for name, open := range map[string]func(){
		"settings": func() { x.goTo("/settings/you") },
		"sign-in":  func() { x.goToPlain("/login") },
	} {
		x.become("minji", fsm.Admin)
		x.writeDrafts()
		eval[bool](x, `localStorage.setItem("log-wrap", "true"), true`)
		open()
		x.click("button", "Sign out")
		x.until(`document.querySelector(".signin") && !document.querySelector("form[action='/logout']")`)
		x.wantNoDrafts(fmt.Sprintf("after a sign-out on the %s page", name))
		x.until(`localStorage.getItem("log-wrap") === "true"`) // preferences stay
	}
}

// A frame stands in for the other tab, because only changes from another document cause an event.
func TestASignOutEndsTheDraftsOfOtherTabs(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.clearConfig()
	x.write("key: canary")
	x.configIs("key: canary")
	eval[bool](x, `window.isOld = true`)
	eval[bool](x, `((other) => (Object.keys(other).forEach((key) => other.removeItem(key)), true))(document.body.appendChild(document.createElement("iframe")).contentWindow.localStorage)`)
	x.until(`!window.isOld && document.querySelector(".cm-content")?.innerText.includes("canary") === false`)
	x.wantNoDrafts("after a sign-out in another tab")
}
