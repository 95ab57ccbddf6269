package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/ui/api"
)

// tellFaults adds to each device the faults that keep work off it: a kit that does not start, and
// repeated failures.
func tellFaults(v fsm.View, now time.Time, devices []api.Device) {
	tell := func(node string, m message.Message) {
		i := slices.IndexFunc(devices, func(d api.Device) bool { return d.ID == node })
		if i < 0 {
			return
		}
		d := &devices[i]
		d.Warnings = append(d.Warnings, d.Codes.Say(fmt.Sprintf("warnings.%d", len(d.Warnings)), m))
		d.Faults = append(d.Faults, d.Codes.Say(fmt.Sprintf("faults.%d", len(d.Faults)), m))
	}
	for n := range v.Nodes() {
		if n.KitState() == fsm.KitBroken && !n.NoExec {
			tell(n.ID, n.KitProblem)
		}
	}
	for _, f := range sched.Faults(v, now) {
		if pause := f.Until.Sub(now); pause > 0 {
			tell(f.Node.ID, message.New("api.node_faulty", "node", f.Node.Name, "what", f.What(), "reason", f.Why(v), "delay", max(time.Second, pause.Round(time.Second))))
		} else {
			tell(f.Node.ID, message.New("api.node_faulty_tries", "node", f.Node.Name, "what", f.What(), "reason", f.Why(v)))
		}
	}
}
