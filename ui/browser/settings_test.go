package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
)

func TestSettings(t *testing.T) {
	l := newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib))
	x := l.open("/settings")
	x.read("minji")

	// A token is shown only once, and works.
	x.click(".tabs a", "Access")
	x.read("Join codes") // the tab before has a button of the same name
	x.click("button", "New token")
	x.see("dialog[open] input")
	x.write("sua")
	x.press("Enter")
	x.read("shown only once", "dialog[open]")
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
	x.click(".tabs a", "Machines")
	x.click(`tr[data-node="gpu-2"] button`)
	x.click(".menu button", "No new work")
	x.read("No new work, 0 running", `tr[data-node="gpu-2"]`)
	if !l.state.View().Node(machine("gpu-2", "", 0, 0).ID).Draining {
		t.Error("gpu-2 was not drained")
	}
	x.picture("machines")
	x.click(".tabs a", "People")
	x.read("gpu-2", ".audit") // who did what
	x.click(".tabs a", "About")
	x.read("1.0.0", "dt")

	// Who may not change anything is offered nothing that would fail.
	y := l.openAs("ben", fsm.Viewer, "/settings/machines")
	y.read("gpu-2", "td")
	if n := eval[int](y, `document.querySelectorAll("main td button, a[href='/add-machine'], a[href='/settings/tokens']").length`); n > 0 {
		t.Errorf("a viewer sees %d things to change", n)
	}
}

func TestAddMachine(t *testing.T) {
	l := newLab(t)
	x := l.open("/add-machine")
	x.click("button", "Make the command")
	x.read("CVLAB_JOIN_TOKEN=cvj1_join2_7kq492fd_check cvlab join ", ".command")
	x.read("Waiting for", ".steps .current")

	// The machine joins, and the page knows without being touched.
	n := machine("gpu-4", "NVIDIA GeForce RTX 4090", 2, 24*gib)
	l.apply("machinery", &fsm.Admit{Node: n, Access: "join2"})
	l.change(func() { l.devices[n.ID] = felt(n) })
	x.read("gpu-4 has joined")
	x.read("gpu-4 has 2 × NVIDIA GeForce RTX 4090, 24 GiB each")
	x.click("button", "Run a test experiment")
	x.read("Pending", ".trial")
	l.plan()
	x.read("Running", ".trial")
	l.finish(1, fsm.ClassCompleted, 0, "")
	x.read("gpu-4 works", ".trial")
	x.picture("add-machine")
	if v := l.state.View(); v.Attempt(v.Experiment(1).Token).Node != n.ID {
		t.Error("the test ran on another machine")
	}
}

// Signing in needs no script, says what is wrong, and leaves no code in the address bar.
func TestSignIn(t *testing.T) {
	l := newLab(t)
	x := l.open("/")
	x.allow("401")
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
	x.steps(chromedp.WaitVisible(`[role="alert"]`))
	x.read("That token or link is not valid", `[role="alert"]`)
	x.steps(chromedp.Navigate(l.url + l.srv.LoginLink()))
	x.read("works once")
	x.picture("signin")
	x.press("Enter") // the link needs one key, or one click
	x.steps(chromedp.WaitVisible("header.top h1"))
	if at := eval[string](x, `location.href`); at != l.url+"/" {
		t.Errorf("after signing in the address is %s", at)
	}
}

// Everybody finds what each person and project has used, month by month.
func TestUsagePage(t *testing.T) {
	l := furnished(t)
	run := l.running("vit-small")[0]
	a := l.state.View().Attempt(l.state.View().Experiment(run).Token)
	l.apply(a.Node, &fsm.ReportLoad{Node: a.Node, Runs: []fsm.AttemptLoad{{Token: a.Token, GPULoad: fsm.GPULoad{Measured: 2_000_000, Idle: 1_080_000}}}})
	x := l.open("/projects")
	x.click(".top a", "Usage")
	x.read("minji", ".usage tbody")
	x.read("0.3", ".usage tbody td[title*='did nothing']")
	x.read("unknown", ".usage tbody") // nobody has measured the others' cards
	x.picture("usage")
	x.dress(look{"ko", "light", 390})
	x.picture("usage-phone")
	x.dress(looks()[0])
	x.click(".usage button", "By project")
	x.read("vit-small", ".usage tbody")
	if rows := eval[int](x, `document.querySelectorAll(".usage tbody tr").length`); rows < 2 {
		t.Errorf("%d projects", rows)
	}
	x.accessible()
	x.walk(fmt.Sprint("/runs/", run))
	x.read("0.3 of them idle", ".overview")
}
