//go:build full

package browser

import (
	"testing"
	"time"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Ana's run starts over. She gives it arguments, and retries it with more memory.
func TestARunThatStartedOver(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib))
	id := l.submit("ana", "project: cifar\ncvlab: {command: python train.py}", spec.Request{})[0]
	l.plan()
	l.finish(id, fsm.ClassNodeLost, 0, "")
	token := l.resume(id)
	node := l.attempt(id).Node
	l.apply(node, &fsm.Observe{Token: token, Node: node, Outside: []string{"/home/ana/exp"}})
	x := l.openAs("ana", fsm.Member, "/queue")
	x.read("restarted", ".table tbody")
	l.apply(node, &fsm.ReportResume{Token: token, Node: node, Verdict: fsm.VerdictStartedOver, Evidence: message.New("resume.loaded_nothing")})
	x.read("started over", ".table tbody")

	x.walk("/runs/1")
	l.apply(node, &fsm.Observe{Token: token, Node: node, Outlook: &fsm.Outlook{Why: message.New("resume.only_weights"), Advice: message.New("resume.advice_weights")}})
	x.read("cvlab resumable 1 --on-resume", "#run-if-interrupted")
	x.read("cvlab get 1 --attempt 1", "#run-restart")
	x.read("gpu-1:/home/ana/exp", ".timeline")
	x.click("[name=on_resume]")
	x.write("--from {checkpoint}")
	x.press("Enter")
	x.read("Arguments on resume saved", ".toasts")
	x.read("cvlab adds --from {checkpoint}", "#run-if-interrupted")
	x.submitUntouched("actions/option.tsx", "[name=on_resume]")
	x.accessible()
	x.pictures("started-over-run")

	failAndRetry := func() {
		l.finish(id, fsm.ClassUserError, 1, "")
		x.read("Failed", ".about .badge")
		x.click(".acts [aria-haspopup]")
		x.click("[role=menu] button", "Retry with other resources")
	}
	failAndRetry()
	x.click("#retry-resources [name=gpu_memory]")
	x.write("20GiB")
	x.press("Enter")
	x.read("Pending", ".about .badge")
	v := l.state.View()
	if s := v.Spec(v.Experiment(id)); s.OnResume != "--from {checkpoint}" || s.Device.Memory != 20*gib {
		t.Errorf("on_resume is %q, and the device %+v", s.OnResume, s.Device)
	}

	l.apply(node, &fsm.Observe{Token: l.resume(id), Node: node, Takeover: &fsm.Takeover{Loaded: true, At: l.attempt(id).StartedAt, Inferred: true}})
	x.read("Continued from the save of", ".timeline")
	failAndRetry()
	x.submitUntouched("pages/run/retry.tsx", "#retry-resources", "audit", "experiments.status", "experiments.class",
		"experiments.end_index", "experiments.ended_at", "experiments.exit_code", "experiments.failures", "experiments.message",
		"experiments.started_at", "experiments.queued_at")
}

// Ana sees which save of her run is protected.
func TestProtectedSave(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 1, 24*gib), machine("gpu-2", "RTX 4090", 1, 24*gib))
	l.submit("ana", "project: cifar\ncvlab: {command: python train.py, copy_within: 30m}", spec.Request{})
	l.plan()
	l.protection.Store(&runs.Protection{Saved: time.Now().Add(-4 * time.Minute), Newest: time.Now()})
	x := l.openAs("ana", fsm.Member, "/runs/1")
	x.read("the save from 4m ago; a newer one is copied within 30m", "#run-protected")
}
