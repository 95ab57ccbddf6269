//go:build full

package browser

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

//go:embed testdata/axe.min.js
var axe string

// look is one way to see a page.
type look struct {
	language, theme string
	width           int64
}

func (k look) String() string { return fmt.Sprintf("%s-%s-%d", k.language, k.theme, k.width) }

// looks returns both themes and both languages at two widths. A theme changes only colors and a
// language only text, so their combination adds nothing. The order minimizes redrawing.
func looks() []look {
	return []look{
		{"en", "light", 1280}, {"ko", "light", 1280}, {"ko", "light", 390},
		{"en", "light", 390}, {"en", "dark", 390}, {"en", "dark", 1280},
	}
}

// dress shows the page as somebody else sees it, without loading it again.
func (x *tab) dress(k look) {
	x.t.Helper()
	x.steps(chromedp.EmulateViewport(k.width, 900))
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: k.theme}}})
		return err
	})
	eval[bool](x, fmt.Sprintf(`localStorage.setItem("language", %q), dispatchEvent(new StorageEvent("storage", { key: "language", newValue: %q }))`, k.language, k.language))
	x.until(fmt.Sprintf("document.documentElement.lang === %q && innerWidth === %d", k.language, k.width))
	x.settle()
}

// accessible looks at the page, or the dialog that is open, in every look: axe finds nothing,
// nothing is wider than the window or cut off, and in Korean no text is English.
func (x *tab) accessible() {
	x.t.Helper()
	if !eval[bool](x, `"axe" in window`) {
		eval[bool](x, axe+"; true")
	}
	for _, k := range looks() {
		x.dress(k)
		x.examine(k)
		if wide := eval[float64](x, `document.documentElement.scrollWidth`); wide > float64(k.width) {
			x.t.Errorf("%s: the page is %v pixels wide", k, wide)
		}
		if k.language != "ko" {
			continue
		}
		if !eval[bool](x, `fetch("/ko.json").then((r) => r.json()).then(() => new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(true)))))`) {
			x.t.Errorf("%s: there is no Korean of what the cluster says", k)
		}
		for _, text := range eval[[]string](x, englishLeft) {
			x.t.Errorf("%s: still English, or not marked so: %s", k, text)
		}
		for _, text := range eval[[]string](x, cutOff) {
			x.t.Errorf("%s: cut off: %s", k, text)
		}
	}
	x.dress(looks()[0])
}

// examine runs axe on the open dialog, or else on the page. It checks only colors in the dark
// theme, and skips the slow contrast check in Korean, which has the same colors as English.
func (x *tab) examine(k look) {
	x.t.Helper()
	only := ""
	switch {
	case k.theme == "dark":
		only = `runOnly: ["color-contrast", "link-in-text-block"],`
	case k.language == "ko":
		only = `rules: { "color-contrast": { enabled: false } },`
	}
	for _, found := range eval[[]string](x, `axe.run(document.querySelector("dialog[open]") ?? document, { `+only+` reporter: "no-passes", selectors: false, preload: false })
		.then((r) => r.violations.flatMap((v) => v.nodes.slice(0, 3).map((n) => v.id + ": " + n.html.slice(0, 160) + " — " + (n.any[0] ?? n.all[0] ?? n.none[0])?.message)))`) {
		x.t.Errorf("%s: %s: %s", eval[string](x, "location.pathname + location.search"), k, found)
	}
}

// cutOff finds texts that end where their box does, without the dots that say so.
const cutOff = `[...document.querySelectorAll("body :not(.unseen, svg *, select, option)")].filter((e) => {
	if (e.scrollWidth <= e.clientWidth + 1 || !e.checkVisibility() || ![...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim())) return false;
	const s = getComputedStyle(e);
	return ["hidden", "clip"].includes(s.overflowX) && s.textOverflow !== "ellipsis" && s.clipPath === "none"; // what is clipped away is only heard
}).map((e) => e.innerText.slice(0, 80))`

// englishLeft finds texts with small English words. Flags, names of runs, code and what is marked
// as English may have them.
const englishLeft = `(() => {
	const out = [], walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	while (walk.nextNode()) {
		const at = walk.currentNode.parentElement, text = walk.currentNode.data.trim();
		if (/\b(the|is|are|was|has|have|of|it|its|not|no|on|by|to|with|now|until)\b/.test(text.replace(/--[a-z-]+/g, "")) && at.checkVisibility() &&
			!at.closest("[lang=en], pre, code, kbd, textarea, .cm-editor, .log, a[href*='/runs/'], h1")) out.push(text.slice(0, 120));
	}
	return out;
})()`

// picture keeps what is seen as PNG in $CVLAB_PICTURES; without it, nothing is kept.
func (x *tab) picture(name string) {
	dir := os.Getenv("CVLAB_PICTURES")
	if dir == "" {
		return
	}
	ctx, cancel := context.WithTimeout(x.ctx, patience)
	defer cancel()
	data, err := chromedp.Run(ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, name+".png"), data, 0o644)
	}
	if err != nil {
		x.t.Log("picture:", err)
	}
}

// pictures keeps what is seen at the widths of a desktop, a small laptop and a phone, in both
// themes and both languages.
func (x *tab) pictures(name string) {
	x.t.Helper()
	if os.Getenv("CVLAB_PICTURES") == "" {
		return
	}
	for _, k := range []look{{"en", "light", 1440}, {"ko", "dark", 1024}, {"en", "dark", 390}, {"ko", "light", 390}} {
		x.dress(k)
		x.picture(name + "-" + k.String())
	}
	x.dress(looks()[0])
}
