//go:build full

package browser

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// A user configures notifications in the web UI and gets a browser notification when one of their
// runs fails.
func TestNotificationsOnAPage(t *testing.T) {
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib))
	x := l.open("/settings/notifications")

	x.click("button", "Add destination")
	x.see("dialog[open] input")
	x.write("ana@uni.example")
	x.click("dialog[open] .choice", "run finished")
	x.picture("notifications-add")
	x.click("dialog[open] button", "Add destination")
	x.read("ana@uni.example", "td")
	x.read("run failed, GPUs idle, stalled, machine offline, storage problem", "td")
	x.picture("notifications")

	// Browser notifications are simulated, since a test has no desktop to show them on.
	eval[bool](x, `(window.Notification = class {
		static requestPermission() { return Promise.resolve("granted") }
		constructor(title, more) { (window.told ??= []).push([title, more.body, more.tag].join("|")) }
	}, true)`)
	x.click(".choice", "Notify me when my runs finish")
	x.until(`localStorage.getItem("cvlab.telling") === "true"`)
	one := vitConfig[:strings.Index(vitConfig, "lr:")]
	l.submit("minji", one, spec.Request{Name: "mine"})
	l.submit("sua", one, spec.Request{Name: "hers"})
	l.plan()
	x.click(".rail a", "Queue")
	x.until(`[...document.querySelectorAll(".table tr")].filter((e) => e.innerText.includes("Running")).length === 2`)
	for e := range l.state.View().Experiments() {
		if e.Status == fsm.Running {
			l.finish(e.ID, fsm.ClassUserError, 1, "ValueError: no such class")
		}
	}
	x.until(`window.told?.length > 0 && window.told.every((s) => s.includes("mine") && s.includes("Failed"))`)

	x.click(".rail a", "Settings")
	x.click(".tabs a", "Notifications")
	x.click("td button", "Remove")
	x.click("dialog button", "Remove")
	x.until(`document.querySelectorAll("td").length === 0`)
	for range l.state.View().Subscriptions() {
		t.Error("the address was not removed")
	}
}
