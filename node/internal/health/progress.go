package health

import (
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/metrics"
)

// ShowProgress converts progress to its API form.
func ShowProgress(p metrics.Progress) api.Progress {
	x := api.Progress{Epoch: p.Epoch, Epochs: p.Epochs, Fraction: p.Fraction}
	if p.Left > 0 {
		left := p.Left.Round(time.Second).Seconds()
		x.Left, x.Basis = &left, x.Codes.Say("basis", message.New("plan.basis_pace"))
	}
	if p.Left > 0 && p.Pace > 0 {
		x.Basis = x.Codes.Say("basis", message.New("plan.basis_epochs", "epochs", p.Pace))
	}
	return x
}

// HeardProgress returns the progress received through health reports and gossip.
func HeardProgress(reports []membership.Health) map[uint64]api.Progress {
	all := map[uint64]api.Progress{}
	for _, h := range reports {
		b, err := Decode(h.Payload)
		if err != nil {
			continue
		}
		for _, r := range b.Runs {
			all[r.Experiment] = ShowProgress(metrics.Progress{
				Epoch: r.Epoch, Epochs: r.Epochs, Fraction: float64(r.Permille) / 1000, Left: time.Duration(r.Left) * time.Second, Pace: r.Pace,
			})
		}
	}
	return all
}
