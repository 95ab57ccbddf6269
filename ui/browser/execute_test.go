package browser

import (
	"context"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// count is how many experiments there are.
func (l *lab) count() (n int) {
	for range l.state.View().Experiments() {
		n++
	}
	return n
}

func TestExecute(t *testing.T) {
	l := furnished(t)
	x := l.open("/execute")
	x.see(".cm-content")

	t.Run("what is pasted anywhere lands in the editor", func(t *testing.T) {
		x.paste("project: pasted\n")
		x.read("project: pasted", ".cm-content")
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
	t.Run("the plan has as many as are made; Enter while Hangul is composed adds none, Ctrl+Enter does", func(t *testing.T) {
		x.click("button", "Templates")
		x.click(".menu button", "learning rate sweep")
		x.read("6 experiments", ".plan")
		before := l.count()
		eval[bool](x, `document.activeElement.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", ctrlKey: true, isComposing: true, bubbles: true })), true`)
		x.press("Ctrl+Enter")
		x.read("6 experiments queued", ".toasts")
		x.until(`document.querySelector(".toast").getBoundingClientRect().bottom < document.querySelector(".submit").getBoundingClientRect().top`)
		if n := l.count() - before; n != 6 {
			t.Errorf("%d experiments were made, the plan said 6", n)
		}
		x.click(".toast button", "Undo")
		x.read("Cancelled 6 experiments", ".toasts")
	})
	t.Run("Run here chooses exactly that GPU, and no option outlives its submission", func(t *testing.T) {
		x.goTo(clusterPage)
		x.click(".gpu a.button", "Run here")
		x.see(".cm-content")
		device := eval[string](x, `document.querySelector(".submit label button").innerText.trim()`)
		if device != "gpu-2:3" {
			t.Errorf("the free GPU is gpu-2:3, chosen is %q", device)
		}
		x.click(".submit input[type=number]:not(.amount)")
		x.write("3")
		x.click(".submit input[type=text]:not(.amount)")
		x.write("once")
		x.click("[name=preemptible]")
		eval[bool](x, `((s) => { s.value = "urgent"; return s.dispatchEvent(new Event("change", { bubbles: true })) })(document.querySelector(".submit select"))`)
		first := uint64(l.count() + 1)
		x.add("6 experiments queued")
		if s := l.asked(first); s.Device.Node != "gpu-2" || s.Priority != fsm.Urgent || s.Retries != 3 || s.Name != "once" || !s.Preemptible {
			t.Errorf("the options were not taken: %+v", s)
		}
		x.goTo(clusterPage)
		x.walk("/execute?device=gpu-2:3") // chosen, and never submitted
		x.read("gpu-2:3", ".submit")
		x.goTo("/execute")
		x.add("6 experiments queued")
		if s := l.asked(first + 6); s.Device.Node != "" || s.Priority != fsm.Normal || s.Retries != 0 || s.Name == "once" || s.Preemptible {
			t.Errorf("options have stuck: %+v", s)
		}
	})
	t.Run("a draft survives a reload, and a past submission is two clicks away", func(t *testing.T) {
		x.until(`JSON.parse(localStorage.getItem("draft")).config.includes("optimizer: [adam, sgd]")`)
		x.goTo("/execute")
		x.read("optimizer: [adam, sgd]", ".cm-content")
		x.click("button", "Recent")
		x.click(".menu button", "vit-small")
		x.read("vit(depth=12)", ".cm-content")
	})
}

func TestKeysAreCompleted(t *testing.T) {
	l := newLab(t)
	l.kit.Store(&spec.Inventory{Agents: map[string]spec.Agent{"supervised": {}}, Components: map[string][]string{"model": {"resnet18", "vit"}}})
	x := l.open("/execute")
	x.click(".cm-content")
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
	x.until(`JSON.parse(localStorage.getItem("draft")).config.replaceAll("\n\n", "\n") === "agent: supervised\nmodel: res\ncvlab:\n  priority: high"`)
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
	x.until(`JSON.parse(localStorage.getItem("draft")).config === "한"`)
}

func TestSearchFromItsTemplate(t *testing.T) {
	l := newLab(t)
	x := l.open("/execute")
	x.click("button", "Templates")
	x.click(".menu button", "search with early stopping")
	x.read("16 experiments", ".plan")
	x.read("adam, sgd", ".plan .search-plan")
	x.pictures("execute-search")
	x.add("16 experiments queued")

	// Its last trial has no values yet, so its clone is the whole search.
	x.walk("/execute?from=16")
	x.read("Clone of #16", ".origin")
	x.read("16 experiments", ".plan")
}

func TestViewerMayLookOnly(t *testing.T) {
	l := newLab(t)
	x := l.openAs("vera", fsm.Viewer, "/execute?template=sample")
	x.read("6 experiments", ".plan")
	x.allow("403")
	x.click(".submit .main")
	x.read("your token has the viewer role", ".toasts")
}
