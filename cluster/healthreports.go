package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
)

// outbox holds what is to be said, newest only: a health report that could not be sent in time is replaced by the next.
type outbox struct {
	id     string
	log    *slog.Logger
	tuning Tuning
	gossip *membership.Gossip
	state  *fsm.State
	raft   *consensus.Node
	leader *consensus.Leadership
	health func() []byte // see Options.Health

	mu    sync.Mutex
	start uint64
	seq   uint64
	last  []byte // last payload, sent again to a new leader
	large []byte // published, too large for a broadcast, not sent yet
	wake  chan struct{}
}

// outlive makes this life of the node later than a report that others know and that it has not made: the clock of an earlier life may have
// been ahead, or the report is false. Otherwise they would take all that it says for old.
func (b *outbox) outlive(start, seq uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if start > b.start || start == b.start && seq > b.seq {
		b.start = start + 1
	}
}

func (b *outbox) put(set func(*outbox)) {
	b.mu.Lock()
	set(b)
	b.mu.Unlock()
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// report numbers a message of this node.
func (b *outbox) report(kind byte, payload []byte) membership.Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seq++
	return membership.Report{Kind: kind, Start: b.start, Seq: b.seq, Applied: b.raft.AppliedIndex(), Node: b.id, Payload: payload}
}

// SendHealth tells the leader how this node feels; call it once a second. It returns at once. Up to 1,100 bytes go in
// one packet that may be lost, more over a connection. The payload also stands in this node's own Health, and goes to a
// new leader as soon as there is one. Over 64 KiB it is dropped.
func (b *outbox) SendHealth(payload []byte) {
	if err := b.say(membership.KindReport, payload); err != nil {
		b.log.Warn("could not send a health report", "error", err)
		return
	}
	b.put(func(o *outbox) { o.last = payload })
}

// PublishHealth tells all nodes that something changed here. It returns at once; news replaces older news that is still on its
// way. Nodes that miss it learn it with their next full exchange. Over 64 KiB it is dropped.
func (b *outbox) PublishHealth(payload []byte) {
	if err := b.say(membership.KindState, payload); err != nil {
		b.log.Warn("could not publish a health report", "error", err)
		return
	}
	if b.gossip.Broadcast(b.report(membership.KindState, payload)) {
		return
	}
	b.put(func(o *outbox) { o.large = payload })
}

// say puts a payload into the own table.
func (b *outbox) say(kind byte, payload []byte) error {
	if len(payload) > membership.MaxPayload {
		return fmt.Errorf("%w: %d bytes, at most %d", membership.ErrTooLarge, len(payload), membership.MaxPayload)
	}
	b.gossip.Health.Hear(membership.Heard{Report: b.report(kind, payload), At: time.Now()})
	return nil
}

// Health gives what is known of every node that ever spoke, in the order of their IDs. On the leader it is at most a
// health report old; on other nodes as old as the last change.
func (b *outbox) Health() []membership.Health { return b.gossip.Health.All(time.Now()) }

// HealthChanged gives a channel that is closed when a node was heard. Take it before Health.
func (b *outbox) HealthChanged() <-chan struct{} { return b.gossip.Health.News() }

// restReport is in how many Tuning.Balance a node says how far its replica is, if that has not changed.
const restReport = 4

// health reports sends what waits in the outbox, the last health report to each new leader, and how far the own replica is.
func (b *outbox) reportHealth(ctx context.Context) error {
	last := ""
	changed := b.state.Changed()
	due := time.After(b.tuning.Balance)
	for {
		news := b.leader.Changed()
		leader, _ := b.leader.Leader()
		if leader != last {
			last = leader
			b.sendLast(leader)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-b.wake:
			b.sendLast(leader)
			b.sendState()
			if changed != nil { // that report has said it, too
				due = time.After(restReport * b.tuning.Balance)
			}
		case <-changed: // there may be more, so it is told a little later
			changed, due = nil, time.After(b.tuning.Balance)
		case <-due:
			changed, due = b.state.Changed(), time.After(restReport*b.tuning.Balance)
			b.send(leader, b.report(membership.KindReport, nil))
		case <-news:
		}
	}
}

func (b *outbox) sendLast(leader string) {
	b.mu.Lock()
	payload := b.last
	b.mu.Unlock()
	if payload != nil {
		b.send(leader, b.report(membership.KindReport, payload))
	}
}

// sendState carries news that is too large for a broadcast to each node by itself.
func (b *outbox) sendState() {
	b.mu.Lock()
	payload := b.large
	b.large = nil
	b.mu.Unlock()
	if payload == nil {
		return
	}
	r := b.report(membership.KindState, payload)
	for n := range b.state.View().Nodes() {
		b.send(n.ID, r)
	}
}

// send gives one report to one node that gossip believes alive.
func (b *outbox) send(node string, r membership.Report) {
	if node == b.id {
		return
	}
	if err := b.gossip.Send(node, r); err != nil {
		b.log.Debug("could not send a report", "to", node, "error", err)
	}
}

// lastWord tells all nodes how this one feels, so that they can name it when it is gone.
func (b *outbox) lastWord() {
	if b.health == nil {
		return
	}
	r := b.report(membership.KindState, b.health())
	for n := range b.state.View().Nodes() {
		b.send(n.ID, r)
	}
}
