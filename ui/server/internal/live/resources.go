package live

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/present"
)

// FillResources adds the current usage to a running attempt, or to the running parts of a gang.
func (s *Status) FillResources(ctx context.Context, a *api.Attempt) {
	if a.State != fsm.AttemptStarted {
		return
	}
	devices := s.RecentDevices(ctx)
	on := func(node string, started *time.Time) *api.Resources {
		for _, d := range devices {
			for _, u := range d.Usage {
				if d.ID != node || u.Token != a.Token || started == nil {
					continue
				}
				now := s.Cluster.Now()
				if silent(d) { // its last report is not the current use
					u.CPUs, u.Memory = nil, nil
					now = now.Add(-time.Duration(*d.LastHeard * float64(time.Second)))
				}
				return present.WithMean(u.Resources, now.Sub(*started))
			}
		}
		return nil
	}
	if len(a.Parts) == 0 {
		a.Resources = on(a.NodeID, a.StartedAt)
	}
	for i, p := range a.Parts {
		if p.State == fsm.AttemptStarted {
			a.Parts[i].Resources = on(p.NodeID, p.StartedAt)
		}
	}
}
