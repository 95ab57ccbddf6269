//go:build full

package browser

import (
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestClusterAndExecuteHoldStillOnAPhone(t *testing.T) {
	x := furnished(t).open("/help")
	x.size(390, 800)
	for path, last := range map[string][]string{clusterPage: {"vit lr=", "left", "3 pending"}, "/execute?from=7": {"Rerun of #7", "1 run", "vit(depth=12)"}} {
		x.goTo(path)
		for _, text := range last {
			x.read(text, ".body")
		}
		x.settle()
		shift, _ := x.layoutShift()
		t.Logf("%s: layout shift %.4f", path, shift)
		if shift > mostShift {
			t.Errorf("%s: the layout shift is %v", path, shift)
		}
	}
}

func TestClusterOf100Machines(t *testing.T) {
	var machines []fsm.Node
	for i := range 100 {
		machines = append(machines, machine(fmt.Sprintf("gpu-%d", i+1), "NVIDIA H100", 8, 80*gib))
	}
	l := newLab(t, machines...)
	busy := 0
	for i, gpus := range []int{8, 4, 4, 2, 1, 1} {
		user := []string{"sua", "jun", "minji", "tom", "ana", "하늘"}[i]
		l.submit(user, "cvlab: {command: train}\nseed: "+seedList(36), spec.Request{GPUs: &gpus})
		busy += 36 * gpus
	}
	l.plan()
	x := l.open("/help")
	x.size(1440, 900)
	began := time.Now()
	x.goTo(clusterPage)
	x.until(`document.querySelectorAll(".machine-grid a").length === 100`)
	t.Logf("100 machines of 8 GPUs are shown after %s", time.Since(began).Round(10*time.Millisecond))
	x.read(fmt.Sprintf("%d of 800 GPUs free", 800-busy), ".gpu-sum")
	x.read("8 GPUs now", ".gpu-sum")
	x.until(`document.querySelectorAll(".machine-grid .is-busy").length >= 216 && document.querySelectorAll(".machine-grid .is-free").length === ` + fmt.Sprint(800-busy))
	if !eval[bool](x, `document.querySelector(".machine-grid").getBoundingClientRect().bottom <= innerHeight`) {
		t.Error("the lab does not fit on one screen")
	}
	if n := eval[int](x, `performance.getEntriesByType("resource").filter((e) => e.name.includes("/history")).length`); n > 0 {
		t.Errorf("the grid has asked %d machines for their history", n)
	}
	x.pictures("cluster-100")

	x.press("/", "ArrowDown")
	x.steps(chromedp.KeyEvent(kb.ArrowRight))
	x.press("Enter")
	x.until(`location.search === "?machine=gpu-2" && document.querySelectorAll(".gpu").length === 8`)
	x.press("Enter")
	x.until(`document.activeElement.dataset.machine === "gpu-2"`)
	x.click(".gpu-sum button", "하늘")
	x.until(`document.querySelectorAll(".gpu").length === 36`) // few enough to be shown as tiles
}

// seedList returns a YAML list of n numbers.
func seedList(n int) string {
	text := "[0"
	for i := 1; i < n; i++ {
		text += fmt.Sprint(", ", i)
	}
	return text + "]"
}
