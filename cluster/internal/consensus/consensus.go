package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
)

const maxAppendEntries = 256

// Node is this machine's raft server with what it stands on.
type Node struct {
	// Log is the log on disk. It is nil before Open.
	Log *raftlog.Log

	id      string
	timing  Timing
	logger  *slog.Logger
	replica *Replica

	// The remaining fields are set by Open.

	raft      *raft.Raft
	trans     *transport
	wire      *wire
	at        func(step string)
	transfers transferGuard
	// terms tells of every gain and loss of leadership, in order. Raft blocks when nobody reads it.
	terms chan bool
	// leaders tells that the known leader may have changed.
	leaders  chan raft.Observation
	observer *raft.Observer
	waits    waits
	closed   chan struct{}
	stop     func() raft.Future // Shutdown, once: a second one would not wait
}

// Timing holds raft's timeouts. The fields of the same names in cluster.Tuning explain them.
type Timing struct {
	Heartbeat, Lease, Commit, RPC, SuccessionStep time.Duration
}

// New returns a server that applies its log to replica. Only Close may be called before Open.
func New(id string, replica *Replica, timing Timing, log *slog.Logger) *Node {
	return &Node{id: id, timing: timing, logger: log, replica: replica}
}

// Options specify where a Node stores its log and how it reaches other servers.
type Options struct {
	Dir       string
	Bootstrap bool // found a cluster of this server alone, unless the directory holds one
	Member    bool // others count on the log, so it must be there
	// Damaged is told when something damaged is read while raft runs.
	Damaged  func(error)
	MakeRoom func() bool // makes room on a full disk
	Faults   func(raftlog.Store) raftlog.Store
	At       func(step string) // called at each step of a change; nil outside fault tests

	Mesh *mesh.Mesh
	// Self returns this server's current host:port, and Resolve that of another one.
	Self    func() string
	Resolve func(id string) (hostport string, ok bool)
	Dial    func(ctx context.Context, id, hostport, protocol string) (net.Conn, error)
}

func (c *Node) config(terms chan bool) *raft.Config {
	conf := raft.DefaultConfig()
	conf.ProtocolVersion = raft.ProtocolVersionMax // 3: servers have IDs, addresses may change
	conf.LocalID = raft.ServerID(c.id)             // hash of the node's key: never a name or an address
	conf.HeartbeatTimeout = c.timing.Heartbeat
	conf.ElectionTimeout = c.timing.Heartbeat
	conf.LeaderLeaseTimeout = c.timing.Lease // must not exceed the heartbeat timeout
	conf.CommitTimeout = c.timing.Commit
	conf.MaxAppendEntries = maxAppendEntries // entries that wait are committed by one fsync; a batch of small ones is one packet train
	conf.BatchApplyCh = true                 // lets writers queue up behind the fsync; voids an enqueue timeout nobody relies on
	conf.SnapshotThreshold = 8192
	conf.SnapshotInterval = time.Minute
	conf.TrailingLogs = 20480                     // > 2 × threshold: a corrupt newest snapshot can be skipped, a short absence needs none
	conf.ShutdownOnRemove = false                 // the default would silently stop raft when this node is taken out
	conf.PreVoteDisabled = false                  // a server that was cut off must not end a healthy leader's term on its return
	conf.NoLegacyTelemetry = true                 // metrics twice
	conf.NotifyCh = terms                         // buffered: raft blocks on it
	conf.Logger = raftlog.NewRaftLogger(c.logger) // LogLevel is DEBUG by default; slog's handler decides
	return conf
}

// Open opens the log and starts raft. The library's goroutines run from here on; close ends them.
func (c *Node) Open(o Options) error {
	c.wire = newWire(o.Mesh, o.Dial, func() raft.ServerAddress { return address(c.id, o.Self()) })
	c.trans = newTransport(c.wire, o.Resolve, c.timing, c.logger)
	c.at = o.At
	if err := c.start(o); err != nil {
		return errors.Join(err, c.trans.Close())
	}
	return nil
}

func (c *Node) start(o Options) (err error) {
	d, err := raftlog.Open(raftlog.Options{
		Dir: o.Dir, Member: o.Member, Damaged: o.Damaged, MakeRoom: o.MakeRoom, Wrap: o.Faults, Logger: c.logger,
	})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, d.Close())
		}
	}()
	d.Snapshots = guardedSnapshots{d.Snapshots, c}
	terms := make(chan bool, 16)
	config := c.config(terms)
	if o.Bootstrap {
		if err := c.bootstrap(config, d.Entries, d.Snapshots); err != nil {
			return err
		}
	}
	server, err := startRaft(config, c.replica, d, o.Dir, c.trans, c.at)
	if err != nil {
		return err
	}
	// What raft has restored is in the replica already, whatever raft has done since.
	snapshot, _ := lastSnapshot(server)
	c.replica.replay(d.Entries.Peek, snapshot, d.Last.Get().Applied)
	c.raft = server
	c.Log = d
	c.terms = terms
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

func (c *Node) bootstrap(config *raft.Config, store *raftlog.ChecksummedLog, snaps raft.SnapshotStore) error {
	exists, err := raft.HasExistingState(store, store, snaps)
	if err != nil {
		return fmt.Errorf("create cluster: %w", err)
	}
	if exists {
		return nil
	}
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: config.LocalID, Address: c.wire.self()}}}
	if err := raft.BootstrapCluster(config, store, store, snaps, c.trans, alone); err != nil {
		return fmt.Errorf("create cluster: %w", err)
	}
	return nil
}

// await waits for a future, but not beyond ctx or the end of the member. If raft drops the future
// at shutdown, the goroutine that waits for it remains until the process exits.
func (c *Node) await(ctx context.Context, f raft.Future) error {
	done := make(chan error, 1)
	if !c.waits.start(func() { done <- f.Error() }) {
		return fmt.Errorf("%w: %w", ErrUndecided, raft.ErrRaftShutdown)
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrUndecided, context.Cause(ctx))
	case <-c.closed:
		return fmt.Errorf("%w: %w", ErrUndecided, raft.ErrRaftShutdown)
	}
}

// ErrUndecided marks a wait that ended before raft answered.
var ErrUndecided = errors.New("raft has not responded")

// Dir returns the directory within a data directory in which raft stores its files.
func Dir(dataDir string) string { return filepath.Join(dataDir, raftlog.DirName) }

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
	w.n--
	if w.n == 0 && w.closed {
		close(w.idle)
	}
}

// settle starts no more and waits for those that run, but not for ever.
func (w *waits) settle(limit time.Duration) {
	w.mu.Lock()
	w.closed = true
	w.idle = make(chan struct{})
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
	// closeLimit is how long it waits for raft's end, and then for the log's; FailedLimit the same
	// when the disk failed.
	closeLimit, FailedLimit = 5 * time.Second, 300 * time.Millisecond
)

// Abandon makes this server silent at once, without waiting for anything.
func (c *Node) Abandon() {
	c.stop()
	_ = c.trans.Close() // it never fails
	c.Log.Watch.Release()
}

// Close stops raft, then the wire under it, then the log. Raft forgets futures that are on their
// way to the state when it shuts down, and who waits for one would wait for ever; so those are let
// through first.
func (c *Node) Close() error {
	if c.raft == nil {
		return nil
	}
	limit := closeLimit
	if c.Log.Watch.Failure() != nil {
		limit = FailedLimit
	} else {
		c.waits.settle(settleLimit)
	}
	c.raft.DeregisterObserver(c.observer)
	stopped := c.stop()
	// Replication may wait up to Tuning.RPC for a peer that is gone; without its connections it
	// ends at once.
	wireErr := c.trans.Close()
	c.Log.Watch.Release()
	var raftErr error
	if !c.Log.Entries.IsDead() { // else raft waits for what will never be read
		raftErr = bounded("stop raft", limit, stopped.Error)
	}
	close(c.closed)
	c.trans.CloseStreams()
	if c.Log.Watch.Failure() != nil {
		c.waits.settle(settleLimit)
	}
	if err := errors.Join(wireErr, raftErr, bounded("close the log", limit, c.Log.Close)); err != nil {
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

// bounded runs f and waits for it, but not beyond a limit: on a disk that hangs nothing ever ends.
// What has not ended by then is left to the end of the process.
func bounded(what string, limit time.Duration, f func() error) error {
	done := make(chan error, 1)
	var left sync.WaitGroup
	left.Go(func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-time.After(limit):
		return fmt.Errorf("%s: timed out after %v; no longer waiting", what, limit)
	}
}
