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

// outbox holds the health reports to be sent. It retains only the newest: a report that could not
// be sent in time is replaced by the next.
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
	large []byte // unsent; too large for a broadcast
	wake  chan struct{}
}

// outlive advances this process's start time past a report that others attribute to this node but
// that this process did not send. Either an earlier process's clock was ahead, or the report is
// forged. The others would otherwise discard all of its reports as stale.
func (b *outbox) outlive(start, seq uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if start > b.start || (start == b.start && seq > b.seq) {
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

// report creates a report from this node with the next sequence number.
func (b *outbox) report(kind byte, payload []byte) membership.Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seq++
	return membership.Report{Kind: kind, Start: b.start, Seq: b.seq, Applied: b.raft.AppliedIndex(), Node: b.id, Payload: payload}
}

// SendHealth sends this node's health to the leader; call it once a second. It does not block. Up
// to 1,100 bytes are sent in one packet, which may be lost, and larger payloads over a connection.
// The payload also appears in this node's own Health, and is sent to a new leader as soon as there
// is one. A payload over 64 KiB is dropped.
func (b *outbox) SendHealth(payload []byte) {
	if err := b.say(membership.KindReport, payload); err != nil {
		b.log.Warn("could not send a health report", "error", err)
		return
	}
	b.put(func(o *outbox) { o.last = payload })
}

// PublishHealth notifies all nodes of a change on this node. It does not block, and replaces an
// older update that is still in transit. Nodes that miss the update get it with their next full
// state exchange. A payload over 64 KiB is dropped.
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

// say stores a payload in this node's own health table.
func (b *outbox) say(kind byte, payload []byte) error {
	if len(payload) > membership.MaxPayload {
		return fmt.Errorf("%w: %d bytes, at most %d", membership.ErrTooLarge, len(payload), membership.MaxPayload)
	}
	b.gossip.Health.Hear(membership.Heard{Report: b.report(kind, payload), At: time.Now()})
	return nil
}

// Health returns the health of every node that has ever reported, sorted by ID. On the leader it is
// at most one report interval old; on other nodes it dates from the last change.
func (b *outbox) Health() []membership.Health { return b.gossip.Health.All(time.Now()) }

// HealthChanged returns a channel that is closed when a node's report arrives. Call it before
// Health.
func (b *outbox) HealthChanged() <-chan struct{} { return b.gossip.Health.News() }

// restReport is the interval, in units of Tuning.Balance, at which a node reports its applied index
// while that is unchanged.
const restReport = 4

// reportHealth sends the pending reports in the outbox, the last health report to each new leader,
// and this replica's applied index.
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
			if changed != nil { // that report included the applied index
				due = time.After(restReport * b.tuning.Balance)
			}
		case <-changed: // more may follow, so report a little later
			changed = nil
			due = time.After(b.tuning.Balance)
		case <-due:
			changed = b.state.Changed()
			due = time.After(restReport * b.tuning.Balance)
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

// sendState sends an update that is too large for a broadcast to each node individually.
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

// send sends a report to one node, if gossip considers it alive.
func (b *outbox) send(node string, r membership.Report) {
	if node == b.id {
		return
	}
	if err := b.gossip.Send(node, r); err != nil {
		b.log.Debug("could not send a report", "to", node, "error", err)
	}
}

// lastWord broadcasts a final health report, so that the other nodes can report this node's
// condition after it has stopped.
func (b *outbox) lastWord() {
	if b.health == nil {
		return
	}
	r := b.report(membership.KindState, b.health())
	for n := range b.state.View().Nodes() {
		b.send(n.ID, r)
	}
}
