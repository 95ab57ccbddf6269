package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const (
	// askEpochLimit is how long a leader that has just started delays its first change to wait for
	// members that may know a newer epoch.
	askEpochLimit = 700 * time.Millisecond
	// returnLimit is how long a node that has seen a newer epoch keeps requesting admission. It
	// makes no decisions meanwhile.
	returnLimit, returnAgain = 15 * time.Second, 300 * time.Millisecond
	// outdatedDir holds the old log of a node that is moving to the recovered cluster.
	outdatedDir = "raft.outdated"
)

// ErrOutdated is returned by Run on a node whose cluster was recovered without it.
var ErrOutdated = errors.New("the cluster was recovered without this machine; to join as a new machine: cvlab join PEER --as-new")

// ErrMovesOn is returned by Run when the node's cluster was recovered elsewhere and has admitted
// the node. Open the member again to continue in that cluster.
var ErrMovesOn = errors.New("the cluster was recovered on another machine, and this one is rejoining it")

// Epochs handles members that are at a different epoch.
type Epochs struct {
	ID       string
	Dir      string // the data directory
	Log      *slog.Logger
	Peers    *membership.PeerList
	File     *membership.FileStore
	State    *fsm.State
	IsFresh  func() bool // reports whether State is up to date
	Locator  *discovery.Locator
	Contacts *discovery.Contacts
	Stop     func() // makes the member reject further changes
	// Checked is closed if none of the members that respond at startup knows a newer epoch.
	Checked chan<- struct{}
	// JustJoined must be set before AskEpochs if this process has just joined the cluster.
	JustJoined bool

	mu      sync.Mutex
	leaving bool                // a newer epoch was seen
	taken   *joinproto.Response // set once the recovered cluster admits this node
	refused map[string]int      // per rejected node, its changes missing here
}

func (e *Epochs) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leaving = true
}

// IsLeaving reports whether this node has met a newer epoch.
func (e *Epochs) IsLeaving() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leaving
}

func (e *Epochs) take(a joinproto.Response) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.taken = &a
}

// TakenIn returns the response with which the recovered cluster admitted this node, or nil.
func (e *Epochs) TakenIn() *joinproto.Response {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.taken
}

// note records the outcome of a returning node's request.
func (e *Epochs) note(node string, lacks int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refused == nil {
		e.refused = map[string]int{}
	}
	e.refused[node] = lacks
	if lacks == 0 {
		delete(e.refused, node)
	}
}

// AskEpochs checks once after startup whether any member knows a newer epoch. All machines of an
// old quorum may have been powered on together, and would start work before they meet the recovered
// cluster. The mesh passes the epochs that the others report to the peer list.
func (e *Epochs) AskEpochs(ctx context.Context) error {
	if e.JustJoined { // the admitting leader has already checked
		close(e.Checked)
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, askEpochLimit)
	defer cancel()
	var asking sync.WaitGroup
	for _, p := range e.Contacts.Others() {
		asking.Go(func() {
			if conn, err := e.Locator.DialPeer(limited, p.ID, joinproto.Protocol); err == nil {
				conn.Close()
			}
		})
	}
	asking.Wait()
	if e.Peers.Newer() == "" {
		close(e.Checked)
	}
	return nil
}

// WatchEpoch stops the member when it sees a member at a newer epoch.
func (e *Epochs) WatchEpoch(ctx context.Context) error {
	for {
		news := e.Peers.EpochChanged()
		if id := e.Peers.Newer(); id != "" {
			return e.leaveEpoch(ctx, id)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		}
	}
}

// leaveEpoch stops making decisions immediately, and then determines whether this node can continue
// in the recovered cluster. It can if all user changes made here are known there. The rest of its
// log, such as elections and starts, is reconciled between the node and the cluster.
func (e *Epochs) leaveEpoch(ctx context.Context, id string) error {
	e.leave()
	e.Stop()
	e.Log.Warn("the cluster was recovered on another machine; this node no longer accepts changes or starts experiments", "met", id)
	limit := time.After(returnLimit)
	for {
		a, err := e.Contacts.AskMemberFor(ctx, id, joinproto.Request{Op: joinproto.OpReturn, UserChanges: userChanges(e.State.View())})
		switch {
		case err == nil && a.Status == joinproto.StatusRemoved:
			return joinproto.ErrRemoved
		case err == nil && a.Status == joinproto.StatusOK && len(a.Lacks) == 0:
			e.take(a)
			return ErrMovesOn
		case err == nil && a.Status != joinproto.StatusWait:
			return e.leftBehind(id, a)
		}
		e.Log.Debug("could not rejoin the recovered cluster yet", "node", id, "error", err)
		select {
		case <-ctx.Done():
			return nil
		case <-limit:
			return e.leftBehind(id, joinproto.Response{})
		case <-time.After(returnAgain):
		}
	}
}

// leftBehind returns an error that explains that this node cannot continue in the recovered cluster
// automatically, and what the user can do.
func (e *Epochs) leftBehind(id string, a joinproto.Response) error {
	peer := e.Locator.JoinAddress(id)
	if len(a.Lacks) == 0 {
		return message.Err("cluster.recovered_without", "node", e.Locator.NameOf(id), "peer", peer).Because(ErrOutdated)
	}
	var lost []message.Message
	for line := range e.State.View().Audit(0) {
		if slices.Contains(a.Lacks, line.Index) && len(lost) < 3 {
			lost = append(lost, message.New("cluster.deed", "by", line.By, "deed", line.Sentence))
		}
	}
	return message.Err("cluster.left_behind", "node", e.Locator.NameOf(id), "peer", peer, "count", len(a.Lacks), "changes", lost).Because(ErrOutdated)
}

// maxUserChanges limits how many changes a returning node sends for checking. It sends the newest
// first, and those from before the recovery are known anyway.
const maxUserChanges = 500

// userChanges returns the newest changes that users would miss if they were lost. Sign-ins, tokens
// and machine joins are excluded, because they can be repeated.
func userChanges(v fsm.View) []joinproto.UserChange {
	var all []joinproto.UserChange
	for line := range v.Audit(0) {
		switch line.Kind {
		case "submit", "extend-search", "import", "cancel", "hold", "release", "retry", "annotate", "move", "project", "drain", "remove", "role", "revoke", "accounts", "person":
		default:
			continue
		}
		if line.Refused || line.By == "leader" || v.Node(line.By) != nil {
			continue
		}
		all = append(all, joinproto.UserChange{Index: line.Index, At: line.At, Kind: line.Kind})
		if len(all) == maxUserChanges {
			break
		}
	}
	return all
}

// knows reports whether the state contains a change, or has advanced so far that the change's audit
// line was dropped.
func knows(v fsm.View, d joinproto.UserChange) bool {
	for line := range v.Audit(d.Index + 1) {
		if !line.Refused {
			return line.Index == d.Index && line.Kind == d.Kind && line.At.Equal(d.At)
		}
	}
	return true
}

// TakeBack serves OpReturn for a member that missed the recovery.
func (e *Epochs) TakeBack(caller string, asked []joinproto.UserChange) joinproto.Response {
	v := e.State.View()
	n := v.Node(caller)
	switch {
	case !e.IsFresh():
		return joinproto.Response{Status: joinproto.StatusWait, Error: "this node has not caught up yet"}
	case n == nil:
		return joinproto.Response{Status: joinproto.StatusOutdated, Epoch: e.File.Get().Epoch, Error: "the recovered cluster does not know this machine"}
	case n.Removed:
		return joinproto.Response{Status: joinproto.StatusRemoved, Error: "removed"}
	}
	a := e.Contacts.Admitted(nil)
	for _, d := range asked {
		if !knows(v, d) {
			a.Lacks = append(a.Lacks, d.Index)
		}
	}
	e.note(caller, len(a.Lacks))
	e.Log.Info("a member that missed the recovery requested to rejoin", "node", caller, "name", n.Name, "lacks", len(a.Lacks))
	if len(a.Lacks) > 0 {
		a.GossipKeys, a.Peers = nil, nil
	}
	return a
}

// Problems names the members that are not part of the recovered cluster, and explains how to fix
// that.
func (e *Epochs) Problems(now time.Time) []message.Message {
	var all []message.Message
	if old := e.Peers.Older(now); len(old) > 0 {
		all = append(all, message.New("cluster.older_epoch", "nodes", e.Locator.Names(old), "peer", e.Locator.JoinAddress(e.ID)))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.State.View()
	for id, lacks := range e.refused {
		if n := v.Node(id); n == nil || n.Removed {
			delete(e.refused, id)
			continue
		}
		all = append(all, message.New("cluster.stopped_behind", "node", e.Locator.NameOf(id), "count", lacks, "peer", e.Locator.JoinAddress(e.ID)))
	}
	return all
}

// MoveOn converts a closed member's directory to the recovered cluster. The old log is set aside,
// because votes and entries of the old epoch are meaningless there. FinishMove recovers from a
// crash at any point.
func (e *Epochs) MoveOn(a joinproto.Response) error {
	old := filepath.Join(e.Dir, outdatedDir)
	err := errors.Join(os.RemoveAll(old), atomicfile.Rename(consensus.Dir(e.Dir), old))
	if err == nil {
		err = e.File.Update(func(f *membership.ClusterFile) {
			f.Phase = membership.PhaseJoined
			f.ID = a.ID
			f.Name = a.Name
			f.Epoch = a.Epoch
			f.GossipKeys = a.GossipKeys
			f.Peers = membership.Without(a.Peers, e.ID)
		})
	}
	if err = errors.Join(err, FinishMove(e.Dir, e.File.Get(), time.Now())); err != nil {
		return fmt.Errorf("rejoin the recovered cluster: %w", err)
	}
	e.Log.Info("rejoining the recovered cluster", "epoch", mesh.NthEpoch(a.Epoch))
	return ErrMovesOn
}

// FinishMove quarantines the old log, or restores it if cluster.json is still the old one.
func FinishMove(dir string, f membership.ClusterFile, now time.Time) error {
	from, to := filepath.Join(dir, outdatedDir), filepath.Join(dir, "raft")
	if there, err := exists(from); err != nil || !there {
		return err
	}
	if have, err := exists(to); err != nil || (!have && f.Phase == membership.PhaseMember) {
		return errors.Join(err, atomicfile.Rename(from, to))
	}
	_, err := raftlog.Quarantine(dir, now, outdatedDir)
	return err
}

// CatchEpoch adopts the epoch of the replicated state, in case a recovery was interrupted just
// before it wrote cluster.json.
func (e *Epochs) CatchEpoch() error {
	_, _, epoch := e.State.View().Cluster()
	if epoch <= mesh.NthEpoch(e.File.Get().Epoch) {
		return nil
	}
	if err := e.File.Update(func(f *membership.ClusterFile) { f.Epoch = mesh.EpochNumber(epoch, e.State.Index(), e.ID) }); err != nil {
		return err
	}
	e.Peers.Set(e.File.Get())
	return nil
}
