//go:build full

package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestNewConditionIsShown(t *testing.T) {
	l := newLab(t)
	id := l.submit("ana", "cvlab: {command: python train.py, gpus: 1}", spec.Request{Name: "vit"})[0]
	l.plan()
	l.finish(id, fsm.ClassCompleted, 0, "")
	x := l.openAs("ana", fsm.Member, "/help")
	// The responses get a type that no node sends, and a message with a time argument.
	eval[bool](x, `{
		const conditions = [{
			type: "throttled", severity: "warning", message: "gpu-9 went offline in UTC", remedy: "Check the fans",
			codes: { message: { code: "condition.outage_at", args: { node: "gpu-9", time: { time: new Date().toISOString() } } } },
		}];
		const parse = JSON.parse;
		const amend = (_, v) => (v?.name === "vit" && v.status ? { ...v, conditions } : v);
		JSON.parse = (text) => parse(text, amend);
		Response.prototype.json = async function () { return JSON.parse(await this.text()); };
	} true`)
	x.walk("/runs/1")
	x.match("^gpu-9 went offline at "+timeOfDay+" · Check the fans", "#run-throttled")
	x.walk("/queue?state=completed")
	x.read("gpu-9 went offline at", ".table")
}
