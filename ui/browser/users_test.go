package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestBindAndRemoveAUser(t *testing.T) {
	l := newLab(t)
	l.submit("aaron", "cvlab: {command: train}\nseed: "+seedList(12), spec.Request{})
	l.plan()
	const row = "tbody tr:first-child"
	x := l.open("/settings/people")
	x.read("aaron", row)

	x.click(row+" button", "Link")
	x.click(`dialog input[name="value"]`)
	x.write("aaron@uni.example")
	x.click("dialog button.main", "Link")
	x.read("aaron@uni.example", row)
	x.click(row+" button", "Unlink")
	x.read("Link", row)
	if p := l.state.View().Person("aaron"); p.SignsInAs != "" {
		t.Errorf("after unbinding: %+v", p)
	}

	x.click(row+" button", "Remove")
	x.click("dialog button", "Remove")
	x.read("pending experiments held", "dialog")
	x.read("cvlab cancel 1-", "dialog .command")
	x.pictures("settings-user-removed")
	x.click("dialog button", "Done")
	x.read("removed", row)
	if e := l.state.View().Experiment(12); e.Status != fsm.Held {
		t.Errorf("a pending experiment is %s", e.Status)
	}
}
