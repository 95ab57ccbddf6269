package consensus

import (
	"context"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/executor/lib/backoff"
)

// ProtocolLiveness is a connection that carries no data. It closes when the peer's process exits.
const ProtocolLiveness = "pulse"

// ServeLiveness holds the connection open; the peer never writes.
func ServeLiveness(_ context.Context, conn net.Conn) {
	for buffer := make([]byte, 1); ; { // io.Discard would hold 8 KiB for each node
		if _, err := conn.Read(buffer); err != nil {
			return
		}
	}
}

// FailureDetector detects immediately that the leader's process has exited, and then makes the
// voters start elections one after another.
type FailureDetector struct {
	Node   *Node
	Leader *Leadership
	Dial   func(ctx context.Context, id, protocol string) (net.Conn, error)
	// Lost is called with a leader whose process is gone.
	Lost func(id string, now time.Time)
}

// Run holds an idle connection to the leader. If it closes and a new dial is refused, the machine
// is up but the process has exited, so the voters need not wait for a timeout. Only liveness
// depends on this: after a false positive, an ordinary election replaces a healthy leader.
func (d *FailureDetector) Run(ctx context.Context) error {
	for {
		news := d.Leader.Changed()
		leader, known := d.Leader.Leader()
		var again <-chan time.Time
		if leader != d.Node.id {
			if known {
				d.hold(ctx, leader, news)
			}
			again = time.After(d.Node.timing.Heartbeat)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		case <-again:
		}
	}
}

// hold returns when the connection has closed or the leader may have changed.
func (d *FailureDetector) hold(ctx context.Context, leader string, news <-chan struct{}) {
	term := d.Node.CurrentTerm()
	conn, err := d.dialLeader(ctx, leader)
	for err == nil {
		if !d.waitClosed(ctx, conn, news) {
			return
		}
		conn, err = d.redial(ctx, leader, news)
	}
	if refused(err) {
		d.succeed(ctx, leader, term)
	}
}

// redial confirms whether the leader's process has exited. An exiting process closes its sockets
// one by one, so a dial may briefly be accepted and then reset. Any result other than success or a
// refused connection is therefore retried shortly.
func (d *FailureDetector) redial(ctx context.Context, leader string, news <-chan struct{}) (net.Conn, error) {
	for wait := 5 * time.Millisecond; ; wait *= 2 {
		conn, err := d.dialLeader(ctx, leader)
		if err == nil || refused(err) || wait > d.Node.timing.Heartbeat/4 {
			return conn, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-news: // another voter may have noticed first and now lead
			return d.dialLeader(ctx, leader)
		case <-time.After(wait):
		}
	}
}

func (d *FailureDetector) dialLeader(ctx context.Context, leader string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, d.Node.timing.Heartbeat)
	defer cancel()
	return d.Dial(ctx, leader, ProtocolLiveness)
}

// waitClosed reports whether the connection was closed by the peer rather than by this node.
func (d *FailureDetector) waitClosed(ctx context.Context, conn net.Conn, news <-chan struct{}) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	closed := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		defer close(closed)
		_, _ = io.Copy(io.Discard, conn) // any error counts as closed
	})
	defer reader.Wait()
	defer conn.Close()
	select {
	case <-closed:
		return ctx.Err() == nil
	case <-news:
		return false
	}
}

// succeed starts an election in this voter's turn, unless it knows a new leader by then or has
// voted for one. An earlier candidate whose log was too short to get this vote does not prevent
// that.
func (d *FailureDetector) succeed(ctx context.Context, gone string, term uint64) {
	d.Lost(gone, time.Now()) // or the next leader assigns it work for 3 s more
	turn, ok := turnOf(d.Node.id, gone, d.Node.Voters())
	if !ok {
		return
	}
	if backoff.Sleep(ctx, time.Duration(turn)*d.Node.timing.SuccessionStep) != nil {
		return
	}
	if now, known := d.Leader.Leader(); (known && now != gone) || d.Node.Log.Entries.VotedAfter(term) {
		return
	}
	if d.Node.raft.State() != raft.Follower || !d.Node.IsVoter() {
		return
	}
	d.Node.logger.Info("the leader's process has exited; starting an election", "leader", gone)
	ctx, cancel := context.WithTimeout(ctx, d.Node.timing.Heartbeat)
	defer cancel()
	if err := d.Node.trans.stand(ctx, d.Node.id); err != nil {
		d.Node.logger.Debug("could not start an election", "error", err)
	}
}

// turnOf returns a voter's position in the order of succession: sorted by ID, without the failed
// leader. A non-voter has no position.
func turnOf(id, gone string, all []string) (turn int, ok bool) {
	line := slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(v string) bool { return v == gone })
	turn = slices.Index(line, id)
	return turn, turn >= 0
}

// StandAlone makes the only voter of a cluster become leader immediately instead of after its
// heartbeat timeout, since there is no other voter to wait for.
func (d *FailureDetector) StandAlone(ctx context.Context) error {
	if all := d.Node.Voters(); len(all) != 1 || all[0] != d.Node.id || d.Node.raft.State() != raft.Follower {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.Node.timing.Heartbeat)
	defer cancel()
	if err := d.Node.trans.stand(ctx, d.Node.id); err != nil {
		d.Node.logger.Debug("could not start an election as the only voter", "error", err)
	}
	return nil
}
