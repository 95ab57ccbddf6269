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
	// askEpochLimit is how long a leader that has just started waits with its first change for members that may know a newer epoch.
	askEpochLimit = 700 * time.Millisecond
	// returnLimit is how long a node that has met a newer epoch asks to be taken in; it decides nothing meanwhile.
	returnLimit, returnAgain = 15 * time.Second, 300 * time.Millisecond
	// outdatedDir is the log of a node that is moving on to the recovered cluster.
	outdatedDir = "raft.outdated"
)

// ErrOutdated ends Run on a node whose cluster was recovered without it.
var ErrOutdated = errors.New("the cluster was recovered without this node; to join as a new node: cvlab join PEER --as-new")

// ErrMovesOn ends Run on a node whose cluster was recovered elsewhere and has taken it in: open it again, and it goes on there.
var ErrMovesOn = errors.New("the cluster was recovered on another machine, and this node is rejoining it")

// Epochs is what a member has to do with members that are at another epoch.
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
	// Checked is closed when the members that answer at a start know no newer epoch.
	Checked chan<- struct{}
	// JustJoined must be set before AskEpochs if this process has just joined the cluster.
	JustJoined bool

	mu      sync.Mutex
	leaving bool                // a newer epoch was met
	taken   *joinproto.Response // the recovered cluster takes this node in
	refused map[string]int      // nodes that were not taken in, with how many changes they have that are not here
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

// note keeps the answer that a returning node got.
func (e *Epochs) note(node string, lacks int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refused == nil {
		e.refused = map[string]int{}
	}
	if e.refused[node] = lacks; lacks == 0 {
		delete(e.refused, node)
	}
}

// AskEpochs looks, once after a start, whether a member knows a newer epoch. All machines of an old majority may have been switched on
// together, and would start work before they meet the recovered cluster. The mesh tells the peer list what the others say of themselves.
func (e *Epochs) AskEpochs(ctx context.Context) error {
	if e.JustJoined { // the leader that admitted it has asked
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

// WatchEpoch ends the member when it meets a member that is at a newer epoch.
func (e *Epochs) WatchEpoch(ctx context.Context) error {
	for {
		news := e.Peers.EpochNews()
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

// leaveEpoch stops deciding at once, and then finds out whether this node can go on in the recovered cluster. It can if all that people have
// done here is known there: what else its log has, such as elections and starts, is settled between node and cluster.
func (e *Epochs) leaveEpoch(ctx context.Context, id string) error {
	e.leave()
	e.Stop()
	e.Log.Warn("the cluster was recovered on another machine; this node no longer accepts changes or starts experiments", "met", id)
	limit := time.After(returnLimit)
	for {
		a, err := e.askToReturn(ctx, id)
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

// askToReturn falls back to the question that older programs know; they take nobody in.
func (e *Epochs) askToReturn(ctx context.Context, id string) (joinproto.Response, error) {
	a, err := e.Contacts.AskMemberFor(ctx, id, joinproto.Request{Op: joinproto.OpReturn, Deeds: deeds(e.State.View())})
	if err == nil {
		return a, nil
	}
	if older, olderErr := e.Contacts.AskMember(ctx, id); olderErr == nil && older.Status == joinproto.StatusOutdated {
		return older, nil
	}
	return joinproto.Response{}, err
}

// leftBehind says that this node cannot go on in the recovered cluster by itself, and how it can.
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

// maxDeeds bounds what a returning node asks about. Those of before the recovery are known, and they are asked newest first.
const maxDeeds = 500

// deeds gives the newest changes that people would miss. Sign-ins, tokens and machines that joined are none: they are made again.
func deeds(v fsm.View) []joinproto.Deed {
	var all []joinproto.Deed
	for line := range v.Audit(0) {
		switch line.Kind {
		case "submit", "import", "cancel", "hold", "release", "retry", "annotate", "move", "project", "drain", "remove", "role", "revoke", "accounts", "person":
		default:
			continue
		}
		if line.Refused || line.By == "leader" || v.Node(line.By) != nil {
			continue
		}
		if all = append(all, joinproto.Deed{Index: line.Index, At: line.At, Kind: line.Kind}); len(all) == maxDeeds {
			break
		}
	}
	return all
}

// knows says whether the state has a change, or are so far beyond it that its line is forgotten.
func knows(v fsm.View, d joinproto.Deed) bool {
	for line := range v.Audit(d.Index + 1) {
		if !line.Refused {
			return line.Index == d.Index && line.Kind == d.Kind && line.At.Equal(d.At)
		}
	}
	return true
}

// TakeBack answers opReturn to a member that missed the recovery.
func (e *Epochs) TakeBack(caller string, asked []joinproto.Deed) joinproto.Response {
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

// Problems names the members that are not part of the recovered cluster, with the way out.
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

// MoveOn makes a closed member's directory one of the recovered cluster. The old log is set aside: votes and entries of the old epoch mean
// nothing there. A crash at any moment is settled by finishMove.
func (e *Epochs) MoveOn(a joinproto.Response) error {
	old := filepath.Join(e.Dir, outdatedDir)
	err := errors.Join(os.RemoveAll(old), atomicfile.Rename(consensus.Dir(e.Dir), old))
	if err == nil {
		err = e.File.Update(func(f *membership.ClusterFile) {
			f.Phase, f.ID, f.Name, f.Epoch, f.GossipKeys = membership.PhaseJoined, a.ID, a.Name, a.Epoch, a.GossipKeys
			f.Peers = membership.Without(a.Peers, e.ID)
		})
	}
	if err = errors.Join(err, FinishMove(e.Dir, e.File.Get(), time.Now())); err != nil {
		return fmt.Errorf("rejoin the recovered cluster: %w", err)
	}
	e.Log.Info("rejoining the recovered cluster", "epoch", mesh.NthEpoch(a.Epoch))
	return ErrMovesOn
}

// FinishMove puts the old log where files are kept that nothing needs, or brings it back if cluster.json is still the old one.
func FinishMove(dir string, f membership.ClusterFile, now time.Time) error {
	from, to := filepath.Join(dir, outdatedDir), filepath.Join(dir, "raft")
	if there, err := exists(from); err != nil || !there {
		return err
	}
	if have, err := exists(to); err != nil || !have && f.Phase == membership.PhaseMember {
		return errors.Join(err, atomicfile.Rename(from, to))
	}
	_, err := raftlog.Quarantine(dir, now, outdatedDir)
	return err
}

// CatchEpoch takes over the epoch of the state, should a recovery have ended just before it wrote cluster.json.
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
