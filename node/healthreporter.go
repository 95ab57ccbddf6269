package node

import (
	"context"
	"log/slog"
	"reflect"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sched"
	"github.com/deveronica/cvlab/node/internal/gpu"
	"github.com/deveronica/cvlab/ui/metrics"
)

// healthReporter tells the others how this machine feels: the leader once a second and at once when something changed, all
// others by gossip when something changed.
type healthReporter struct {
	member  teller
	monitor measurer
	disk    disk
	held    func(uuid string) bool
	shared  func(uuid string) gpuUse           // as gpuMemory.use; nil where no GPU is shared
	far     func() map[uint64]metrics.Progress // how far what runs here is
	begins  func() map[fsm.Token]time.Duration // how what is not started here gets on
	alerts  func() nodeAlerts
	logger  *slog.Logger
}

type teller interface {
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
func (b *healthReporter) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	publish := true
	var said nodeAlerts
	for n := 0; ; n++ {
		changed, leader, room := b.monitor.Changed(), b.member.LeaderChanged(), b.disk.DiskChanged()
		reading := b.monitor.Reading()
		word := newHealthReport(reading, b.held).withDisk(b.disk)
		if b.shared != nil {
			word.besideShares(reading, b.shared)
		}
		word.tell(b.far())
		word.begin(b.begins())
		word.nodeAlerts = b.alerts()
		// Who cannot reach the leader freezes, so all are told: somebody may yet hear it.
		publish = publish || !reflect.DeepEqual(said, word.nodeAlerts)
		said = word.nodeAlerts
		payload, err := word.encode()
		if err != nil {
			b.logger.ErrorContext(ctx, "no health report was sent", "error", err)
		} else {
			b.member.SendHealth(payload)
			// Every now and then also to all, so that a page served while there is no leader shows figures of this minute.
			if publish || n%publishEvery == 0 {
				b.member.PublishHealth(payload)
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
		case <-tick.C:
		}
	}
}

// publishEvery is in health reports: each costs one gossip broadcast, which a hundred machines can afford every 10 s.
const publishEvery = 10

// word is what this node says of itself at this moment.
func (n *Node) word() []byte {
	payload, err := newHealthReport(n.monitor.Reading(), n.holds).withDisk(n.member).encode()
	if err != nil {
		n.o.Logger.Error("this node has nothing to say of itself", "error", err)
	}
	return payload
}

// leaderHealth is the leader's view of the machines' health.
type leaderHealth struct {
	machines *machines
	member   *cluster.Member
}

// Health implements leader.Health.
func (h *leaderHealth) Health() map[string]sched.Health { return h.machines.Health() }

// HealthChanged implements leader.Health.
func (h *leaderHealth) HealthChanged() <-chan struct{} { return h.member.HealthChanged() }

// openHere walks the open attempts of this machine, as far as it is known here. A gang has the GPUs of this machine's part.
func (n *Node) openHere(visit func(*fsm.Attempt)) {
	n.memberMu.Lock()
	member := n.member
	n.memberMu.Unlock()
	if member == nil {
		return
	}
	for a := range member.State().View().Open(member.ID()) {
		here := *a
		here.GPUs = a.On(member.ID()).GPUs
		visit(&here)
	}
}

// heldGPUs gives the UUIDs of the cards that experiments of this machine hold.
func (n *Node) heldGPUs() []string {
	var held []string
	n.openHere(func(a *fsm.Attempt) { held = append(held, a.GPUs...) })
	return held
}

// holds says whether an experiment of this machine holds the card.
func (n *Node) holds(uuid string) bool {
	held := false
	n.openHere(func(a *fsm.Attempt) {
		for _, g := range a.GPUs {
			held = held || g == uuid
		}
	})
	return held
}
