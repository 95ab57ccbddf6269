//go:build full

package browser

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/fsm"
)

func TestCtrlKFindsEverything(t *testing.T) {
	l := night(t)
	l.apply("jun", &fsm.SaveReport{Title: new("Group meeting, 주간 보고")})
	x := l.open("/help") // a page that has loaded no experiments
	if eval[bool](x, `performance.getEntriesByType("resource").some((e) => e.name.endsWith("/results.js"))`) {
		t.Error("the search was loaded before anybody asked for it")
	}
	find := func(text string) {
		x.until(`!document.querySelector("dialog")`)
		x.press("Ctrl+k")
		x.see("dialog.finder input:focus")
		x.write(text)
	}
	// Enter is pressed immediately after the last letter, before any response arrives.
	for _, c := range [][2]string{
		{"#7", "/runs/7"}, {"8", "/runs/8"}, {"ablation", "/runs/9"}, {"#7 log", "/runs/7?tab=log"}, {"gpu-3", "/?machine=gpu-3"}, {"cifar", "/projects/cifar"},
		{"sweep seeds", fmt.Sprint("/projects/vit-small?sweep=", nightSweep)}, {"meeting", "/reports/1"}, {"timeline", "/timeline"}, {"new exp", "/execute"},
	} {
		find(c[0])
		x.hurry(func() { x.press("Enter") })
		x.until(fmt.Sprintf(`location.pathname + location.search === %q`, c[1]))
	}

	t.Run("from a field, and an action on an experiment", func(t *testing.T) {
		x.walk("/queue")
		x.click(".bar-top input")
		find("#7 retry")
		x.press("Enter")
		x.read("Requeued 1 run", ".toasts")
		if status := l.state.View().Experiment(nightFailed).Status; status != fsm.Pending {
			t.Errorf("it is %s", status)
		}
	})
	t.Run("odd texts find nothing and break nothing", func(t *testing.T) {
		find(`#99999 "100% <b>고양이`)
		x.read(`Search all runs for “#99999 "100% <b>고양이”`, "#found")
		x.press("Escape")
	})
	t.Run("by arrows and by mouse, in Korean", func(t *testing.T) {
		find("vit")
		x.read("Search the manual", "#found")
		x.accessible()
		x.pictures("finder")
		x.press("ArrowUp")
		x.read("Search the manual", "#found [aria-selected='true']")
		x.press("Escape")
		x.speak("ko")
		x.click(".rail .find")
		x.see("dialog.finder input:focus")
		x.write("다크")
		x.click("#found li", "테마: 다크")
		x.until(`document.documentElement.dataset.theme === "dark"`)
	})
}
