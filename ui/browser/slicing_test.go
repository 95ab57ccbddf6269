//go:build full

package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/spec"
)

// match waits until the text of the first element of a selector matches a regular expression.
func (x *tab) match(pattern, selector string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`new RegExp(%s).test(document.querySelector(%s).innerText.replace(/\s+/g, " "))`, quoted(pattern), quoted(selector)))
}

// choose selects an option, once the select is enabled.
func (x *tab) choose(selector, value string) {
	x.t.Helper()
	x.until(fmt.Sprintf(`((s) => !s.disabled && (s.value = %q, s.dispatchEvent(new Event("change", { bubbles: true }))))(document.querySelector(%s))`, value, quoted(selector)))
}

// attempt returns the newest attempt of an experiment.
func (l *lab) attempt(id uint64) *fsm.Attempt {
	v := l.state.View()
	return v.Attempt(v.Experiment(id).Token)
}

// pause stops a running experiment after a checkpoint, as its machine does when it is asked to.
func (l *lab) pause(id, waiting uint64) {
	l.t.Helper()
	a := l.attempt(id)
	l.apply("planner", &fsm.RequestPause{Token: a.Token, Experiment: waiting})
	l.apply(a.Node, &fsm.ConfirmPause{Token: a.Token, Node: a.Node})
	l.finish(id, fsm.ClassPaused, 143, "")
}

// resume continues a paused experiment on its former GPUs, with the files of its last attempt.
func (l *lab) resume(id uint64) fsm.Token {
	l.t.Helper()
	a := l.attempt(id)
	token := l.apply("planner", &fsm.Assign{Experiment: id, Node: a.Node, GPUs: a.GPUs}).Token
	l.apply(a.Node, &fsm.Start{Token: token, Node: a.Node, BootID: "boot", Restored: &fsm.Restored{Token: a.Token, At: a.EndedAt}})
	return token
}

// Ana's run and one of her sweep are paused for Bob's short run. Every page shows that, and later
// that her program started over.
func TestPausedRuns(t *testing.T) {
	l := labSince(t, time.Now().Add(-2*time.Hour), machine("gpu-1", "RTX 4090", 3, 24*gib))
	long := l.submit("ana", "cvlab: {command: python train.py, time_limit: 40h, resumable: true}", spec.Request{Name: "vit large"})[0]
	sweep := l.submit("ana", "project: cifar\nlr: [0.1, 0.2]\ncvlab: {command: python sweep.py, time_limit: 30h, resumable: true}", spec.Request{})
	l.plan()
	l.change(func() { l.EntryTime = time.Time{} })
	l.print(l.attempt(long).Token, "before the pause\n")
	short := l.submit("bob", "cvlab: {command: python test.py, gpus: 2, time_limit: 20m}", spec.Request{Name: "smoke test"})[0]
	const reason = "Paused to let run 4 of bob start"
	const continues = "continues about " + timeOfDay

	l.apply("planner", &fsm.RequestPause{Token: l.attempt(long).Token, Experiment: short})
	x := l.openAs("ana", fsm.Member, "/runs/1")
	x.read("Pausing after its next checkpoint", "#run-pausing")
	x.read("Resumable: its owner declared", "#run-resumable")

	gpus := append(l.attempt(long).GPUs[:1:1], l.attempt(sweep[0]).GPUs...)
	l.pause(long, short)
	l.pause(sweep[0], short)
	node := l.attempt(long).Node
	l.apply(node, &fsm.Start{Token: l.apply("planner", &fsm.Assign{Experiment: short, Node: node, GPUs: gpus}).Token, Node: node, BootID: "boot"})
	x.read("Paused", ".about .badge")
	x.match(reason+".*"+continues, "#run-paused")
	x.read("Paused after 2h", ".timeline")
	x.read("Paused, waiting to continue", ".timeline")
	x.accessible()
	x.pictures("paused-run")

	x.walk("/queue")
	x.match(`#1 vit large .*Paused `+continues+" · "+reason, ".table tbody")
	x.read("1 running · 1 paused", ".table")
	x.read("Pending 2", ".tabs")
	x.pictures("paused-queue")
	x.click(".why", reason)
	x.match(`is paused.*`+reason+".*"+continues, "dialog")
	x.pictures("paused-why")
	x.press("Escape")
	x.walk("/queue?find=status:paused")
	x.until(`[...document.querySelectorAll(".table tbody .named a")].map((a) => a.pathname).sort().join() === "/runs/1,/runs/2"`)
	x.walk("/home")
	x.match(`Paused #1 vit large `+continues+` \d.. in line · `+reason, ".next")
	x.pictures("paused-home")
	x.walk("/timeline")
	x.see(`.lanes a[href="/runs/1"][title*="continues after a pause"] svg`)
	x.pictures("paused-timeline")
	x.walk("/projects/cifar?sweep=2")
	x.see(`.sweepbar [role=img][aria-label="1 running · 1 paused"]`)
	x.see(`.table [title=Paused]`)
	x.pictures("paused-sweep")
	x.click(".sweepbar button", "Sweep actions")
	x.click("[role=menu] button", "Resumable: No")
	x.read("Resumable set to No for 2 runs", ".toasts")
	for _, id := range sweep {
		if got := l.state.View().Experiment(id).Resumable; got != fsm.ResumableNo {
			t.Errorf("the option of experiment %d is %q", id, got)
		}
	}

	l.finish(short, fsm.ClassCompleted, 0, "")
	token := l.resume(long)
	l.print(token, "after the pause\n")
	x.walk("/queue")
	x.match(`left · paused 1×`, ".table tbody")
	x.walk("/runs/1?tab=log")
	x.read("after the pause", ".log")
	x.click(".earlier a", "Earlier output")
	x.read("before the pause", ".log")

	x.walk("/runs/1")
	l.apply(node, &fsm.ReportResume{Token: token, Node: node, Verdict: fsm.VerdictStartedOver, Evidence: message.New("pause.restarted_epochs", "start", 1, "attempt", 1, "end", 12)})
	x.read("cvlab no longer pauses it", "#run-started-over")
	x.read("Started over: it started again at epoch 1", ".timeline")
	x.read("Not resumable: its program started over", "#run-resumable")
	x.pictures("started-over")
	x.walk("/settings/scheduling")
	x.match(`train\.py Started over #1`, "#resume-records")
	x.pictures("resume-records")
	x.walk("/runs/1")
	x.click("#run-started-over button", "Clear record")
	x.click("dialog button", "Clear record")
	x.read("Resumable: its owner declared", "#run-resumable")
	x.until(`!document.querySelector("#run-started-over")`)
	x.choose("#run-resumable select", "auto")
	x.read("Resumable set to Automatic", ".toasts")
	if got := l.state.View().Experiment(long).Resumable; got != fsm.ResumableAuto {
		t.Errorf("the option is %q", got)
	}
}

func TestTimeSlicingSettings(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings/scheduling")
	x.until(`document.querySelector("[name=time_slicing]").checked && !document.querySelector("[name=min_slice]").matches(":disabled") && document.querySelector("[name=min_slice]").value === "30m"`)
	x.allow("422")
	setSlice := func(text string) {
		eval[bool](x, `((e) => (e.focus(), e.select(), true))(document.querySelector("[name=min_slice]"))`)
		x.write(text)
		x.press("Enter")
	}
	setSlice("9d")
	x.read("between 1s and 7d", ".toasts")
	setSlice("90m")
	x.until(`document.querySelector("[name=min_slice]").value === "1h30m"`)
	changed := l.state.Changed()
	eval[bool](x, `document.querySelector("[name=time_slicing]").click(), true`)
	select {
	case <-changed:
	case <-time.After(patience):
	}
	if got := l.state.View().Scheduling(); got.TimeSlicing || time.Duration(got.MinSlice) != 90*time.Minute {
		t.Errorf("settings are %+v", got)
	}
}

// An administrator restricts the high priority, and a later change of another limit keeps that.
func TestHighPriorityCanBeRestricted(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings/users")
	x.read("Yes", "[data-limit=everyone] [data-right=high]")
	x.click("[data-limit=everyone] button", "Edit")
	x.choose("dialog select[name=high]", "no")
	x.pictures("limits-dialog")
	x.click("dialog button.main")
	x.read("No", "[data-limit=everyone] [data-right=high]")
	x.pictures("limits")
	x.click("[data-limit=everyone] button", "Edit")
	x.see("dialog[open] input")
	x.write("4")
	x.press("Enter")
	x.read("4", "[data-limit=everyone]")
	if l.state.View().LimitsOf(fsm.Subject{User: "ana"}).High {
		t.Error("high is allowed")
	}
	x.become("ana", fsm.Member)
	x.goTo("/execute")
	x.until(`document.querySelector(".options option[value=high]").disabled && !document.querySelector(".options option[value=low]").disabled`)
}
