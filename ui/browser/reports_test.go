//go:build full

package browser

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// giveSamples adds an image for each of three epochs to every started experiment of a project.
func (l *lab) giveSamples(project string) {
	for e := range l.state.View().Experiments() {
		if e.Project != project || e.Token.IsZero() {
			continue
		}
		files := map[string]written{}
		for epoch := 1; epoch <= 3; epoch++ {
			picture := image.NewRGBA(image.Rect(0, 0, 64, 48))
			for i := range 64 * 48 {
				picture.Set(i%64, i/64, color.RGBA{uint8(i % 64 * 4), uint8(e.ID * 37), uint8(i / 64 * epoch * 2), 255})
			}
			var b bytes.Buffer
			if err := png.Encode(&b, picture); err != nil {
				l.t.Fatal(err)
			}
			files[fmt.Sprintf("samples/epoch_%d.png", epoch)] = written{data: b.String(), at: time.Now()}
		}
		l.change(func() { l.files[e.Token] = files })
	}
}

// reportPictures saves screenshots of a report page at the widths that accessible does not check.
func (x *tab) reportPictures(name string) {
	if os.Getenv("CVLAB_PICTURES") == "" {
		return
	}
	for _, k := range []look{{"en", "light", 1440}, {"ko", "dark", 1024}, {"ko", "light", 390}} {
		x.dress(k)
		x.settle()
		x.picture(name + "-" + k.String())
	}
	x.dress(looks()[0])
}

func TestAReportForTheGroupMeeting(t *testing.T) {
	l := study(t)
	l.giveSamples("vit-small")
	x := l.openAs("minji", fsm.Member, "/reports/new?project=vit-small")
	drawn := func(lines int) {
		x.until(fmt.Sprintf(`document.querySelector(".report-text .u-over").dataset.lines === "%d"`, lines))
	}
	drawn(8)
	x.read("Top 20 of 24 runs, by highest val_acc", ".report-text")
	x.see(".report-samples img")

	// An error is shown with its line number, and its button jumps to that line.
	x.press("Ctrl+End")
	x.write("- 학습률 0.0003 <b>채택</b>\r\r```table\rsweep: 13\rcolumn: lr\r```\r")
	x.read("did you mean columns?", ".report-problems")
	// The preview follows the caret.
	x.until(`document.querySelector(".report-mistake").getBoundingClientRect().bottom <= innerHeight`)
	x.click(".report-problems button", "Line 24")
	x.until(`(a => a === document.activeElement && a.value.slice(a.selectionStart, a.selectionEnd) === "column: lr")(document.querySelector("textarea"))`)
	x.reportPictures("report-editor")
	x.accessible()
	x.click(".report-problems button", "Line 24")
	x.until(`document.activeElement.name === "text"`)
	x.write("columns: lr, wd, last.train_loss")
	x.read("last.train_loss", ".report-text thead")

	// A button inserts a block after the one that contains the caret.
	x.click(".report-editor button", "Chart")
	x.click("dialog label", "train_loss")
	x.click("dialog [name=top]")
	x.write("3")
	x.picture("report-insert")
	x.examine(looks()[0])
	x.click("dialog button.main")
	x.until("document.querySelector('textarea').value.includes('train_loss\\n```\\n\\n```chart\\nproject: vit-small\\ntop: 3\\nmetrics: train_loss\\n```')")

	// Untouched, the form inserts a block with only the last choice of experiments.
	x.click(".report-editor button", "Table")
	x.submitUntouched("pages/reports/insert.tsx", "dialog form")
	x.until("document.querySelector('textarea').value.includes('metrics: train_loss\\n```\\n\\n```table\\nproject: vit-small\\n```')")

	// The draft survives leaving the page, and the list links back to it.
	x.goTo("/reports")
	x.click(".report-drafts a", "vit-small")
	x.read("Top 3 of 24", ".report-text")
	x.press("Ctrl+s")
	x.until(`location.pathname === "/reports/1"`)
	x.read("학습률 0.0003 <b>채택</b>", ".report-text li")
	drawn(8)
	x.read("Fit best", ".report-text button") // the y axis hides no run
	x.reportPictures("report")
	x.accessible()

	x.size(390, 844)
	x.goTo("/reports/1")
	drawn(8)
	x.see(".report-samples img")
	if shift, moved := x.layoutShift(); shift > mostShift {
		t.Errorf("the layout shifts by %.3f on a phone: %v", shift, moved)
	}

	// The page updates when the experiments change.
	running := l.state.View().Experiment(31)
	l.apply("machinery", &fsm.Measure{Node: l.state.View().Attempt(running.Token).Node, Runs: []fsm.Measured{{
		Token: running.Token, Results: fsm.Results{Metrics: []fsm.Metric{{Name: "val_acc", Last: 0.9876, Max: 0.9876}}},
	}}})
	x.read("0.9876", ".report-text tbody tr:first-child strong")

	// The exported file shows the same content when opened from disk.
	file := filepath.Join(t.TempDir(), "report.html")
	if err := os.WriteFile(file, l.download(eval[string](x, `document.querySelector(".top a[download]").href`)), 0o600); err != nil {
		t.Fatal(err)
	}
	x.steps(chromedp.Navigate("file://" + file))
	x.read("0.9876", "tbody tr:first-child strong")
	x.until(`document.querySelectorAll("figure:first-child .line").length === 8 + 3 && document.images.length === 4 && [...document.images].every((i) => i.naturalWidth === 64)`)
	x.until(`document.scripts.length === 0 && performance.getEntriesByType("resource").length === 0`)
	x.size(1100, 2300)
	x.picture("report-export")
}

func TestOnlyTheAuthorExportsPrivateRuns(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "cvlab: {command: train}", spec.Request{Project: "thesis", Name: "canary"})
	l.apply("minji", &fsm.SetReaders{Project: "thesis", Add: []string{"minji", "jun"}})
	l.apply("minji", &fsm.SaveReport{Title: new("Week"), Text: new("```table\nproject: thesis\n```")})
	x := l.openAs("minji", fsm.Member, "/reports/1")
	export := func(within, link string) string {
		x.read(link, within)
		return string(l.download(eval[string](x, `document.querySelector(`+quoted(within+" a[href*='/export']")+`).href`)))
	}
	exportWithoutSaving := func() {
		eval[bool](x, `addEventListener("click", (e) => e.preventDefault()), true`)
		x.click(".top a", "Export HTML")
		x.read("The export omits the private runs of thesis", ".toasts")
	}
	exportWithoutSaving()
	if strings.Contains(export(".top", "Export HTML"), "canary") || !strings.Contains(export(".toasts", "Export with private runs"), "canary") {
		t.Error("want the private run only in the export that includes it")
	}
	x.click(".top [aria-haspopup]")
	x.read("Export with private runs", ".menu")

	x.become("jun", fsm.Member)
	x.reload()
	exportWithoutSaving()
	x.until(`!document.querySelector(".toasts a")`)
}

func (l *lab) download(address string) []byte {
	l.t.Helper()
	r, err := http.NewRequestWithContext(l.t.Context(), http.MethodGet, address, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	r.AddCookie(l.session("minji", fsm.Member))
	r.Close = true
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		l.t.Fatal(err)
	}
	defer func() { _ = answer.Body.Close() }()
	data, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK {
		l.t.Fatal(answer.Status, err)
	}
	return data
}

// This test uses only the keyboard, in Korean.
func TestTwoPeopleEditOneReport(t *testing.T) {
	l := newLab(t)
	x := l.openAs("minji", fsm.Member, "/queue")
	x.allow("412")
	x.dress(look{"ko", "light", 1280})
	text := func() string { return l.state.View().Report(1).Text }
	edit := func() {
		x.see(".report-page")
		x.press("e")
		x.until(`document.activeElement.name === "text"`)
	}
	other := func(text string) {
		l.apply("jun", &fsm.SaveReport{ID: 1, Text: &text, Seen: l.state.View().Report(1).Revision})
	}
	x.press("g", "r")
	x.read("아직 보고서가 없습니다")
	x.press("n")
	x.until(`document.activeElement.name === "title"`)
	x.write("주간 회의")
	x.press("Tab", "Tab", "Space", "Tab", "Tab", "Tab", "Tab")
	x.write("하나\r\r둘\r\r셋")
	x.press("Ctrl+Enter")

	edit()
	other("첫째\n\n둘\n\n셋")
	x.press("Ctrl+End")
	x.write(" 넷")
	x.press("Ctrl+Enter")
	x.read("jun 님이 저장한 내용과 합쳤습니다", ".toasts")
	edit()
	if text() != "첫째\n\n둘\n\n셋 넷\n" {
		t.Fatalf("merged into %q", text())
	}

	other("준의 첫째\n\n둘\n\n셋 넷\n")
	x.press("Ctrl+Home")
	x.write("민지의 ")
	x.press("Ctrl+Enter")
	x.read("충돌 1곳", ".banner")
	x.until(`document.querySelector("textarea").value.startsWith("<<<<<<< minji\n민지의 첫째\n=======\n준의 첫째\n>>>>>>> jun\n")`)
	x.press("Ctrl+Enter") // jumps to the conflict instead of saving
	x.until(`(a => a.selectionStart === 0 && a.selectionEnd === 13)(document.activeElement)`)
	if strings.Contains(text(), "민지") {
		t.Fatalf("a conflict was saved: %q", text())
	}
	eval[bool](x, `(a => a.setSelectionRange(0, a.value.indexOf("\n\n둘")))(document.activeElement), true`)
	x.write("모두의 첫째")
	x.press("Ctrl+Enter")
	x.read("모두의 첫째", ".report-page .report-text")

	x.see(".top [aria-haspopup]")
	eval[bool](x, `document.querySelector(".top [aria-haspopup]").focus(), true`)
	x.press("Enter")
	x.see(".menu button:focus")
	x.press("End", "Enter")
	x.read("아직 보고서가 없습니다")
	x.read("삭제됨: 주간 회의", ".toasts")
	x.press("Ctrl+z")
	x.read("주간 회의", ".table")
	x.reportPictures("reports")
	x.accessible()
}

func TestAViewIsSavedForTheLab(t *testing.T) {
	l := newLab(t)
	l.submit("minji", "project: cats\ncvlab: {command: python train.py}\n", spec.Request{})
	x := l.openAs("minji", fsm.Member, "/queue")
	x.allow("409")
	menu := func(item string) {
		x.click("button:has(.viewname)")
		x.click(".menu button", item)
	}
	saveForLab := func(name string) {
		menu("Save view")
		x.see("dialog input:focus")
		x.write(name)
		x.click("dialog label", "Everyone in the lab")
		x.picture("view-for-the-lab")
		x.press("Enter")
	}
	// A saved view that an earlier version stored in the browser.
	eval[bool](x, `localStorage.setItem("views queue", JSON.stringify([{ name: "old", query: "?find=old" }])), true`)
	x.goTo("/queue?find=cats")
	saveForLab("고양이")
	x.read("고양이", ".viewname")
	menu("old")
	x.until(`location.search.includes("find=old")`)

	cookie := l.session("jun", fsm.Member)
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, network.SetCookie, network.SetCookieParams{Name: cookie.Name, Value: cookie.Value, URL: l.url})
		return err
	})
	eval[bool](x, `localStorage.clear(), true`)
	x.goTo("/queue?find=dogs")
	saveForLab("고양이")
	x.read("minji already saved a view named 고양이", "dialog")
	x.accessible()
	x.press("Escape")
	menu("고양이 (shared by minji)")
	x.until(`location.search.includes("find=cats")`)

	// A personal view can be shared with the lab later, then removed from it and restored.
	menu("Save view")
	x.see("dialog input:focus")
	x.write("mine")
	x.press("Enter")
	menu("Share with the lab: mine")
	x.read("Shared with the lab", ".toasts")
	x.goTo("/queue?find=cats")
	x.read("mine", ".viewname")
	menu("Delete mine")
	x.read("고양이", ".viewname")
	x.read("Deleted “mine”", ".toasts")
	x.press("Ctrl+z")
	x.read("mine", ".viewname")
}
