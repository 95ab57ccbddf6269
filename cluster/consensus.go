package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/raftlog"
)

const maxAppendEntries = 256

// consensus is this machine's raft server with what it stands on.
type consensus struct {
	*raft.Raft
	id        string
	log       *raftlog.Log
	trans     *transport
	wire      *wire
	transfers transferLimit
	// terms tells of every gain and loss of leadership, in order. Raft blocks when nobody reads it.
	terms chan bool
	// leaders tells that the known leader may have changed.
	leaders  chan raft.Observation
	observer *raft.Observer
	waits    waits
	closed   chan struct{}
	stop     func() raft.Future // Shutdown, once: a second one would not wait
}

// raftOptions say how to open a consensus.
type raftOptions struct {
	dir       string
	id        string
	bootstrap bool // found a cluster of this server alone, unless the directory holds one
	member    bool // others count on the log, so it must be there
	// damaged is told when something damaged is read while raft runs.
	damaged func(error)
	fsm     *replica
	wire    *wire
	trans   *transport
	tuning  Tuning
	room    func() bool // makes room on a full disk
	faults  func(raftlog.Store) raftlog.Store
	log     *slog.Logger
	at      func(step string) // see Options.At
}

func (o raftOptions) config(terms chan bool) *raft.Config {
	c := raft.DefaultConfig()
	c.ProtocolVersion = raft.ProtocolVersionMax // 3: servers have IDs, addresses may change
	c.LocalID = raft.ServerID(o.id)             // hash of the node's key: never a name or an address
	c.HeartbeatTimeout = o.tuning.Heartbeat
	c.ElectionTimeout = o.tuning.Heartbeat
	c.LeaderLeaseTimeout = o.tuning.Lease // must not exceed the heartbeat timeout
	c.CommitTimeout = o.tuning.Commit
	c.MaxAppendEntries = maxAppendEntries // entries that wait are committed by one fsync; a batch of small ones is one packet train
	c.BatchApplyCh = true                 // lets writers queue up behind the fsync; voids an enqueue timeout nobody relies on
	c.SnapshotThreshold = 8192
	c.SnapshotInterval = time.Minute
	c.TrailingLogs = 20480                  // > 2 × threshold: a corrupt newest snapshot can be skipped, a short absence needs none
	c.ShutdownOnRemove = false              // the default would silently stop raft when this node is taken out
	c.PreVoteDisabled = false               // a server that was cut off must not end a healthy leader's term on its return
	c.NoLegacyTelemetry = true              // metrics twice
	c.NotifyCh = terms                      // buffered: raft blocks on it
	c.Logger = raftlog.NewRaftLogger(o.log) // LogLevel is DEBUG by default; slog's handler decides
	return c
}

// open opens the log and starts raft. The library's goroutines run from here on; close ends them.
func (c *consensus) open(o raftOptions) (err error) {
	d, err := raftlog.Open(raftlog.Options{
		Dir: o.dir, Member: o.member, Damaged: o.damaged, MakeRoom: o.room, Wrap: o.faults, Logger: o.log,
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Close())
		}
	}()
	d.Snapshots = guardedSnapshots{d.Snapshots, o.fsm, c}
	terms := make(chan bool, 16)
	config := o.config(terms)
	if o.bootstrap {
		if err := bootstrap(config, d.Entries, d.Snapshots, o); err != nil {
			return err
		}
	}
	server, err := startRaft(config, o.fsm, d, o.dir, o.trans, o.at)
	if err != nil {
		return err
	}
	// What raft has restored is in the replica already, whatever raft has done since.
	snapshot, _ := lastSnapshot(server)
	o.fsm.replay(d.Entries.Peek, snapshot, d.Last.Get().Applied)
	c.Raft, c.id, c.log, c.trans, c.wire, c.terms = server, o.id, d, o.trans, o.wire, terms
	c.leaders, c.closed = make(chan raft.Observation, 16), make(chan struct{})
	c.transfers.tried = map[string]uint64{}
	c.stop = sync.OnceValue(func() raft.Future { return server.Shutdown() })
	c.observer = raft.NewObserver(c.leaders, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	server.RegisterObserver(c.observer)
	return nil
}

func bootstrap(config *raft.Config, store *raftlog.ChecksummedLog, snaps raft.SnapshotStore, o raftOptions) error {
	exists, err := raft.HasExistingState(store, store, snaps)
	if err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	if exists {
		return nil
	}
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: config.LocalID, Address: o.wire.self()}}}
	if err := raft.BootstrapCluster(config, store, store, snaps, o.trans, alone); err != nil {
		return fmt.Errorf("found cluster: %w", err)
	}
	return nil
}

// await waits for a future, but not beyond ctx or the end of the member.
func (c *consensus) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	if !c.waits.start(func() { done <- f.Error() }) {
		return fmt.Errorf("%w: %w", errUndecided, raft.ErrRaftShutdown)
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", errUndecided, context.Cause(ctx))
	case <-c.closed:
		return fmt.Errorf("%w: %w", errUndecided, raft.ErrRaftShutdown)
	}
}

// errUndecided marks a wait that ended before raft answered.
var errUndecided = errors.New("consensus has not answered")

func (c *consensus) servers() []raft.Server {
	return c.GetConfiguration().Configuration().Servers
}

func (c *consensus) hasServer(node string) bool {
	return slices.ContainsFunc(c.servers(), func(s raft.Server) bool { return string(s.ID) == node })
}

func voters(servers []raft.Server) []string {
	var ids []string
	for _, s := range servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

func (c *consensus) isVoter() bool {
	return slices.Contains(voters(c.servers()), c.id)
}

// waits are the goroutines that wait for futures of raft, which know no context.
type waits struct {
	mu     sync.Mutex
	n      int
	closed bool
	idle   chan struct{} // made by settle, closed when n comes to 0
	group  sync.WaitGroup
}

// start runs f, unless settle was called.
func (w *waits) start(f func()) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed {
		return false
	}
	w.n++
	w.group.Go(func() {
		defer w.end()
		f()
	})
	return true
}

func (w *waits) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.n--; w.n == 0 && w.closed {
		close(w.idle)
	}
}

// settle starts no more and waits for those that run, but not for ever.
func (w *waits) settle(limit time.Duration) {
	w.mu.Lock()
	w.closed, w.idle = true, make(chan struct{})
	if w.n == 0 {
		close(w.idle)
	}
	w.mu.Unlock()
	select {
	case <-w.idle:
	case <-time.After(limit):
	}
}

const (
	// settleLimit is how long a closing member waits for what is under way.
	settleLimit = 500 * time.Millisecond
	// closeLimit is how long it waits for raft's end, and then for the log's; failedLimit the same when the disk failed.
	closeLimit, failedLimit = 5 * time.Second, 300 * time.Millisecond
)

// abandon makes this server silent at once, without waiting for anything.
func (c *consensus) abandon() {
	c.stop()
	_ = c.trans.Close() // it never fails
	c.log.Watch.Release()
}

// close stops raft, then the wire under it, then the log. Raft forgets futures that are on their way to the state when it
// shuts down, and who waits for one would wait for ever; so those are let through first.
func (c *consensus) close() error {
	limit := closeLimit
	if c.log.Watch.Failure() != nil {
		limit = failedLimit
	} else {
		c.waits.settle(settleLimit)
	}
	c.DeregisterObserver(c.observer)
	stopped := c.stop()
	// Replication may wait up to Tuning.RPC for a peer that is gone; without its connections it ends at once.
	wireErr := c.trans.Close()
	c.log.Watch.Release()
	var raftErr error
	if !c.log.Entries.IsDead() { // else raft waits for what will never be read
		raftErr = bounded("end raft", limit, stopped.Error)
	}
	close(c.closed)
	c.trans.CloseStreams()
	if c.log.Watch.Failure() != nil {
		c.waits.settle(settleLimit)
	}
	if err := errors.Join(wireErr, raftErr, bounded("close the log", limit, c.log.Close)); err != nil {
		return fmt.Errorf("close consensus: %w", err)
	}
	return nil
}

// startRaft is raft.NewRaft, which panics on what it cannot read.
func startRaft(config *raft.Config, state raft.FSM, d *raftlog.Log, dir string, trans *transport, at func(step string)) (server *raft.Raft, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = raftlog.Damage(dir, "", fmt.Errorf("%v", r))
		}
	}()
	entries := &snapshotLog{
		LogStore: &recentLogs{LogStore: d.Entries}, StableStore: d.Entries,
		snapshot: func() (index, term uint64) { return lastSnapshot(trans.server.Load()) },
	}
	var logs raft.LogStore = gatedLog{entries, trans.gate}
	if at != nil {
		logs = &steppedLog{LogStore: logs, trans: trans, at: at}
	}
	if server, err = raft.NewRaft(config, state, logs, entries, d.Snapshots, trans); err != nil {
		if errors.Is(err, raftlog.ErrDamaged) {
			return nil, err
		}
		return nil, fmt.Errorf("start consensus: %w", err)
	}
	d.Entries.RaftRuns()
	trans.server.Store(server)
	return server, nil
}
