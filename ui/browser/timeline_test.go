//go:build full

package browser

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
)

func TestTimelineAndReservations(t *testing.T) {
	l := newLab(t, machine("gpu-1", "RTX 4090", 4, 24*gib), machine("gpu-2", "RTX 4090", 1, 24*gib))
	for i, user := range []string{"sua", "jun", "minji"} {
		l.submit(user, fmt.Sprintf(resnetConfig+"cvlab: {gpus: %d, time_limit: 1h}\n", "0.1", []int{2, 4, 3}[i]), spec.Request{})
		l.plan()
	}
	x := l.open("/timeline")
	x.read("#2 jun", ".lanes")
	x.click("#reservations button", "Reserve")
	x.click("dialog input[value=gpu-2]")
	x.click("dialog input[name=maintenance]")
	x.click("dialog button.main")
	x.read("reserved: maintenance", ".lanes")
	x.goTo("/timeline") // the toast would keep its original language
	x.read("reserved: maintenance", ".lanes")
	x.picture("timeline")
	x.accessible()
	x.goTo("/")
	x.read("0 of 5 GPUs free")
	x.read("reserved for maintenance until")
	x.picture("kept")
	x.goTo("/runs/2")
	x.read("in line · starts about", "#run-reason")
	x.picture("waiting")
	x.goTo("/usage")
	x.read("jun", "#shares")
	x.goTo("/timeline")
	x.click("#reservations td button", "End")
	x.click("dialog button.bad")
	x.read("No reservations")
}

func TestSchedulingOnAPage(t *testing.T) {
	l := newLab(t)
	x := l.open("/settings/scheduling")
	x.click("input[value=shortest]")
	x.read("Saved")
	x.picture("scheduling")
	x.accessible()
	if got := l.state.View().Scheduling(); got.Order != fsm.OrderShortest {
		t.Errorf("in force: %+v", got)
	}
}
