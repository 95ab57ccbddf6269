//go:build full

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// Who reads Korean reads nothing English of the cluster: why things wait, how they failed, what was refused, what is to be looked
// after. What programs printed and people wrote stays, and is marked.
func TestWhatTheClusterSaysIsKorean(t *testing.T) {
	l := furnished(t)
	lost := l.running("vit-small")[0]
	l.finish(lost, fsm.ClassNodeLost, 255, "")
	l.submit("jun", segConfig, spec.Request{Device: "gpu-2:1"})
	x := l.open("/")
	x.allow("/api/tokens") // of what is refused
	x.dress(look{"ko", "light", 1280})
	own := []string{"loss is NaN at epoch 3", "CUDA out of memory. Tried to allocate 2.50 GiB", "after Friday's deadline"}
	for _, at := range []struct {
		path, shows, within string
		open                func(*tab)
	}{
		{path: "/", shows: "cvlab 외부", within: ".gpu"},
		{path: "/queue", shows: "GPU", within: ".why"},
		{path: "/queue", shows: "gpu-3", within: "dialog .reasons", open: clicks(".why", "gpu-1")},
		{path: "/queue?state=failed", shows: own[0], within: ".table"},
		{path: fmt.Sprintf("/runs/%d", lost), shows: "vit-small", within: ".about"},
		{path: "/runs/1", shows: own[0], within: ".failure"},
		{path: "/execute", shows: "행", within: ".places", open: func(x *tab) {
			x.clearConfig()
			x.write("project: x\nlr: [0.1, 0.01\n")
		}},
		{path: "/?details=1", shows: "한 대는 고장 나도", within: ".box"},
		{path: "/settings/tokens", shows: "user", within: ".toasts", open: func(x *tab) {
			x.click(".box button.main")
			x.see("dialog[open] input")
			x.write(" ")
			x.press("Enter")
		}},
		{path: "/settings/audit", shows: "sua", within: ".audit"},
	} {
		x.walk(at.path)
		if at.open != nil {
			at.open(x)
		}
		x.read(at.shows, at.within)
		x.picture("korean" + strings.NewReplacer("/", "-", "?", "-", "=", "-").Replace(at.path))
		for _, text := range eval[[]string](x, markedEnglish) {
			if !slices.Contains(own, text) {
				t.Errorf("%s: still English: %s", at.path, text)
			}
		}
		if eval[bool](x, `!!document.querySelector("dialog")`) {
			x.press("Escape")
			x.until(`!document.querySelector("dialog")`)
		}
	}
}

// markedEnglish gives each text once that the page marks as English.
const markedEnglish = `[...new Set([...document.querySelectorAll("main [lang=en], dialog [lang=en], .toasts [lang=en]")].filter((e) => e.checkVisibility()).map((e) => e.innerText.trim()))]`
