// Package live adds to the replicated state the information that changes without a commit: machine
// and cluster health, the reasons why experiments are pending, and their progress.
package live

import (
	"context"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/curves"
	"github.com/deveronica/cvlab/ui/server/internal/handler"
)

// Machines reports machine health and the scheduler's reasons.
type Machines interface {
	Devices(ctx context.Context) ([]api.Device, time.Duration)
	Reasons(ctx context.Context, ids []uint64) map[uint64]message.Message
}

// Status combines the state with live information. It is safe for concurrent use.
type Status struct {
	*handler.Base
	machines Machines
	charts   curves.Charts
	devices  Feed[[]api.Device]
}

// New returns a Status that reads health from machines and progress from charts.
func New(base *handler.Base, machines Machines, charts curves.Charts) *Status {
	s := &Status{Base: base, machines: machines, charts: charts}
	s.devices.Fetch = func(ctx context.Context) []api.Device {
		devices, _ := s.Devices(ctx)
		return devices
	}
	return s
}
