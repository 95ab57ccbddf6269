package recovery

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/raftlog"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/fsm"
)

// RecoverOptions say which stopped node is to go on without its majority. The caller holds the lock of the directory.
type RecoverOptions struct {
	Dir      string
	Identity *mesh.Identity
	// Name is what the node is called if its key is new to the cluster.
	Name   string
	Logger *slog.Logger
}

// Recovery is what can be saved of a cluster from this node's files, and what stands against it. PlanRecovery finds it
// and changes nothing; Carry does it.
type Recovery struct {
	Cluster, Name string
	// Epoch is the one that the recovered cluster will have.
	Epoch uint64
	// Last and Term are the newest entry that is whole, Time is when it was proposed.
	Last, Term uint64
	Time       time.Time
	// Entries is how many of the log's entries are replayed on the snapshot at index Snapshot (0: none is needed).
	Snapshot uint64
	Entries  int
	// Lost says in sentences what is damaged or missing.
	Lost []string
	// Peers are the other members and what they answered.
	Peers []PeerState
	// Against says why it is refused; empty if it is not.
	Against []string

	o       RecoverOptions
	state   *fsm.State
	term    uint64 // the greatest that was seen
	resumed bool   // only cluster.json is left to be written
}

// PeerState is what another member says of its own log.
type PeerState struct {
	ID, Name, Addr string
	// Err is why it did not answer; nil if it did.
	Err        error
	Last, Term uint64
	Epoch      uint64
	Leader     string // ID of the leader it follows or is, empty if there is none
	// Running are its attempts that the recovered cluster knows and leaves to it.
	Running int
}

// View returns the state that was salvaged.
func (r *Recovery) View() fsm.View { return r.state.View() }

// Kept says whether a member answers and will go on in the recovered cluster by itself.
func (p PeerState) Kept() bool { return p.Err == nil }

// LostSecrets names the secrets that neither this node nor a member that answers can open.
func (r *Recovery) LostSecrets() []fsm.SecretName {
	lost := []fsm.SecretName{}
	for s := range r.state.View().Secrets() {
		if !s.SealedFor(r.o.Identity.ID()) && !slices.ContainsFunc(r.Peers, func(p PeerState) bool { return p.Kept() && s.SealedFor(p.ID) }) {
			lost = append(lost, s.SecretName)
		}
	}
	return lost
}

// ErrRecoveryRefused marks a recovery that would lose what others still have.
var ErrRecoveryRefused = errors.New("recovery on this node is unnecessary or unsafe")

// recoveredDir is a raft directory that is complete and waits to take its place.
const recoveredDir = "raft.recovered"

// PlanRecovery reads what this node has and asks the other members for what they have. It changes nothing, but that it
// finishes a recovery that was cut short.
func PlanRecovery(ctx context.Context, o RecoverOptions) (*Recovery, error) {
	if err := finishSwap(o.Dir); err != nil {
		return nil, err
	}
	r := &Recovery{o: o, state: fsm.New()}
	f, err := OpenFile(o.Dir)
	if err == nil {
		err = FinishMove(o.Dir, f.Get(), time.Now())
	}
	if d, damaged := errors.AsType[*raftlog.DamageError](err); damaged {
		r.Lost = append(r.Lost, fmt.Sprintf("%s is damaged (%v) and will be recreated", d.File, d.Err))
		f = membership.NewFile(o.Dir)
	} else if err != nil {
		return nil, err
	}
	if err := r.salvage(ctx); err != nil {
		return nil, err
	}
	v := r.state.View()
	id, name, epoch := v.Cluster()
	if id == "" {
		return nil, fmt.Errorf("nothing can be recovered: %s has no intact snapshot or log; "+
			"join another member as a new node (cvlab join PEER --as-new), or start again with an empty data directory", o.Dir)
	}
	r.Cluster, r.Name, r.Epoch, r.Time = id, name, epoch+1, v.Time()
	if file := f.Get(); file.Phase != "" && mesh.NthEpoch(file.Epoch) < epoch {
		r.Epoch, r.resumed = epoch, true
	}
	r.Peers = askPeers(ctx, o, f.Get(), v)
	for i, p := range r.Peers {
		for range v.Open(p.ID) {
			r.Peers[i].Running++
		}
	}
	r.judge()
	return r, nil
}

// salvage restores the newest snapshot that is whole, and applies the entries behind it up to the first that is not.
func (r *Recovery) salvage(ctx context.Context) error {
	found, err := raftlog.Salvage(ctx, filepath.Join(r.o.Dir, "raft"))
	if err != nil {
		return err
	}
	r.Lost, r.term = append(r.Lost, found.Lost...), found.Term
	if s := found.Snapshot; s != nil {
		in, err := found.OpenSnapshot()
		if err == nil {
			err = errors.Join(r.state.Restore(in), in.Close())
		}
		if err != nil {
			return fmt.Errorf("restore snapshot %s: %w", s.ID, err)
		}
		r.Snapshot, r.Last, r.Term = s.Index, s.Index, s.Term
	}
	for next := r.Last + 1; found.Entries[next] != nil; next++ {
		l := found.Entries[next]
		if consensus.IsCommand(l) {
			if _, err := r.state.Apply(l.Index, l.Data); err != nil {
				return fmt.Errorf("replay the log: %w", err)
			}
		}
		r.Last, r.Term, r.Entries = l.Index, l.Term, r.Entries+1
	}
	if found.Newest > r.Last {
		r.Lost = append(r.Lost, fmt.Sprintf("entries %d to %d are lost, because they or an earlier entry cannot be read", r.Last+1, found.Newest))
	}
	return nil
}

// judge says what stands against a recovery. The log of a greater term, or of the same and longer, has more; raft compares so.
func (r *Recovery) judge() {
	for _, p := range r.Peers {
		switch {
		case errors.Is(p.Err, joinproto.ErrRemoved):
			r.Against = append(r.Against, fmt.Sprintf("%s reports that this node was removed from the cluster; join as a new node with: cvlab join %s --as-new", p.Name, p.Addr))
		case p.Err != nil:
		case mesh.NthEpoch(p.Epoch) >= r.Epoch && !r.resumed:
			r.Against = append(r.Against, fmt.Sprintf("the cluster was already recovered on %s. Start this node with: cvlab up; it will rejoin, or report why it cannot", p.Name))
		case p.Leader != "" && p.Leader != r.o.Identity.ID():
			r.Against = append(r.Against, fmt.Sprintf("%s is reachable and has a leader, so the cluster is working. Start this node with: cvlab up; if its files are damaged, join as a new node with: cvlab join %s --as-new", p.Name, p.Addr))
		case p.Term > r.Term || p.Term == r.Term && p.Last > r.Last:
			r.Against = append(r.Against, fmt.Sprintf("%s has more recent data: its log ends at entry %d of term %d, and this node's at entry %d of term %d; run cvlab admin recover there", p.Name, p.Last, p.Term, r.Last, r.Term))
		}
	}
}

// Carry does what was planned: a new raft directory with one snapshot, whose only voter is this node, takes the place of the
// old one, which is kept. It may be repeated after a crash at any moment. It gives the directory of what was kept.
func (r *Recovery) Carry(now time.Time) (kept string, err error) {
	if len(r.Against) > 0 {
		return "", fmt.Errorf("%w: %s", ErrRecoveryRefused, r.Against[0])
	}
	if !r.resumed {
		if err := r.Build(); err != nil {
			return "", fmt.Errorf("recover: %w", err)
		}
		if _, err := raftlog.Quarantine(r.o.Dir, now, "raft"); err != nil {
			return "", fmt.Errorf("recover: %w", err)
		}
		if err := finishSwap(r.o.Dir); err != nil {
			return "", err
		}
	}
	return r.writeFile(now)
}

// finishSwap puts a recovered directory into its place, if the old one is out of the way.
func finishSwap(dir string) error {
	from, to := filepath.Join(dir, recoveredDir), filepath.Join(dir, "raft")
	ready, err := exists(from)
	if err == nil && ready {
		var there bool
		if there, err = exists(to); err == nil && !there {
			err = atomicfile.Rename(from, to)
		}
	}
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}

// Build makes the new directory beside the old one, complete before it has its name.
func (r *Recovery) Build() error {
	dir := filepath.Join(r.o.Dir, recoveredDir)
	work := dir + ".new"
	if err := errors.Join(os.RemoveAll(dir), os.RemoveAll(work), os.MkdirAll(work, 0o700)); err != nil {
		return err
	}
	node := r.self()
	index, err := r.begin(node)
	if err != nil {
		return err
	}
	if err := r.writeLog(work, index, node); err != nil {
		return err
	}
	return atomicfile.Rename(work, dir)
}

// begin applies what opens the new epoch, as if it had been committed: the node is admitted if its key is new, by a token
// that nobody ever held. It gives the index of the last of these entries.
func (r *Recovery) begin(node fsm.Node) (index uint64, err error) {
	var commands []fsm.Command
	if r.state.View().Node(node.ID) == nil {
		once := fsm.Access{ID: "recovery-" + node.ID, Kind: fsm.AccessJoin, Secret: []byte(rand.Text()), Uses: 1, By: node.ID, CreatedAt: r.Time}
		commands = append(commands, &fsm.Grant{Access: once}, &fsm.Admit{Node: node, Access: once.ID}, &fsm.Revoke{ID: once.ID})
	}
	index = r.Last
	for _, c := range append(commands, &fsm.NewRecoveryEpoch{Node: node.ID}) {
		index++
		data, err := fsm.Encode(fsm.Entry{By: node.ID, At: r.Time, Command: c})
		if err != nil {
			return 0, err
		}
		result, err := r.state.Apply(index, data)
		if err == nil && result.Refused() {
			err = errors.New(result.Message.String())
		}
		if err != nil {
			return 0, fmt.Errorf("%s: %w", c.Kind(), err)
		}
	}
	return index, nil
}

// self is this node in the registry, or as it enters it.
func (r *Recovery) self() fsm.Node {
	if n := r.state.View().Node(r.o.Identity.ID()); n != nil {
		return *n
	}
	return fsm.Node{ID: r.o.Identity.ID(), Name: r.o.Name}
}

// writeLog makes a log that begins with the saved state, and whose only voter is this node.
func (r *Recovery) writeLog(dir string, index uint64, node fsm.Node) error {
	where := node.Mesh
	if where == "" {
		where = "127.0.0.1:0" // it says where it is when it is up
	}
	return consensus.CreateLog(dir, node.ID, where, r.term+1, r.state.View(), index, max(r.Term, 1))
}

// writeFile starts the new epoch. The gossip key is a new one: members of the old epoch hear nothing of this one.
func (r *Recovery) writeFile(now time.Time) (kept string, err error) {
	key := make([]byte, membership.GossipKeySize)
	if _, err := rand.Read(key); err != nil {
		return "", fmt.Errorf("recover: generate gossip key: %w", err)
	}
	f, err := OpenFile(r.o.Dir)
	if err != nil {
		if _, err := raftlog.Quarantine(r.o.Dir, now, "cluster.json"); err != nil {
			return "", fmt.Errorf("recover: %w", err)
		}
		f = membership.NewFile(r.o.Dir)
	}
	return raftlog.QuarantineDir(r.o.Dir, now), f.Update(func(c *membership.ClusterFile) {
		*c = membership.ClusterFile{Phase: membership.PhaseMember, Node: r.o.Identity.ID(), ID: r.Cluster, Name: r.Name, Epoch: mesh.EpochNumber(r.Epoch, r.Last, r.o.Identity.ID()), GossipKeys: [][]byte{key}}
	})
}

// peersOf lists the other members by cluster.json and by the state.
func peersOf(f membership.ClusterFile, v fsm.View, self string) []PeerState {
	var all []PeerState
	for n := range v.Nodes() {
		all = append(all, PeerState{ID: n.ID, Name: n.Name, Addr: n.Mesh})
	}
	for _, p := range f.Peers {
		if !slices.ContainsFunc(all, func(o PeerState) bool { return o.ID == p.ID }) {
			all = append(all, PeerState{ID: p.ID, Name: p.ID, Addr: p.Mesh})
		}
	}
	return slices.DeleteFunc(all, func(p PeerState) bool { return p.ID == self || p.Addr == "" })
}
