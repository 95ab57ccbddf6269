//go:build full

package browser

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// settleScript waits until no request is pending and an obstacle function returns "", for three
// frames in a row. An effect runs a frame after its component was drawn, and may start a request.
// If the time runs out, the script returns what it was waiting for.
const settleScript = `(async (limit, obstacle) => {
	const frame = () => new Promise((done) => {
		requestAnimationFrame(() => setTimeout(done));
		if (document.hidden) setTimeout(done); // a hidden tab has no frames
	});
	const end = performance.now() + limit;
	for (let calm = 0; ; await frame()) {
		const pending = %t ? [] : globalThis.cvlabPending ?? [];
		const problem = pending.length ? "requests are pending: " + pending.join(", ") : obstacle();
		calm = problem ? 0 : calm + 1;
		if (calm === 3) return "";
		if (problem && performance.now() > end) return problem;
	}
})(%d, %s)`

// settle waits until the page has the responses to its requests, and has drawn them. Events are not
// requests: wait for what they change with see, read or until.
func (x *tab) settle() {
	x.t.Helper()
	if !x.hurried {
		x.settleFor("the page does not settle", `() => ""`)
	}
}

func (x *tab) settleFor(failure, obstacle string) {
	x.t.Helper()
	script := fmt.Sprintf(settleScript, x.hurried, scriptPatience.Milliseconds(), obstacle)
	if problem := evalAcrossDocuments[string](x, script); problem != "" {
		x.t.Fatalf("%s: %s\nthe page says: %s", failure, problem, x.summary())
	}
}

// hurry runs actions without waiting for pending requests, as a quick user would.
func (x *tab) hurry(actions func()) {
	x.hurried = true
	defer func() { x.hurried = false }()
	actions()
}

// aimScript is an obstacle function for a click. It leaves the target's place in window.aim.
const aimScript = `() => {
	const find = () => [...document.querySelectorAll(%s)].find((e) => e.checkVisibility() && e.innerText.includes(%s));
	const e = find();
	if (!e) return "it is not there";
	e.scrollIntoView({ block: "nearest" });
	const r = e.getBoundingClientRect();
	const at = [r.x + r.width / 2, r.y + r.height / 2];
	const top = document.elementFromPoint(...at);
	const before = window.aim?.at;
	const isHit = (target) => target === top || find()?.contains(target);
	const hasMoved = () => {
		const now = e.getBoundingClientRect();
		const isUnderMouse = now.left <= at[0] && at[0] <= now.right && now.top <= at[1] && at[1] <= now.bottom;
		return e.checkVisibility() && !isUnderMouse;
	};
	window.aim = { at, isHit, hasMoved };
	if (at.join() !== before?.join()) return "it moves";
	if (!top) return "it is outside the window";
	return e.contains(top) || top.contains(e) ? "" : "it is covered by " + top.cloneNode().outerHTML;
}`

// guardScript returns the place to click. If the target has moved by the time the mouse is pressed
// or released, it keeps the click from the page and sets aim.missed.
const guardScript = `((aim) => {
	aim.guard = new AbortController();
	const options = { capture: true, signal: aim.guard.signal };
	addEventListener("pointerdown", (e) => (aim.missed = !aim.isHit(e.target)), options);
	addEventListener("pointerup", () => (aim.missed ||= aim.hasMoved()), options);
	for (const type of ["pointerdown", "mousedown", "pointerup", "mouseup", "click"]) {
		addEventListener(type, (e) => {
			if (!aim.missed) return;
			e.preventDefault();
			e.stopImmediatePropagation();
		}, options);
	}
	return aim.at;
})(window.aim)`

// click clicks with the mouse on the first visible element of a selector; with a text, on the first
// that has it. It waits until the page has settled, and the element stands still and is not
// covered.
func (x *tab) click(selector string, text ...string) {
	x.t.Helper()
	const tries = 5
	failure := fmt.Sprintf("cannot click %s %q", selector, text)
	for range tries {
		x.settleFor(failure, fmt.Sprintf(aimScript, quoted(selector), quoted(strings.Join(text, ""))))
		at := eval[[]float64](x, guardScript)
		if x.firefox != nil {
			x.do(func(ctx context.Context) error { return x.firefox.click(ctx, at[0], at[1]) })
		} else {
			x.steps(chromedp.MouseClickXY(at[0], at[1]))
		}
		if missed := evalAcrossDocuments[bool](x, `window.aim?.guard.abort(), !!window.aim?.missed`); !missed {
			return
		}
	}
	x.t.Fatalf("%s: it moved away from the mouse %d times", failure, tries)
}

func TestActionsWaitForResponses(t *testing.T) {
	l := newLab(t)
	x := l.open("/help")
	eval[bool](x, `((real) => {
		window.answered = 0;
		window.fetch = async (...request) => {
			const response = await real(...request);
			for (let i = 0; i < 20; i++) await new Promise(requestAnimationFrame);
			if (request[0].startsWith("/api/usage")) answered++;
			return response;
		};
		return true;
	})(fetch)`)
	x.click(".rail a", "Usage")
	x.press("Escape")
	if eval[int](x, `answered`) == 0 {
		t.Error("a key was pressed before the page had its data")
	}
}

func TestAClickFollowsItsTarget(t *testing.T) {
	l := newLab(t)
	x := l.open("/help")
	// The button moves at the last moment, when the place of the first click is already chosen.
	eval[bool](x, `(() => {
		window.clicked = [];
		for (const id of ["decoy", "target"]) {
			const button = Object.assign(document.createElement("button"), { id, onclick: () => clicked.push(id) });
			button.style.cssText = "position: fixed; z-index: 9999; left: 400px; top: 400px";
			document.body.append(button);
		}
		const real = AbortController;
		window.AbortController = function () {
			window.AbortController = real;
			document.querySelector("#target").style.top = "600px";
			return new real();
		};
		return true;
	})()`)
	x.click("#target")
	if got := eval[string](x, `clicked.join()`); got != "target" {
		t.Errorf("clicked %q, want only the target", got)
	}
}

func TestAClickIsRepeatedIfItsTargetMovesWhilePressed(t *testing.T) {
	l := newLab(t)
	x := l.open("/help")
	eval[bool](x, `(() => {
		window.clicks = 0;
		const button = Object.assign(document.createElement("button"), { id: "target", onclick: () => clicks++ });
		button.style.cssText = "position: fixed; z-index: 9999; left: 400px; top: 400px";
		button.onpointerdown = () => (button.style.top = "600px");
		document.body.append(button);
		return true;
	})()`)
	x.click("#target")
	if got := eval[int](x, `clicks`); got != 1 {
		t.Errorf("the target got %d clicks, want 1", got)
	}
}
