package live

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
)

// Activity describes what a running attempt uses and how fast it proceeds. It returns the zero
// message if nothing is known.
func (s *Status) Activity(ctx context.Context, a *fsm.Attempt, p api.Progress) message.Message {
	if a == nil || a.State != fsm.AttemptStarted {
		return message.Message{}
	}
	parts := slices.Concat(usageOf(a, s.RecentDevices(ctx)), paceOf(p))
	if len(parts) == 0 {
		return message.Message{}
	}
	return message.All(parts)
}

// usageOf describes the utilization of each of an attempt's GPUs, and the cores that it uses on all
// of its machines. It describes nothing while one of them is offline.
func usageOf(a *fsm.Attempt, devices []api.Device) (parts []message.Message) {
	var percents []string
	var cores float64
	var measured bool
	for _, part := range a.Parts() {
		i := slices.IndexFunc(devices, func(d api.Device) bool { return d.ID == part.Node })
		if i < 0 || silent(devices[i]) {
			return nil
		}
		for _, g := range devices[i].GPUs {
			if slices.Contains(part.GPUs, g.UUID) {
				percents = append(percents, fmt.Sprintf("%.0f%%", g.Utilization))
			}
		}
		for _, u := range devices[i].Usage {
			if u.Token == a.Token && u.CPUs != nil {
				cores += *u.CPUs
				measured = true
			}
		}
	}
	if len(percents) > 0 {
		parts = append(parts, message.New("activity.gpus", "percents", percents))
	}
	if measured {
		parts = append(parts, message.New("activity.cpus", "cores", fmt.Sprintf("%.1f", cores)))
	}
	return parts
}

func paceOf(p api.Progress) (parts []message.Message) {
	switch {
	case p.Epochs > 0:
		parts = append(parts, message.New("activity.epoch_of", "epoch", p.Epoch, "epochs", p.Epochs))
	case p.Epoch > 0:
		parts = append(parts, message.New("activity.epoch", "epoch", p.Epoch))
	}
	if p.EpochTime >= time.Second {
		parts = append(parts, message.New("activity.pace", "duration", api.DurationText(p.EpochTime)))
	}
	return parts
}
