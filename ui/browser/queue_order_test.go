//go:build full

package browser

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

// alt presses keys while Alt is held down, and lets go of it after meanwhile.
func (x *tab) alt(meanwhile func(), keys ...string) {
	x.t.Helper()
	send := func(kind input.DispatchKeyEventType, key string, held int64) {
		x.t.Helper()
		x.do(func(ctx context.Context) error {
			_, err := chromedp.Call(ctx, input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: kind, Key: key, Code: key, Modifiers: held})
			return err
		})
	}
	x.settle()
	send(input.DispatchKeyEventTypeRawKeyDown, "Alt", 1)
	for _, key := range keys {
		send(input.DispatchKeyEventTypeRawKeyDown, key, 1)
		send(input.DispatchKeyEventTypeKeyUp, key, 1)
	}
	meanwhile()
	send(input.DispatchKeyEventTypeKeyUp, "Alt", 0)
}

// middle is where on the screen the grip or the row of an experiment is.
func (x *tab) middle(id uint64, part string) (float64, float64) {
	x.t.Helper()
	x.settle()
	at := eval[[]float64](x, fmt.Sprintf(`(() => { const r = document.querySelector(".table a[href='/runs/%d']").closest("tr").querySelector(%q).getBoundingClientRect(); return [r.x + r.width / 2, r.y + r.height / 2] })()`, id, part))
	return at[0], at[1]
}

// drag takes an experiment by its grip to the row of another, with the mouse or a finger, and lets go after meanwhile.
func (x *tab) drag(id, to uint64, finger bool, meanwhile func()) {
	x.t.Helper()
	left, top := x.middle(id, ".grip")
	_, bottom := x.middle(to, "td")
	mouse := func(kind input.DispatchMouseEventType, y float64) {
		x.t.Helper()
		x.do(func(ctx context.Context) error {
			_, err := chromedp.Call(ctx, input.DispatchMouseEvent, input.DispatchMouseEventParams{Type: kind, X: left, Y: y, Button: input.MouseButtonLeft, Buttons: 1, ClickCount: 1})
			return err
		})
	}
	touch := func(kind input.DispatchTouchEventType, y float64) {
		x.t.Helper()
		points := []*input.TouchPoint{{X: left, Y: y}}
		if kind == input.DispatchTouchEventTypeTouchEnd {
			points = []*input.TouchPoint{}
		}
		x.do(func(ctx context.Context) error {
			_, err := chromedp.Call(ctx, input.DispatchTouchEvent, input.DispatchTouchEventParams{Type: kind, TouchPoints: points})
			return err
		})
	}
	const steps = 6
	if finger {
		touch(input.DispatchTouchEventTypeTouchStart, top)
	} else {
		mouse(input.DispatchMouseEventTypeMousePressed, top)
	}
	for i := 1.0; i <= steps; i++ {
		if y := top + (bottom-top)*i/steps; finger {
			touch(input.DispatchTouchEventTypeTouchMove, y)
		} else {
			mouse(input.DispatchMouseEventTypeMouseMoved, y)
		}
	}
	meanwhile()
	if finger {
		touch(input.DispatchTouchEventTypeTouchEnd, bottom)
	} else {
		mouse(input.DispatchMouseEventTypeMouseReleased, bottom)
	}
}

// stand waits until the rows show experiments in this order, and the state has it, too.
func (x *tab) stand(want ...uint64) {
	x.t.Helper()
	x.until(fmt.Sprintf(`[...document.querySelectorAll(".table tbody a[href^='/runs/']")].map((a) => a.pathname.split("/")[2]).join(" ") === %q`, join(want)))
	for until := time.Now().Add(patience); ; time.Sleep(15 * time.Millisecond) { // the page shows a move while it is sent
		var have []uint64
		for _, e := range x.lab.state.View().Queue() {
			have = append(have, e.ID)
		}
		if slices.Equal(have, want) {
			return
		}
		if time.Now().After(until) {
			x.t.Fatalf("the state has the order %v, the page shows %v", have, want)
		}
	}
}

// changes is how often anybody has asked for a change.
func (l *lab) changes() int {
	l.Lock()
	defer l.Unlock()
	return l.Proposals
}

func join(ids []uint64) string {
	text := fmt.Sprint(ids)
	return text[1 : len(text)-1]
}

func TestQueueIsOrdered(t *testing.T) {
	l := waiting(t, 4)
	l.submit("jun", cpuConfig, spec.Request{Name: "jun's"})
	l.submit("minji", cpuConfig, spec.Request{Name: "first of all", Priority: "high"})
	x := l.open("/queue")
	x.stand(6, 1, 5, 2, 3, 4) // people take turns
	l.apply("minji", l.state.View().Move([]uint64{5}, fsm.Bottom, 0))
	x.stand(6, 1, 2, 3, 4, 5)
	nothing := func() {}

	t.Run("by keys: who is overtaken is told while Alt is held, and nothing is sent before it is let go", func(t *testing.T) {
		x.press("j", "j", "j", "j", "j", "j")
		sent := l.changes()
		x.alt(func() {
			x.read("#5 to position 3, before #2, #3, #4", ".lifted")
			x.until(`document.querySelector("p[role=status]").textContent.includes("before #2, #3, #4")`)
			x.picture("queue-lifted")
			if n := l.changes() - sent; n != 0 {
				t.Errorf("%d changes were sent before Alt was let go", n)
			}
		}, "ArrowUp", "ArrowUp", "ArrowUp")
		x.read("Moved #5 (jun) ahead of 3", ".toasts")
		x.stand(6, 1, 5, 2, 3, 4)
		if n := l.changes() - sent; n != 1 {
			t.Errorf("one move was sent as %d changes", n)
		}
		x.until(`document.activeElement.querySelector("a[href='/runs/5']")`)
	})
	t.Run("it is undone by a key, and said", func(t *testing.T) {
		x.press("Ctrl+z")
		x.stand(6, 1, 2, 3, 4, 5)
		x.until(`document.querySelector("p[role=status]").textContent.includes("Queue order restored")`)
	})
	t.Run("with Escape it stays where it was, and no priority is passed", func(t *testing.T) {
		sent := l.changes()
		x.alt(nothing, "ArrowUp", "Escape")
		x.press("k", "k", "k", "k")
		x.alt(func() { x.read("#1 not moved", ".lifted") }, "ArrowUp")
		x.until(`!document.querySelector(".lifted")`)
		x.stand(6, 1, 2, 3, 4, 5)
		if n := l.changes() - sent; n != 0 {
			t.Errorf("%d changes were sent for nothing", n)
		}
	})
	t.Run("by menu", func(t *testing.T) {
		x.press("j", "j", ".")
		x.read("Move up (before #2", ".menu")
		x.click(".menu button", "Move to top (before #1, #2")
		x.stand(6, 3, 1, 2, 4, 5)
	})
	t.Run("by mouse", func(t *testing.T) {
		x.drag(4, 1, false, func() { x.read("#4 to position 3, before #1, #2", ".lifted") })
		x.stand(6, 3, 4, 1, 2, 5)
		x.drag(3, 5, false, func() { x.read("#3 to position 6, after #4, #1, #2 and 1 more", ".lifted") })
		x.stand(6, 4, 1, 2, 5, 3)
	})
	t.Run("by finger", func(t *testing.T) {
		x.size(390, 800)
		x.until("innerWidth === 390")
		x.drag(2, 6, true, func() {
			x.read("#2 to position 2, before #4, #1", ".lifted")
			x.picture("queue-lifted-phone")
		})
		x.stand(6, 2, 4, 1, 5, 3)
		x.size(1280, 900)
	})
	t.Run("a page that is opened at once begins with the new order", func(t *testing.T) {
		x.drag(5, 6, false, nothing)
		x.stand(6, 5, 2, 4, 1, 3)
		x.goTo("/queue")
		x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']").length === 6`)
		if ids := strings.Join(x.ids(), " "); ids != "6 5 2 4 1 3" {
			t.Errorf("it begins with %s", ids)
		}
		x.drag(5, 1, false, nothing)
		x.stand(6, 2, 4, 1, 5, 3)
	})
	t.Run("among those that a filter shows", func(t *testing.T) {
		x.goTo("/queue?find=wait")
		x.until(`[...document.querySelectorAll(".table tr:has(.grip) a[href^='/runs/']")].map((a) => a.pathname).join("") === "/runs/2/runs/4/runs/1/runs/3"`)
		x.drag(3, 1, false, func() { x.read("#3 to position 4, before #1, #5 (jun)", ".lifted") })
		x.goTo("/queue")
		x.stand(6, 2, 4, 3, 1, 5)
	})
	t.Run("a move made while a leader is chosen happens once", func(t *testing.T) {
		l.change(func() { l.Leader = "" })
		x.drag(1, 2, false, nothing)
		x.until(`document.querySelectorAll(".table tbody a[href^='/runs/']")[1].pathname === "/runs/1"`)
		x.hurry(func() { x.drag(5, 1, false, nothing) })
		x.read("Waiting", ".toasts")
		l.change(func() { l.Leader = machine("gpu-1", "", 0, 0).ID })
		x.stand(6, 5, 1, 2, 4, 3)
		x.allow("503")
	})
	x.accessible()
}

// With another priority an experiment stands among others; taken back, it stands where somebody had put it.
func TestQueuePriorityWithUndo(t *testing.T) {
	l := waiting(t, 6)
	l.apply("minji", l.state.View().Move([]uint64{5}, "", 2))
	l.apply("minji", l.state.View().Move([]uint64{1}, fsm.Bottom, 0))
	x := l.open("/queue")
	x.stand(5, 2, 3, 4, 6, 1)
	for _, id := range []uint64{5, 1, 3} {
		eval[bool](x, fmt.Sprintf(`document.querySelector(".table a[href='/runs/%d']").closest("tr").querySelector("input").click(), true`, id))
	}
	x.click(".picked button", "Priority")
	x.click(".menu button", "High")
	x.stand(1, 3, 5, 2, 4, 6)
	x.read("Priority set to High", ".toasts")
	x.press("Ctrl+z")
	x.stand(5, 2, 3, 4, 6, 1)
}

func TestQueueOrderIsForOwners(t *testing.T) {
	l := waiting(t, 2)
	l.submit("jun", cpuConfig, spec.Request{Name: "jun's"})
	l.apply("admin", &fsm.SetLimit{Limit: fsm.Limit{Subject: fsm.Subject{User: "jun"}, Urgent: new(true)}}) // without it, only one's own can be passed
	x := l.openAs("jun", fsm.Member, "/queue")
	x.until(`document.querySelectorAll(".table .grip").length === 1`)
	x.press("j")
	x.alt(func() {}, "ArrowDown")
	x.read("Only the owner or an administrator", ".toasts")
	x.stand(1, 3, 2)
	x.press("j")
	x.alt(func() {}, "ArrowUp")
	x.stand(3, 1, 2)
}
