package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/internal/replicasync"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/cluster/recovery"
)

// protocolPeer is the mesh protocol on which the node serves its internal HTTP API.
const protocolPeer = "peer"

// Member is this machine's membership in one cluster. Open creates it and Run runs it. All other
// methods may be called from any goroutine after Open, and return useful results while Run is
// running.
type Member struct {
	o      Options
	id     string
	log    *slog.Logger
	file   *membership.FileStore // cluster.json
	gossip *membership.Gossip
	space  *raftlog.Space
	parts

	listeners map[string]net.Listener
	closing   sync.Once
	closeErr  error
}

// life signals that the member is stopping and accepts no further changes.
type life struct {
	stopping chan struct{} // closed by stop
	stopOnce sync.Once
}

func (l *life) stop() { l.stopOnce.Do(func() { close(l.stopping) }) }

func (l *life) isStopping() bool {
	select {
	case <-l.stopping:
		return true
	default:
		return false
	}
}

// Open opens the member in the data directory. If the directory holds none, Open first founds or
// joins a cluster as the options specify. Joining contacts the peer and is bounded by ctx. No
// goroutine of this package runs before Run, but those of raft and memberlist do. A member that is
// never run must be closed with Close.
func Open(ctx context.Context, o Options) (_ *Member, err error) {
	o.Tuning = o.Tuning.withDefaults()
	log := o.Logger.With("component", "cluster")
	id := o.Identity.ID()
	file, err := recovery.OpenFile(o.Dir)
	if err != nil {
		return nil, err
	}
	if err = recovery.FinishMove(o.Dir, file.Get(), time.Now()); err != nil {
		return nil, err
	}
	if err = checkOwner(o.Dir, file, id); err != nil {
		return nil, err
	}
	space, err := raftlog.OpenSpace(o.Dir, o.Disk, o.DiskMeter, log)
	if err != nil {
		return nil, err
	}
	gossip, err := membership.BindGossip(o.GossipAddr, log)
	if err != nil {
		return nil, err
	}
	m := &Member{
		o: o, id: id, log: log, file: file, gossip: gossip, space: space,
		parts: newParts(o, log, file, gossip, space), listeners: map[string]net.Listener{},
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.Close())
		}
	}()
	if err = m.enter(ctx); err != nil {
		return nil, err
	}
	o.Peers.Set(file.Get())
	if err = m.openRaft(); err != nil {
		return nil, err
	}
	if err = m.epochs.CatchEpoch(); err != nil {
		return nil, err
	}
	o.Peers.Join(m.replica.State, m.raft.HasServer)
	if err = m.openGossip(); err != nil {
		return nil, err
	}
	for _, protocol := range []string{protocolForward, consensus.ProtocolLiveness, joinproto.Protocol, protocolPeer, replicasync.Protocol} {
		m.listeners[protocol] = o.Mesh.Accept(protocol)
	}
	return m, nil
}

// enter ensures that the directory belongs to a cluster.
func (m *Member) enter(ctx context.Context) error {
	m.o.Mesh.Open(joinproto.Protocol)
	f := m.file.Get()
	if f.Phase != "" {
		if m.o.Join != nil {
			if err := m.checkPeer(ctx, *m.o.Join, f); err != nil {
				return err
			}
		}
		return m.resume(ctx, f)
	}
	switch {
	case m.o.Join != nil:
		m.epochs.JustJoined = true
		return m.join(ctx, *m.o.Join)
	case m.o.Found != nil:
		return m.found(ctx, *m.o.Found)
	}
	return ErrNoCluster
}

// resume resumes the membership from the phase recorded in cluster.json.
func (m *Member) resume(ctx context.Context, f membership.ClusterFile) error {
	m.location.Settle(ctx, membership.MeshAddresses(f.Peers), f.Mesh)
	hasLog, err := raftlog.Exists(consensus.Dir(m.o.Dir))
	if err != nil {
		return fmt.Errorf("check for the consensus log: %w", err)
	}
	if f.Phase == membership.PhaseMember && !hasLog {
		return advised(raftlog.Damage(filepath.Join(consensus.Dir(m.o.Dir), "raft.db"), "", errors.New("it is missing")), f, m.id)
	}
	return m.duplicates.checkDuplicate(ctx, f)
}

func (m *Member) openGossip() error {
	return m.gossip.Open(membership.GossipOptions{
		Node: m.id, Cluster: m.file.Get(), Tuning: m.o.Tuning.Gossip, About: m.location.DescribeSelf(), Address: m.Address(m.gossip.Bound),
		Removed: func(id string) bool {
			n := m.replica.State.View().Node(id)
			return n != nil && n.Removed
		},
	})
}

func (m *Member) openRaft() error {
	phase := m.file.Get().Phase
	err := m.raft.Open(consensus.Options{
		Dir: consensus.Dir(m.o.Dir), Bootstrap: phase == membership.PhaseFounding, Member: phase == membership.PhaseMember,
		Damaged:  func(err error) { m.replica.Fail(advised(err, m.file.Get(), m.id)) },
		MakeRoom: m.space.MakeRoom, Faults: m.o.store, At: m.o.At,
		Mesh: m.o.Mesh, Self: m.location.MeshAddr, Resolve: m.location.MeshAddress, Dial: m.location.DialMember,
	})
	if err != nil {
		return advised(err, m.file.Get(), m.id)
	}
	m.fresh.since(m.raft.Log.Last.Get().AsOf())
	// A new member has no state of its own, and must be able to say why it receives none.
	if isNew := phase != membership.PhaseMember || m.raft.LastIndex() == 0; isNew || !m.floor.isBelow() {
		m.floor.open()
	}
	return m.file.Update(func(f *membership.ClusterFile) {
		f.Phase = membership.PhaseMember
		f.Node = m.id
		f.Mesh = m.location.MeshAddr()
	})
}

// Run participates in the cluster until ctx is done. It then transfers leadership (2 s at most),
// leaves gossip and closes everything. It does not change the cluster's membership. Run returns an
// error if the node must not continue: fsm.ErrUnknownCommand for an entry that its version does not
// understand, ErrRemoved, ErrOutdated, ErrDisk, or an unexpected failure. After ErrMovesOn the
// caller should open the member again. After ErrDisk the node is already disconnected, and
// goroutines blocked on the disk may be left behind.
func (m *Member) Run(ctx context.Context) error {
	group, gctx := errgroup.WithContext(ctx)
	// Raft must be able to send and receive until leadership is transferred, so the loops outlive
	// gctx until then.
	loops, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	group.Go(func() error {
		defer end()
		<-gctx.Done()
		m.life.stop()
		m.handOverLeadership(loops)
		return nil
	})
	for _, run := range []func(context.Context) error{
		m.raft.Receive, m.leader.Run, m.watchReplica, m.gossip.Run, m.floor.watch,
		m.servePeers(protocolForward, m.serveForward),
		m.servePeers(joinproto.Protocol, m.serveJoin),
		m.servePeers(consensus.ProtocolLiveness, consensus.ServeLiveness),
		m.servePeers(replicasync.Protocol, m.sync.Serve), m.sync.Run,
		m.detector.Run, m.detector.StandAlone, m.leader.NotifyCommits,
		m.keepFresh, m.noteKnown, m.contacts.Run, m.reportHealth, m.announceSelf, m.keepName,
		m.guard.WatchDisk, m.guard.WatchFiles, m.stallDetector.watchProgress,
		func(ctx context.Context) error { return m.space.Run(ctx, m.o.Passes) },
		m.epochs.AskEpochs, m.epochs.WatchEpoch, m.raft.KeepReplayShort,
		m.watchClock, m.duplicates.watchDuplicates, m.addresses.Run, m.askWhetherReached,
		func(ctx context.Context) error { return m.Lead(ctx, m.ownTerm) },
	} {
		group.Go(func() error { return run(loops) })
	}
	err := m.waitFor(loops, group)
	if ctx.Err() != nil && errors.Is(err, context.Cause(ctx)) {
		err = nil
	}
	closeErr := m.Close()
	if failure := m.raft.Log.Watch.Failure(); failure != nil {
		m.log.Debug("closing the member after a disk failure", "error", errors.Join(err, closeErr))
		return failure
	}
	if a := m.epochs.TakenIn(); a != nil && closeErr == nil {
		return m.epochs.MoveOn(*a)
	}
	return errors.Join(err, closeErr)
}

// ownTerm runs the member's own duties while it leads: it founds the cluster or raises its state to
// the floor if necessary, and maintains the right number of voters.
func (m *Member) ownTerm(ctx context.Context, _ uint64) error {
	if id, _, _ := m.replica.State.View().Cluster(); id == "" {
		if err := m.commitFound(ctx); err != nil {
			return err
		}
	}
	if err := m.floor.raise(ctx); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, run := range []func(context.Context) error{
		m.newBalancer().run, m.guard.LeaveLowDisk, m.raiseVersions, m.sync.CommitMarks, m.tryPorts,
		func(ctx context.Context) error { return m.keepClock(ctx, m.Commit) },
	} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// loopsLimit is how long the loops may take to exit after cancellation. Trying to contact three
// unreachable members takes 15 s.
const loopsLimit = 20 * time.Second

// waitFor waits for the loops to exit. After cancellation the wait has a timeout, because a loop
// may be writing to a hung disk.
func (m *Member) waitFor(loops context.Context, group *errgroup.Group) error {
	ended := make(chan error, 1)
	var waiting sync.WaitGroup
	waiting.Go(func() { ended <- group.Wait() })
	select {
	case err := <-ended:
		return err
	case <-loops.Done():
	}
	limit := loopsLimit
	if m.raft.Log.Watch.Failure() != nil {
		limit = consensus.FailedLimit
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(limit):
		return cmp.Or(m.raft.Log.Watch.Failure(), fmt.Errorf("the cluster's background tasks did not stop within %v", limit))
	}
}

// handOverLeadership transfers leadership while all parts are still running.
func (m *Member) handOverLeadership(ctx context.Context) {
	if m.replica.Failure() != nil || m.raft.Log.Watch.Failure() != nil || m.epochs.IsLeaving() {
		return
	}
	if err := m.raft.HandOver(ctx); err != nil {
		m.log.Info("could not transfer leadership; the other voters will hold an election", "error", err)
	}
}

// watchReplica stops the member when its replica fails, or when the registry marks it as removed.
func (m *Member) watchReplica(ctx context.Context) error {
	for {
		changed := m.replica.State.MembersChanged()
		if n := m.replica.State.View().Node(m.id); n != nil && n.Removed {
			return ErrRemoved
		}
		select {
		case <-m.replica.Broken():
			return m.replica.Failure()
		case <-changed:
			m.contacts.SavePeers()
		case <-ctx.Done():
			return nil
		}
	}
}

// Close releases the resources that Open acquired. Run calls it itself. It is safe to call twice.
func (m *Member) Close() error {
	m.life.stop()
	m.closing.Do(func() {
		var errs []error
		for _, ln := range m.listeners {
			errs = append(errs, ln.Close())
		}
		errs = append(errs, m.gossip.Close())
		m.proposals.forward.keepOnly("")
		errs = append(errs, m.raft.Close())
		m.barriers.close()
		m.closeErr = errors.Join(errs...)
	})
	return m.closeErr
}

// servePeers returns a loop that accepts connections of one protocol until ctx is done, and then
// waits for their handlers.
func (m *Member) servePeers(protocol string, handle func(context.Context, net.Conn)) func(context.Context) error {
	return func(ctx context.Context) error {
		ln := m.listeners[protocol]
		var handlers sync.WaitGroup
		defer handlers.Wait()
		stop := context.AfterFunc(ctx, func() { ln.Close() })
		defer stop()
		for {
			conn, err := ln.Accept()
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			if err != nil {
				return fmt.Errorf("accept %s connection: %w", protocol, err)
			}
			handlers.Go(func() {
				defer conn.Close()
				stopClosing := context.AfterFunc(ctx, func() { conn.Close() })
				defer stopClosing()
				handle(ctx, conn)
			})
		}
	}
}
