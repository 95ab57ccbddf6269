package diskspace

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/executor/lib/diskbudget"
)

const (
	// yieldTime is how long runs wait for copies that free nothing.
	yieldTime = 30 * time.Second
	// headroom is how many floors are freed for runs that have outpaced eviction. They stay free of
	// copies for headroomTime.
	headroom     = 4
	headroomTime = time.Minute
)

// yielding is the state of awaitCopies.
type yielding struct {
	demand *diskbudget.Demand
	// freed is when the disk fell below its floor or last gained space, and zero above the floor.
	freed time.Time
	free  int64
	held  time.Time // when runs were last suspended
}

// awaitCopies suspends the runs if the disk is below its floor and copies can still yield, and
// reports whether it has. Eviction has to verify another copy first, so a job can write faster.
func (g *Guard) awaitCopies(ctx context.Context, free int64) bool {
	y := &g.yielding
	floor := g.ledgers[Bytes].floor
	if y.demand == nil {
		y.demand = g.Budget.Demand(diskbudget.Run)
	}
	if time.Since(y.held) > headroomTime {
		y.demand.Set(0)
	}
	if free >= floor {
		y.freed = time.Time{}
		return false
	}
	if y.freed.IsZero() || free > y.free+floor/8 {
		y.freed = time.Now()
		y.free = free
	}
	if time.Since(y.freed) > yieldTime || g.Budget.Reclaimable() < floor/8 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	suspended := false
	for _, run := range g.Runs() {
		suspended = g.Suspend(ctx, run.Token.String()) == nil || suspended
	}
	if suspended {
		if time.Since(y.held) > headroomTime {
			g.Logger.InfoContext(ctx, "the disk is below its floor; runs wait while copies yield their space")
		}
		y.held = time.Now()
		y.demand.Set(headroom * floor)
	}
	return suspended
}
