//go:build full

package browser

import (
	"context"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
)

// count is how many experiments there are.
func (l *lab) count() (n int) {
	for range l.state.View().Experiments() {
		n++
	}
	return n
}

// clearConfig empties the editor, which opens with an example.
func (x *tab) clearConfig() {
	x.t.Helper()
	x.click(".cm-content")
	x.press("Ctrl+a", "Delete")
	x.configIs("")
}

// configIs waits until the draft has exactly this text.
func (x *tab) configIs(text string) {
	x.t.Helper()
	x.until(`JSON.parse(Object.entries(localStorage).find(([key]) => key.startsWith('draft "'))?.[1] ?? null)?.config === ` + quoted(text))
}

func TestExecute(t *testing.T) {
	l := furnished(t)
	x := l.open("/execute")
	x.see(".cm-content")

	t.Run("a config that is pasted anywhere replaces the example", func(t *testing.T) {
		x.paste("project: pasted\n")
		x.configIs("project: pasted\n")
		x.until(`document.activeElement.matches(".cm-content")`)
		x.press("Ctrl+a")
		x.press("Delete")
	})
	t.Run("a mistake is marked where it is, and nothing can be queued", func(t *testing.T) {
		x.click(".cm-content")
		x.write("project: vit\nlr: [0.1, 0.01\n")
		x.see(".cm-lint-marker-error")
		x.read("Invalid config", ".plan")
		x.read("Line", ".plan")
		// The plan may still be that of an unfinished text.
		x.until(`document.querySelector(".submit .main").title.includes("Invalid config")`)
		before := l.count()
		x.press("Ctrl+Enter")
		x.read("Invalid config", ".toasts")
		if l.count() != before {
			t.Error("a config with a mistake was queued")
		}
	})
	t.Run("identical runs need a confirmation", func(t *testing.T) {
		x.clearConfig()
		x.paste("seed: [1, 2]\ncvlab: {command: train}\n")
		x.read("would be identical", ".plan")
		before := l.count()
		x.press("Ctrl+Enter")
		x.read("{--seed}", "dialog[open]")
		x.press("Escape")
		if l.count() != before {
			t.Error("identical runs were queued without a confirmation")
		}
	})
	t.Run("the plan has as many as are made; Enter while Hangul is composed adds none, Ctrl+Enter does", func(t *testing.T) {
		x.click("button", "Templates")
		x.click(".menu button", "learning rate sweep")
		x.read("6 runs", ".plan")
		before := l.count()
		eval[bool](x, `document.activeElement.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", ctrlKey: true, isComposing: true, bubbles: true })), true`)
		x.press("Ctrl+Enter")
		x.read("6 runs queued", ".toasts")
		x.until(`document.querySelector(".toast").getBoundingClientRect().bottom < document.querySelector(".submit").getBoundingClientRect().top`)
		if n := l.count() - before; n != 6 {
			t.Errorf("%d experiments were made, the plan said 6", n)
		}
		x.click(".toast button", "Undo")
		x.read("Cancelled 6 runs", ".toasts")
	})
	t.Run("Run here chooses exactly that GPU, which applies to one submission only", func(t *testing.T) {
		x.goTo(clusterPage)
		x.click(".gpu a.button", "Run here")
		x.see(".cm-content")
		device := eval[string](x, `document.querySelector("[name=gpus]").value`)
		if device != "gpu-2:3" {
			t.Errorf("the free GPU is gpu-2:3, chosen is %q", device)
		}
		x.click(".options summary")
		x.click("[name=retries]")
		x.write("3")
		x.click(".options [name=name]")
		x.write("once")
		x.click("[name=preemptible]")
		x.choose("[name=priority]", "urgent")
		x.read("priority: urgent", ".cm-content")
		first := uint64(l.count() + 1)
		x.add("6 runs queued")
		if s := l.asked(first); s.Device.Node != "gpu-2" || s.Priority != fsm.Urgent || s.Retries != 3 || s.Name != "once" || !s.Preemptible {
			t.Errorf("the options were not taken: %+v", s)
		}
		x.goTo(clusterPage)
		x.walk("/execute?device=gpu-2:3") // chosen, and never submitted
		x.until(`document.querySelector("[name=gpus]").value === "gpu-2:3"`)
		x.goTo("/execute")
		x.add("6 runs queued")
		if s := l.asked(first + 6); s.Device.Node != "" || s.Name == "once" || s.Priority != fsm.Urgent {
			t.Errorf("want only the options in the config to stay: %+v", s)
		}
	})
	t.Run("a draft survives a reload, and a past submission is one click away", func(t *testing.T) {
		x.until(`JSON.parse(localStorage.getItem('draft "minji"')).config.includes("optimizer: [adam, sgd]")`)
		x.goTo("/execute")
		x.read("optimizer: [adam, sgd]", ".cm-content")
		x.click(".recent a", "vit-small")
		x.read("vit(depth=12)", ".cm-content")
	})
}

func TestExecuteForm(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	ready := func() { x.until(`document.querySelector(".submit .main").ariaDisabled === "false"`) }
	retype := func(config string) {
		x.clearConfig()
		x.paste(config)
		x.configIs(config)
	}
	shows := func(name, value string) {
		x.until(`((e) => !e.matches(":disabled") && e.value === ` + quoted(value) + `)(document.querySelector(".options [name=` + name + `]"))`)
	}

	// The example runs as it is.
	x.read("Starts now", ".submit")
	ready()
	x.pictures("execute-form")
	x.submitUntouched("pages/execute/form.tsx", ".options", "experiments", "batches")
	x.click(".recent a", "#1")
	x.read("Rerun of #1", ".origin")
	x.click(".origin > .row button") // the submission of a rerun would empty the editor

	const config = "# mine\ndevice: [0, 1]\nlr: 0.1  # tuned\ncvlab:\n    command: train\n    time_limit: 90m  # enough\n    priority: low\n    environment: vision\n# end\n"
	retype(config)
	for name, value := range map[string]string{"gpus": "device: [0, 1]", "time_limit": "90m", "priority": "low", "environment": "vision"} {
		shows(name, value)
	}
	x.read("time limit 1h 30m", ".plan")
	ready()
	x.submitUntouched("pages/execute/form.tsx", ".options", "experiments", "batches")
	x.read("#2 queued", ".toasts")
	if s := l.asked(2); s.Config != config || s.Device.Count != 2 || s.Priority != fsm.Low || s.Environment != "vision" {
		t.Errorf("the untouched form submitted %+v", s)
	}

	x.choose("[name=gpus]", "2")
	x.choose("[name=priority]", "normal")
	x.click("[name=time_limit]")
	x.press("Ctrl+a", "Delete")
	x.write("2h")
	x.configIs("# mine\nlr: 0.1  # tuned\ncvlab:\n    command: train\n    time_limit: 2h  # enough\n    environment: vision\n    gpus: 2\n# end\n")

	for _, c := range []struct{ before, gpus, after string }{
		{"a: 1", "2", "a: 1\ncvlab:\n  gpus: 2"},
		{"a: 1\ncvlab:\n  gpus: 2\n", "1", "a: 1\n"},
		{"cvlab: {gpus: 2, command: a} # c\n", "1", "cvlab: {command: a} # c\n"},
		{"cvlab:\n  command: |\n    a\n\nb: 1\n", "0", "cvlab:\n  command: |\n    a\n  gpus: 0\n\nb: 1\n"},
		{"device: gpu-1:0 # fast\n", "2", "device: gpu-1 # fast\ncvlab:\n  gpus: 2\n"},
		{`{"a": 1}`, "2", `{"a": 1, "cvlab": {"gpus": 2}}`},
	} {
		retype(c.before)
		x.settle() // the form shows the new config
		x.choose("[name=gpus]", c.gpus)
		x.configIs(c.after)
	}

	// The form does not guess where a broken config ends.
	retype("lr: [0.1,\n")
	x.see(".options fieldset:disabled")

	// A script has no cvlab block: the form shows its #SBATCH values, and overrides them in the request.
	const script = "#!/bin/bash\n#SBATCH --gres=gpu:1\n#SBATCH --time=3:00:00\ntrain\n"
	retype(script)
	x.until(`document.querySelector("[name=time_limit]").placeholder.startsWith("3h")`)
	shows("gpus", "1")
	x.choose("[name=gpus]", "2")
	x.press("Ctrl+Enter") // it waits for the plan
	x.read("#3 queued", ".toasts")
	if s := l.asked(3); s.Script != script || s.Device.Count != 2 || s.TimeLimit != fsm.Duration(3*time.Hour) {
		t.Errorf("the script was submitted as %+v", s)
	}
}

func TestKeysAreCompleted(t *testing.T) {
	l := newLab(t)
	l.kit.Store(&kitinfo.Inventory{Agents: map[string]kitinfo.Agent{"supervised": {}}, Components: map[string][]string{"model": {"resnet18", "vit"}}})
	x := l.open("/execute")
	x.clearConfig()
	x.until(`performance.getEntriesByType("resource").some((e) => e.name.endsWith("/api/queue/keys"))`)
	take := func(typed, offered string) {
		t.Helper()
		x.write(typed)
		x.read(offered, ".cm-tooltip-autocomplete [aria-selected]")
		x.press("Tab")
	}
	take("age", "agent")
	take("sup", "supervised")
	x.write("\nmodel: res\n") // Enter takes no suggestion
	take("cvl", "cvlab")
	x.write("prio")
	x.read("scheduling priority", ".cm-completionInfo")
	x.picture("completion")
	x.press("Tab")
	take("hi", "high")
	x.until(`JSON.parse(localStorage.getItem('draft "minji"')).config.replaceAll("\n\n", "\n") === "agent: supervised\nmodel: res\ncvlab:\n  priority: high"`)
	x.add("#1 queued")
	if got := l.asked(1).Priority; got != fsm.High {
		t.Errorf("the config asks for high, and got %s", got)
	}

	// The browser itself would replace a selection, with styles that the policy refuses.
	x.click(".cm-content")
	x.press("Ctrl+a")
	x.write("lr: [0.1,")
	x.read("Invalid config", ".plan")
	x.press("Ctrl+a")
	x.do(func(ctx context.Context) error {
		if _, err := chromedp.Call(ctx, input.ImeSetComposition, input.ImeSetCompositionParams{Text: "하", SelectionStart: 1, SelectionEnd: 1}); err != nil {
			return err
		}
		_, err := chromedp.Call(ctx, input.InsertText, input.InsertTextParams{Text: "한"})
		return err
	})
	x.until(`JSON.parse(localStorage.getItem('draft "minji"')).config === "한"`)
}

func TestSearchFromItsTemplate(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.click("button", "Templates")
	x.click(".menu button", "search with early stopping")
	x.read("16 runs", ".plan")
	x.read("adam, sgd", ".plan .search-plan")
	x.pictures("execute-search")
	x.add("16 runs queued")

	// Its last trial has no values yet, so its clone is the whole search.
	x.walk("/execute?from=16")
	x.read("Rerun of #16", ".origin")
	x.read("16 runs", ".plan")
}

func TestViewerMayLookOnly(t *testing.T) {
	l := newLab(t)
	x := l.openAs("vera", fsm.Viewer, "/execute?template=sample")
	x.read("6 runs", ".plan")
	x.allow("403")
	x.click(".submit .main")
	x.read("your token has the viewer role", ".toasts")
}
