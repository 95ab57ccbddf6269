package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// opReturn asks a member of the recovered cluster whether a node that missed the recovery may go on there.
const opReturn = "return"

// joinWait tells a returning node that the asked one cannot say yet what the cluster knows.
const joinWait = "wait"

const (
	// askEpochLimit is how long a leader that has just started waits with its first change for members that may know a newer epoch.
	askEpochLimit = 700 * time.Millisecond
	// returnLimit is how long a node that has met a newer epoch asks to be taken in; it decides nothing meanwhile.
	returnLimit, returnAgain = 15 * time.Second, 300 * time.Millisecond
	// outdatedDir is the log of a node that is moving on to the recovered cluster.
	outdatedDir = "raft.outdated"
)

// ErrMovesOn ends Run on a node whose cluster was recovered elsewhere and has taken it in: open it again, and it goes on there.
var ErrMovesOn = errors.New("the cluster was recovered on another machine, and this node goes on in it")

// epochs is what a member has to do with members that are at another epoch.
type epochs struct {
	core
	justJoined bool
	dir        string
	admission  *admission
	contacts   *contacts
	diagnosis  *diagnosis
	fresh      *freshness
	guard      *diskGuard
	location   *location
	life       *life

	asked chan struct{} // closed when the members that answer at a start know no newer epoch

	mu      sync.Mutex
	leaving bool           // a newer epoch was met
	taken   *joinAnswer    // the recovered cluster takes this node in
	refused map[string]int // nodes that were not taken in, with how many changes they have that are not here
}

func newEpochs(dir string) *epochs {
	return &epochs{dir: dir, asked: make(chan struct{}), refused: map[string]int{}}
}

func (e *epochs) leave() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leaving = true
}

func (e *epochs) isLeaving() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.leaving
}

func (e *epochs) take(a joinAnswer) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.taken = &a
}

func (e *epochs) takenIn() *joinAnswer {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.taken
}

// note keeps the answer that a returning node got.
func (e *epochs) note(node string, lacks int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.refused[node] = lacks; lacks == 0 {
		delete(e.refused, node)
	}
}

// askEpochs looks, once after a start, whether a member knows a newer epoch. All machines of an old majority may have been switched on
// together, and would start work before they meet the recovered cluster. The mesh tells the peer list what the others say of themselves.
func (e *epochs) askEpochs(ctx context.Context) error {
	if e.justJoined { // the leader that admitted it has asked
		close(e.asked)
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, askEpochLimit)
	defer cancel()
	var asking sync.WaitGroup
	for _, p := range e.contacts.others() {
		asking.Go(func() {
			if conn, err := e.location.DialPeer(limited, p.ID, protocolJoin); err == nil {
				conn.Close()
			}
		})
	}
	asking.Wait()
	if e.peers.Newer() == "" {
		close(e.asked)
	}
	return nil
}

// mayChange returns once this node may commit changes as a leader.
func (e *epochs) mayChange(ctx context.Context) error {
	select {
	case <-e.asked:
		return nil
	default:
	}
	select {
	case <-e.asked:
		return nil
	case <-e.life.stopping:
		return ErrStopped
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", ErrNotApplied, ctx.Err())
	}
}

// watchEpoch ends the member when it meets a member that is at a newer epoch.
func (e *epochs) watchEpoch(ctx context.Context) error {
	for {
		news := e.peers.EpochNews()
		if id := e.peers.Newer(); id != "" {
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
func (e *epochs) leaveEpoch(ctx context.Context, id string) error {
	e.leave()
	e.life.stop()
	e.log.Warn("the cluster was recovered on another machine; this node decides and starts nothing any more", "met", id)
	limit := time.After(returnLimit)
	for {
		a, err := e.askToReturn(ctx, id)
		switch {
		case err == nil && a.Status == joinRemoved:
			return ErrRemoved
		case err == nil && a.Status == joinOK && len(a.Lacks) == 0:
			e.take(a)
			return ErrMovesOn
		case err == nil && a.Status != joinWait:
			return e.leftBehind(id, a)
		}
		e.log.Debug("ask to go on in the recovered cluster", "node", id, "error", err)
		select {
		case <-ctx.Done():
			return nil
		case <-limit:
			return e.leftBehind(id, joinAnswer{})
		case <-time.After(returnAgain):
		}
	}
}

// askToReturn falls back to the question that older programs know; they take nobody in.
func (e *epochs) askToReturn(ctx context.Context, id string) (joinAnswer, error) {
	a, err := e.contacts.askMemberFor(ctx, id, joinRequest{Op: opReturn, Deeds: deeds(e.replica.state.View())})
	if err == nil {
		return a, nil
	}
	if older, olderErr := e.contacts.askMember(ctx, id); olderErr == nil && older.Status == joinOutdated {
		return older, nil
	}
	return joinAnswer{}, err
}

// leftBehind says that this node cannot go on in the recovered cluster by itself, and how it can.
func (e *epochs) leftBehind(id string, a joinAnswer) error {
	peer := e.location.joinAddress(id)
	if len(a.Lacks) == 0 {
		return message.Err("cluster.recovered_without", "node", e.diagnosis.nameOf(id), "peer", peer).Because(ErrOutdated)
	}
	var lost []message.Message
	for line := range e.replica.state.View().Audit(0) {
		if slices.Contains(a.Lacks, line.Index) && len(lost) < 3 {
			lost = append(lost, message.New("cluster.deed", "by", line.By, "deed", line.Sentence))
		}
	}
	return message.Err("cluster.left_behind", "node", e.diagnosis.nameOf(id), "peer", peer, "count", len(a.Lacks), "changes", lost).Because(ErrOutdated)
}

// joinAddress is what a person gives to cvlab join to reach a member.
func (l *location) joinAddress(id string) string {
	hostport, known := l.meshAddress(id)
	if !known {
		return "PEER"
	}
	if host, port, err := net.SplitHostPort(hostport); err == nil && port == "8001" {
		return host
	}
	return hostport
}

// deed names one change that a person has made, as the audit has it.
type deed struct {
	Index uint64    `json:"i"`
	At    time.Time `json:"t"`
	Kind  string    `json:"k"`
}

// maxDeeds bounds what a returning node asks about. Those of before the recovery are known, and they are asked newest first.
const maxDeeds = 500

// deeds gives the newest changes that people would miss. Sign-ins, tokens and machines that joined are none: they are made again.
func deeds(v fsm.View) []deed {
	var all []deed
	for line := range v.Audit(0) {
		switch line.Kind {
		case "submit", "import", "cancel", "hold", "release", "retry", "annotate", "move", "project", "drain", "remove", "role", "revoke", "accounts", "person":
		default:
			continue
		}
		if line.Refused || line.By == "leader" || v.Node(line.By) != nil {
			continue
		}
		if all = append(all, deed{Index: line.Index, At: line.At, Kind: line.Kind}); len(all) == maxDeeds {
			break
		}
	}
	return all
}

// knows says whether the state has a change, or are so far beyond it that its line is forgotten.
func knows(v fsm.View, d deed) bool {
	for line := range v.Audit(d.Index + 1) {
		if !line.Refused {
			return line.Index == d.Index && line.Kind == d.Kind && line.At.Equal(d.At)
		}
	}
	return true
}

// takeBack answers opReturn to a member that missed the recovery.
func (e *epochs) takeBack(caller string, asked []deed) joinAnswer {
	v := e.replica.state.View()
	n := v.Node(caller)
	switch {
	case !e.fresh.isFresh():
		return joinAnswer{Status: joinWait, Error: "this node does not know the newest state yet"}
	case n == nil:
		return joinAnswer{Status: joinOutdated, Epoch: e.file.Get().Epoch, Error: "the recovered cluster does not know this machine"}
	case n.Removed:
		return joinAnswer{Status: joinRemoved, Error: "removed"}
	}
	a := e.admission.admitted(nil)
	for _, d := range asked {
		if !knows(v, d) {
			a.Lacks = append(a.Lacks, d.Index)
		}
	}
	e.note(caller, len(a.Lacks))
	e.log.Info("a member that missed the recovery has asked to go on here", "node", caller, "name", n.Name, "lacks", len(a.Lacks))
	if len(a.Lacks) > 0 {
		a.GossipKeys, a.Peers = nil, nil
	}
	return a
}

// epochProblems names the members that are not part of the recovered cluster, with the way out.
func (e *epochs) epochProblems(now time.Time) []message.Message {
	var all []message.Message
	if old := e.peers.Older(now); len(old) > 0 {
		all = append(all, message.New("cluster.older_epoch", "nodes", e.diagnosis.names(old), "peer", e.location.joinAddress(e.id)))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	v := e.replica.state.View()
	for id, lacks := range e.refused {
		if n := v.Node(id); n == nil || n.Removed {
			delete(e.refused, id)
			continue
		}
		all = append(all, message.New("cluster.stopped_behind", "node", e.diagnosis.nameOf(id), "count", lacks, "peer", e.location.joinAddress(e.id)))
	}
	return all
}

// moveOn makes a closed member's directory one of the recovered cluster. The old log is set aside: votes and entries of the old epoch mean
// nothing there. A crash at any moment is settled by finishMove.
func (e *epochs) moveOn(a joinAnswer) error {
	old := filepath.Join(e.dir, outdatedDir)
	err := errors.Join(os.RemoveAll(old), atomicfile.Rename(e.guard.raftDir(), old))
	if err == nil {
		err = e.file.Update(func(f *membership.ClusterFile) {
			f.Phase, f.ID, f.Name, f.Epoch, f.GossipKeys = membership.PhaseJoined, a.ID, a.Name, a.Epoch, a.GossipKeys
			f.Peers = membership.Without(a.Peers, e.id)
		})
	}
	if err = errors.Join(err, finishMove(e.dir, e.file.Get(), time.Now())); err != nil {
		return fmt.Errorf("go on in the recovered cluster: %w", err)
	}
	e.log.Info("this node goes on in the recovered cluster", "epoch", mesh.NthEpoch(a.Epoch))
	return ErrMovesOn
}

// finishMove puts the old log where files are kept that nothing needs, or brings it back if cluster.json is still the old one.
func finishMove(dir string, f membership.ClusterFile, now time.Time) error {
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
