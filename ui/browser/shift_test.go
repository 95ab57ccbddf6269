//go:build full

package browser

import (
	"context"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/performance"
	"github.com/chromedp/chromedp"
)

// mostShift is the maximum cumulative layout shift while a page loads on a phone.
const mostShift = 0.05

// steadyOnPhone reloads a page in a phone-sized window, waits until it shows text, and fails if the
// layout shifted in the meantime.
func (x *tab) steadyOnPhone(path, text string, within ...string) {
	x.t.Helper()
	x.size(390, 800)
	x.steps(chromedp.Navigate("about:blank"))
	x.goTo(path)
	x.read(text, within...)
	x.see(".pill[data-health='healthy']")
	shift, moved := x.layoutShift()
	if x.t.Logf("layout shift of %s: %.3f", path, shift); shift > mostShift {
		x.t.Errorf("%s: layout shift %.3f, want %.2f at most; moved: %v", path, shift, mostShift, moved)
	}
}

// layoutShift waits until no response has arrived for twenty frames, then sums the layout shifts
// recorded since the document loaded.
func (x *tab) layoutShift() (float64, []string) {
	x.t.Helper()
	got := eval[struct {
		Sum   float64
		Moved []string
	}](x, `(async () => {
		const answers = () => performance.getEntriesByType("resource").length;
		for (let quiet = 0, seen = answers(); quiet < 20; quiet = seen === answers() ? quiet + 1 : 0, seen = answers()) await new Promise(requestAnimationFrame);
		const observer = new PerformanceObserver(() => {});
		observer.observe({ type: "layout-shift", buffered: true });
		const all = observer.takeRecords();
		observer.disconnect();
		return {
			Sum: all.reduce((sum, e) => sum + e.value, 0),
			Moved: all.flatMap((e) => e.sources.map((s) => s.node?.nodeName + "." + s.node?.className + " by " + (s.currentRect.y - s.previousRect.y))),
		};
	})()`)
	return got.Sum, got.Moved
}

// processorTime returns a function that reports the CPU time of the page's thread since the
// previous call. Machine load has little effect on it.
func (x *tab) processorTime() func() time.Duration {
	x.t.Helper()
	var before time.Duration
	x.do(func(ctx context.Context) error {
		_, err := chromedp.Call(ctx, performance.Enable, performance.EnableParams{})
		return err
	})
	since := func() (used time.Duration) {
		x.do(func(ctx context.Context) error {
			got, err := chromedp.Call(ctx, performance.GetMetrics, cdp.Empty{})
			for _, m := range got.Metrics {
				if now := time.Duration(m.Value * float64(time.Second)); m.Name == "ThreadTime" {
					used = now - before
					before = now
				}
			}
			return err
		})
		return used.Round(time.Millisecond)
	}
	since()
	return since
}

func TestPagesAreSteadyOnAPhone(t *testing.T) {
	l := night(t)
	x := l.open("/help")
	x.steadyOnPhone("/", "outside cvlab", ".gpu")
	x.steadyOnPhone("/queue", "best val_acc", ".table")
	x.steadyOnPhone("/queue?sweep=1", "best val_acc", ".sweephead")
	x.steadyOnPhone("/home", "best val_acc", ".running")

	// Check that the measurement can detect a shift.
	eval[bool](x, `document.querySelector(".totals").style.paddingTop = "200px", true`)
	if shift, _ := x.layoutShift(); shift <= mostShift {
		t.Errorf("pushing the page down by 200 pixels was measured as %.3f", shift)
	}
}
