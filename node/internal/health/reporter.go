package health

import (
	"context"
	"log/slog"
	"reflect"
	"time"

	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/runs/metrics/printed"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/node/internal/resources"
)

// Reporter tells the others how this machine feels: the leader once a second and at once when
// something changed, all others by gossip when something changed.
type Reporter struct {
	Member   publisher
	Monitor  measurer
	Disk     disk
	Outside  *Outside
	Progress func() map[uint64]printed.Progress // how far what runs here is
	Starting func() map[fsm.Token]time.Duration // how what is not started here gets on
	Alerts   func() NodeAlerts
	Inputs   InputSource              // may be nil
	Usage    func() []resources.Usage // may be nil
	Logger   *slog.Logger
}

type publisher interface {
	SendHealth(payload []byte)
	PublishHealth(payload []byte)
	LeaderChanged() <-chan struct{}
}

// disk is what the cluster member knows of its own.
type disk interface {
	Disk() raftlog.DiskState
	DiskChanged() <-chan struct{}
	SyncTime() time.Duration
}

type measurer interface {
	Reading() gpu.Reading
	Changed() <-chan struct{}
}

// Run sends until ctx ends.
func (b *Reporter) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	publish := true
	var said NodeAlerts
	for n := 0; ; n++ {
		changed := b.Monitor.Changed()
		leader := b.Member.LeaderChanged()
		room := b.Disk.DiskChanged()
		reading := b.Monitor.Reading()
		word := NewReport(reading, b.Outside).WithDisk(b.Disk)
		var checked <-chan struct{}
		if b.Inputs != nil {
			checked = b.Inputs.InputsChanged()
			word.Inputs = newInputReport(b.Inputs.InputStatus())
		}
		if b.Usage != nil {
			word.Usage = usageReports(b.Usage())
		}
		word.addProgress(b.Progress())
		word.addStarts(b.Starting())
		word.NodeAlerts = b.Alerts()
		// Who cannot reach the leader freezes, so all are told: somebody may yet hear it.
		publish = publish || !reflect.DeepEqual(said, word.NodeAlerts)
		said = word.NodeAlerts
		payload, err := word.Encode()
		if err != nil {
			b.Logger.ErrorContext(ctx, "could not encode the health report", "error", err)
		} else {
			b.Member.SendHealth(payload)
			// Every now and then also to all, so that a page served while there is no leader shows
			// figures of this minute.
			if publish || n%publishEvery == 0 {
				b.Member.PublishHealth(payload)
			}
		}
		publish = false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
			publish = true
		case <-room: // who cannot reach a leader should know, too, whose disk is full
			publish = true
		case <-leader: // a new leader has heard nobody yet
		case <-checked:
		case <-tick.C:
		}
	}
}

// publishEvery is in health reports: each costs one gossip broadcast, which a hundred machines can
// afford every 10 s.
const publishEvery = 10
