//go:build full

package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/ui/server/signin"
)

func TestSettings(t *testing.T) {
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib))
	x := l.open("/settings")
	x.read("minji")

	// A token is will not be shown again, and works.
	x.click(".tabs a", "Tokens")
	x.read("Join tokens") // the tab before has a button of the same name
	x.click("button", "New token")
	x.see("dialog[open] input")
	x.write("sua")
	x.press("Enter")
	x.read("will not be shown again", "dialog[open]")
	text := eval[string](x, `document.querySelector(".secret code").innerText`)
	if c := signIn(t, l.url, text); c.Value == "" {
		t.Error("the new token signs nobody in")
	}
	x.click("button", "Done")
	x.read("sua", `[data-kind="user"] td`)
	if strings.Contains(eval[string](x, `document.body.innerHTML`), text) {
		t.Error("the token is still in the page")
	}

	// A machine that is drained says so at once, here and everywhere.
	x.click(".rail a", "Cluster")
	x.click("[aria-label='gpu-2'] header button", "Drain")
	x.read("Drained", "[aria-label='gpu-2']")
	if !l.state.View().Node(machine("gpu-2", "", 0, 0).ID).Draining {
		t.Error("gpu-2 was not drained")
	}
	x.click(".rail a", "Settings")
	x.click(".tabs a", "Audit log")
	x.read("gpu-2", ".audit") // who did what
	x.click(".tabs a", "About")
	x.read("1.0.0", "dt")

	// Who may not change anything is offered nothing that would fail.
	y := l.openAs("ben", fsm.Viewer, "/?details=1")
	y.read("gpu-2", "td")
	y.until(`!document.querySelector(".checks") && document.querySelector(".machine header button").ariaDisabled === "true"`)
	y.walk("/settings/users")
	y.read("minji", "td")
	if n := eval[int](y, `document.querySelectorAll("main td button, a[href='/add-machine'], a[href='/settings/tokens']").length`); n > 0 {
		t.Errorf("a viewer sees %d things to change", n)
	}
}

func TestAddMachine(t *testing.T) {
	l := newLab(t)
	x := l.open("/add-machine")
	x.click("button", "Generate command")
	x.read("/join.sh | CVLAB_JOIN_TOKEN=cvj1_join1_secret_check sh", ".command")
	x.read("Waiting for", ".steps .current")
	if eval[bool](x, `!!document.querySelector(".steps .done")`) {
		t.Error("a step is ticked before the machine has joined")
	}
	x.pictures("add-machine")

	// The machine joins, and the page knows without being touched.
	n := machine("gpu-4", "NVIDIA GeForce RTX 4090", 2, 24*gib)
	l.apply("machinery", &fsm.Admit{Node: n, Access: "join1"})
	l.change(func() { l.devices[n.ID] = felt(n) })
	x.read("gpu-4 joined the cluster")
	x.read("gpu-4 has 2 × NVIDIA GeForce RTX 4090, 24 GiB each")
	x.click("button", "Start a test run")
	x.read("Pending", ".trial")
	l.plan()
	x.read("Running", ".trial")
	l.finish(1, fsm.ClassCompleted, 0, "")
	x.read("gpu-4 is ready", ".trial")
	x.picture("add-machine")
	if v := l.state.View(); v.Attempt(v.Experiment(1).Token).Node != n.ID {
		t.Error("the test ran on another machine")
	}
	if got := l.asked(1).Priority; got != fsm.Urgent {
		t.Errorf("the test had the priority %s", got)
	}
}

func TestRegenerateRevokesTheFormerJoinToken(t *testing.T) {
	l := newLab(t)
	x := l.open("/add-machine")
	x.click("button", "Generate command")
	x.read("cvj1_join1_", ".command")
	x.click("button", "Regenerate")
	x.read("cvj1_join2_", ".command")
	if l.state.View().AccessByID("join1") != nil {
		t.Error("the former token is still valid")
	}

	x.allow("404") // it was revoked elsewhere
	l.apply("minji", &fsm.Revoke{ID: "join2"})
	x.click("button", "Regenerate")
	x.read("cvj1_join3_", ".command")

	l.apply("machinery", &fsm.Admit{Node: machine("gpu-4", "NVIDIA GeForce RTX 4090", 2, 24*gib), Access: "join3"})
	x.read("The command has been used", ".steps")
	x.until(`!/cvj1_|Expires/.test(document.querySelector(".steps").textContent)`)
}

// The first event that the page receives may already list the new machine.
func TestAddMachineBeforeTheStreamConnects(t *testing.T) {
	l := newLab(t)
	l.change(func() { l.line.dead = true })
	x := l.open("/add-machine")
	x.allow("502")
	x.click("button", "Generate command")
	x.read("Waiting for", ".steps .current")
	n := machine("gpu-4", "NVIDIA GeForce RTX 4090", 2, 24*gib)
	l.apply("machinery", &fsm.Admit{Node: n, Access: "join1"})
	l.change(func() { l.line.dead = false })
	x.read("gpu-4 joined the cluster")
	if got := eval[int](x, `document.querySelectorAll(".trial").length`); got != 1 {
		t.Errorf("the page offers tests of %d machines, want 1", got)
	}
}

// A long queue takes the GPUs of a new machine at once. Its test starts anyway, and stops nobody.
func TestAddMachineToABusyLab(t *testing.T) {
	l := newLab(t)
	l.submit("sua", "cvlab: {command: train, preemptible: true}\nseed: "+seedList(12), spec.Request{})
	x := l.open("/add-machine")
	x.click("button", "Generate command")
	x.read("Waiting for", ".steps .current")
	n := machine("gpu-4", "NVIDIA GeForce RTX 4090", 2, 24*gib)
	l.apply("machinery", &fsm.Admit{Node: n, Access: "join1"})
	l.change(func() { l.devices[n.ID] = felt(n) })
	l.plan()
	x.read("runs in a CPU slot", ".trial")
	x.click("button", "Start a test run")
	x.read("Pending", ".trial")
	l.plan()
	x.read("Running", ".trial")
}

// The lists of Settings name machines by their names, lead to experiments, and leave out late reports of machines.
func TestSettingsSpeakOfNames(t *testing.T) {
	l := furnished(t)
	v := l.state.View()
	_, access := signin.NewUserToken("root", fsm.Admin, time.Time{})
	l.apply(v.FindNode("gpu-2").ID, &fsm.Grant{Access: access})
	ended := v.Attempt(v.Experiment(2).Token)
	late := &fsm.Measure{Node: ended.Node, Runs: []fsm.Measured{{Token: ended.Token, Results: fsm.Results{Metrics: []fsm.Metric{{Name: "loss"}}}}}}
	if r, err := l.Commit(fsm.Entry{By: ended.Node, Command: late}); err != nil || !r.Refused() {
		t.Fatal("a late report was taken", err)
	}
	high := fsm.High
	l.apply("minji", &fsm.Annotate{Experiments: []uint64{13}, Priority: &high})
	x := l.open("/settings/tokens")
	x.read("· gpu-2", `[data-kind="user"] td`)
	x.walk("/?details=1")
	x.read("gpu-3", ".members")
	x.pictures("settings-machines")
	x.walk("/settings/audit")
	x.read("priority of run 13 to high", ".audit")
	x.pictures("settings-audit")
	if eval[bool](x, `document.querySelector(".audit").innerText.includes("can report results")`) {
		t.Error("the audit log shows a late report")
	}
	x.click(".audit a", "#13")
	x.until(`location.pathname === "/runs/13"`)
}

// Signing in needs no script, says what is wrong, and leaves no code in the address bar.
func TestSignIn(t *testing.T) {
	l := newLab(t)
	x := l.open("/")
	x.allow("401")
	x.goToPlain("/healthz") // without its cookie, the web UI would navigate by itself
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.ClearBrowserCookies, cdp.Empty{})
		return err
	})
	language := ""
	for _, k := range looks() {
		if k.language != language { // this page is made for who asks for it
			language = k.language
			x.do(func(ctx context.Context) error {
				_, err := chromedp.Call(ctx, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: network.Headers{"Accept-Language": language}})
				return err
			})
			x.goToPlain("/login")
			x.see(".signin form")
			eval[bool](x, axe+"; true")
		}
		x.dress(k)
		x.examine(k)
	}
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: network.Headers{}})
		return err
	})
	x.goToPlain("/login")
	x.dress(looks()[0])
	x.click("input")
	x.write("wrong")
	x.press("Enter")
	x.read("That token or link is not valid", `[role="alert"]`)
	x.goToPlain(l.srv.LoginLink())
	x.read("works once")
	x.picture("signin")
	x.press("Enter") // the link needs one key, or one click
	x.arrive("/")
}

// Everybody finds what each person and project has used, month by month.
func TestUsagePage(t *testing.T) {
	l := furnished(t)
	run := l.running("vit-small")[0]
	a := l.state.View().Attempt(l.state.View().Experiment(run).Token)
	l.apply(a.Node, &fsm.ReportLoad{Node: a.Node, Runs: []fsm.AttemptLoad{{Token: a.Token, GPULoad: fsm.GPULoad{Measured: 2_000_000, Idle: 1_080_000}}}})
	x := l.open("/projects")
	x.click(".rail a", "Usage")
	x.choose(".usage select", "30d")
	x.until(`document.querySelectorAll(".usage-chart .period").length === 30`)
	// The chart and the table agree, and the keyboard reads the bars.
	x.until(`document.querySelector(".usage-chart .legend li").innerText.replace(/\s+/g, " ") === [...document.querySelector(".usage tbody tr").querySelectorAll("th, b")].map((e) => e.innerText).join(" ")`)
	x.see(".usage-chart .period i")
	x.tabUntil(".usage-chart [role=slider]")
	x.press("Home")
	x.read(": 0.0 GPU hours", ".usage-chart figcaption")
	x.read("minji", ".usage tbody")
	x.read("0.3", ".usage tbody td[title*='allocated but idle']")
	x.read("unknown", ".usage tbody") // nobody has measured the others' cards
	x.pictures("usage")
	x.click(".usage button", "By project")
	x.read("vit-small", ".usage tbody")
	if rows := eval[int](x, `document.querySelectorAll(".usage tbody tr").length`); rows < 2 {
		t.Errorf("%d projects", rows)
	}
	x.accessible()
	x.walk(fmt.Sprint("/runs/", run))
	x.read("(0.3 idle)", ".overview")
}
