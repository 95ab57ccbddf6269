package sched

import (
	"maps"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// forecastAge is how long a plan stays valid if only time passes. The forecasts of running
// experiments change over time, and with them the backfill decisions.
const forecastAge = time.Minute

// Unchanged reports whether an empty plan is still valid. Machines report their health every
// second, and nearly all changes are irrelevant, such as the load of a held GPU or a few MiB on a
// free one. A copy that completes or fails changes the state, and so always causes a new plan.
func Unchanged(before Input, plan Plan, now Input) bool {
	passed := now.Now.Sub(before.Now)
	limits := now.Limits.orDefault()
	isDue := passed >= forecastAge || (plan.Wake > 0 && passed >= plan.Wake)
	if !plan.Empty() || before.View != now.View || isDue {
		return false
	}
	whole := map[string]bool{} // GPUs held exclusively by one attempt
	for p := range now.View.OpenParts() {
		if p.Attempt.State == fsm.AttemptAssigned {
			return false // it may have to be withdrawn
		}
		for _, uuid := range p.GPUs {
			whole[uuid] = p.Attempt.Share == 0
		}
	}
	same := func(a, b GPUHealth) bool {
		const step = 64 << 20
		hasSameMemory := whole[a.UUID] || (a.MemoryTotal == b.MemoryTotal && a.MemoryUsed/step == b.MemoryUsed/step)
		return a.UUID == b.UUID && a.State == b.State && a.Foreign == b.Foreign && a.Outside.like(b.Outside) && hasSameMemory
	}
	for n := range now.View.Nodes() {
		a, was := before.Health[n.ID]
		b, is := now.Health[n.ID]
		if was != is || a.Unreached != b.Unreached || (a.Heard > limits.MaxHeard) != (b.Heard > limits.MaxHeard) || !slices.EqualFunc(a.GPUs, b.GPUs, same) || !a.Inputs.like(b.Inputs) {
			return false
		}
	}
	return true
}

// like reports whether two reports lead to the same copies. Progress only refines estimates, so it
// can wait for forecastAge.
func (t InputStatus) like(o InputStatus) bool {
	near := func(a, b int64) bool { return max(a, b)-min(a, b) <= max(a, b)/16 }
	return t.RoomKnown == o.RoomKnown && near(t.Room, o.Room) && near(t.Rate, o.Rate) &&
		maps.Equal(t.Directories, o.Directories) && maps.Equal(t.Outages, o.Outages)
}
