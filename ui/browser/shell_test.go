//go:build full

package browser

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm/spec"
)

func three(t *testing.T) *lab {
	t.Helper()
	return newLab(t, machine("gpu-1", "NVIDIA GeForce RTX 4090", 2, 24*gib), machine("gpu-2", "NVIDIA GeForce RTX 4090", 4, 24*gib), machine("gpu-3", "NVIDIA RTX A6000", 1, 48*gib))
}

// Everything that a browser fetches comes from the node, little of it, and nothing twice.
func TestFirstLoad(t *testing.T) {
	l := newLab(t)
	x := l.open("/")
	x.healthy("1 machine online", "Leader: gpu-1 · 1/1 voters")
	files := eval[[]string](x, `performance.getEntriesByType("resource").filter((e) => !new URL(e.name).pathname.startsWith("/api/") && !/\/(healthz|en\.json)$/.test(e.name)).map((e) => e.name)`)
	if len(files) > 6 { // and the document itself; the page does not wait for en.json
		t.Errorf("%d files for the first page: %v", len(files), files)
	}
	for _, f := range files {
		if !strings.HasPrefix(f, l.url) && !strings.HasPrefix(f, "data:") || strings.Contains(f, "editor") || strings.Contains(f, "korean") {
			t.Errorf("the first page loads %s", f)
		}
	}
	x.goTo("/")
	if again := eval[[]string](x, `performance.getEntriesByType("resource").filter((e) => /\.(js|css)$/.test(e.name) && e.responseStatus !== 304 && e.transferSize > 1000).map((e) => e.name)`); len(again) > 0 {
		t.Errorf("loaded a second time in full: %v", again)
	}
}

// A Korean reader loads no English texts, and so never sees them for a moment.
func TestKoreanFromTheStart(t *testing.T) {
	l := furnished(t)
	x := l.open("/queue")
	x.click(".rail button", "한국어")
	x.read("대기열", "h1")
	x.goTo("/queue")
	x.read("필요", ".why")
	if eval[bool](x, `performance.getEntriesByType("resource").some((e) => e.name.endsWith("/english.js"))`) {
		t.Error("the English texts were loaded")
	}
}

func TestKeyboard(t *testing.T) {
	l := newLab(t)
	x := l.open("/")
	x.press("g", "e")
	x.see(".cm-content")
	x.press("/")
	x.write("lr: 1/2")
	x.read("lr: 1/2", ".cm-content")
	x.goTo("/execute")
	x.see(".cm-content")
	x.press("Tab", "Enter") // past everything that stands before the editor
	x.until(`document.activeElement.matches(".cm-content")`)
	eval[bool](x, `document.activeElement.blur(), true`)
	x.press("g", "q")
	x.read("Nothing is running or pending")
	x.press("?")
	x.read("Move up in the queue", "dialog")
	x.press("Escape")
	x.until(`!document.querySelector("dialog")`)
	x.press("/")
	x.press("g", "e") // typed, not obeyed
	x.until(`location.pathname === "/queue" && document.querySelector("input[type=search]").value === "ge"`)

	// The same keys on a Korean layout, and while Hangul is composed.
	eval[bool](x, `document.activeElement.blur(), document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ㅎ", code: "KeyG", isComposing: true, bubbles: true })), document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ㅊ", code: "KeyC", isComposing: true, bubbles: true }))`)
	if path := eval[string](x, "location.pathname"); path != "/queue" {
		t.Errorf("composing Hangul led to %s", path)
	}
	eval[bool](x, `document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ㅎ", code: "KeyG", bubbles: true, cancelable: true })), document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ㅊ", code: "KeyC", bubbles: true, cancelable: true })), true`)
	x.until(`location.pathname === "/"`)
}

// The leader dies while somebody works: nothing goes blank, and what is clicked meanwhile happens once.
func TestElection(t *testing.T) {
	l := three(t)
	x := l.open("/execute?template=sample")
	x.allow("503")
	x.read("6 runs", ".plan")
	old := l.Leader
	l.change(func() { l.Leader = "" })
	x.read("Electing a leader…", ".pill")
	x.click(".submit .main")
	x.read("Waiting for a leader", ".toasts")
	if l.count() != 0 {
		t.Error("something was queued without a leader")
	}
	x.see(".cm-content")
	l.change(func() { l.Leader, l.Term = l.state.View().FindNode("gpu-2").ID, 8 })
	x.healthy("3 machines online", "Leader: gpu-2 · 3/3 voters")
	x.read("6 runs queued", ".toasts")
	if n := l.count(); n != 6 {
		t.Errorf("one click made %d experiments, want 6", n)
	}

	// Without a majority the page says so, why, and what can still be done.
	l.change(func() {
		l.Leader, l.Trouble = "", "gpu-2 and gpu-3 do not answer, so nothing can be changed"
		for n := range l.state.View().Nodes() {
			l.Offline[n.ID] = n.ID != old
		}
	})
	x.read("Read-only · 1 of 3 voters online", ".pill")
	x.read("gpu-2 and gpu-3 do not answer", ".banner")
	x.read("Runs in progress continue", ".banner")
	x.until(`document.querySelector(".submit .main").getAttribute("aria-disabled") === "true" && document.querySelector(".submit .main").title.includes("gpu-2 and gpu-3")`)
}

// The node that served the page dies and comes back; what happened meanwhile is there without a reload, once.
func TestNodeOfThePageDies(t *testing.T) {
	l := three(t)
	x := l.open("/queue")
	x.allow("ERR_", "Failed to fetch", "net::")
	x.read("Nothing is running or pending")
	x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters") // it knows the other machines from now on
	addr := l.http.Listener.Addr().String()
	l.stop()
	began := time.Now()
	x.read("Reconnecting", ".pill")
	x.read("Data was last updated", ".banner")
	t.Logf("said after %s", time.Since(began).Round(100*time.Millisecond))
	x.until(`document.querySelector(".banner a[href='http://gpu-2.lab:8000/queue']")`)
	for i := range 3 {
		l.submit("minji", cpuConfig+fmt.Sprintf("n: %d\n", i), noOptions())
	}
	l.serve(addr)
	x.healthy("3 machines online", "Leader: gpu-1 · 3/3 voters")
	x.read("Active 3", ".tabs")
	x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']").length === 3`)
}

// Browsers open six connections to a site over plain HTTP. The tabs share one for the news, so the tenth still works; where there is
// no shared worker, only the tabs that are looked at have one.
func TestManyTabs(t *testing.T) {
	l := newLab(t)
	l.browser = windowed
	x := l.open("/queue")
	x.read("Nothing is running or pending")
	tabs := func() {
		t.Helper()
		before := l.count()
		eval[bool](x, `window.tabs = Array.from({ length: 9 }, () => open("/queue")), true`)
		tenth := `tabs[8].document.querySelector(".tabs [aria-current]")?.innerText.replace(/\s+/g, " ")`
		x.until(fmt.Sprintf(`%s === "Active %d"`, tenth, before))
		l.submit("minji", cpuConfig, noOptions())
		x.until(fmt.Sprintf(`%s === "Active %d"`, tenth, before+1))
		if n := len(l.streams()); n != 1 {
			t.Errorf("ten tabs hold %d streams, want 1", n)
		}
		eval[bool](x, `tabs.forEach((w) => w.close()), true`)
		x.read(fmt.Sprintf("Active %d", before+1), ".tabs") // is looked at again
	}
	tabs()
	l.change(func() { l.line.workerless = true })
	x.allow("404", "worker script")
	x.goTo("/queue")
	tabs()
}

func noOptions() spec.Request { return spec.Request{} }
