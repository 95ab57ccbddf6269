package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/joinproto"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/cluster/recovery"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

const joinLabel = "join" // of the TLS exporter

const badToken = "the join token was not accepted: it is mistyped, revoked, or belongs to another cluster; " +
	"create one on a machine of this cluster with: cvlab token create --join"

// admission lets machines into the cluster, answers what members ask about it, and brings this node
// in.
type admission struct {
	id         string
	log        *slog.Logger
	tuning     Tuning
	mesh       *mesh.Mesh
	peers      *membership.PeerList
	file       *membership.FileStore
	state      *fsm.State
	raft       *consensus.Node
	leader     *consensus.Leadership
	location   *discovery.Locator
	contacts   *discovery.Contacts
	epochs     *recovery.Epochs
	clock      *clusterClock
	reach      *reachability
	reads      *reads
	proposals  *proposals
	duplicates *duplicates
}

// join asks the peer for membership and writes down what it gives. The token is proved without
// being sent, and the peer proves that it knows it too, so neither a relay nor an impostor gains
// anything.
func (ad *admission) join(ctx context.Context, j Joining) error {
	ctx, cancel := context.WithTimeout(ctx, joinproto.Timeout)
	defer cancel()
	ad.location.Settle(ctx, []string{j.Peer}, "")
	conn, err := ad.dialToJoin(ctx, j.Peer)
	if err != nil {
		return joinproto.DialAdvice(j.Peer, err)
	}
	defer conn.Close()
	if conn.PeerID() == ad.id {
		return sameKey(j.Peer)
	}
	channel, err := conn.ExportKey(joinLabel)
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	a, err := joinproto.Ask(ctx, conn, joinproto.Request{
		Op: joinproto.OpJoin, Token: j.Token.ID, Node: ad.location.Self(), State: membership.OwnRange(),
		Proof: mesh.Prove(j.Token.VerifyKey(), channel, mesh.RoleJoiner),
	})
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	if a.Status != joinproto.StatusOK {
		return fmt.Errorf("%w by %s: %s", ErrNotAdmitted, j.Peer, a.Error)
	}
	if !mesh.CheckProof(j.Token.VerifyKey(), channel, a.Proof, mesh.RoleCluster) {
		return fmt.Errorf("%w: %s accepted the token but cannot prove that it knows it, so it is not a member of the cluster that created the token",
			ErrNotAdmitted, j.Peer)
	}
	err = ad.file.Update(func(f *membership.ClusterFile) {
		f.Phase = membership.PhaseJoined
		f.ID = a.ID
		f.Name = a.Name
		f.Epoch = a.Epoch
		f.GossipKeys = a.GossipKeys
		f.Peers = membership.Without(a.Peers, ad.id)
	})
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	return nil
}

// dialToJoin tries again for some seconds while the peer hangs up or is busy. A peer does that when
// dozens of machines are installed at once.
func (ad *admission) dialToJoin(ctx context.Context, peer string) (*mesh.Conn, error) {
	for pause := 100 * time.Millisecond; ; pause *= 2 {
		conn, err := ad.mesh.DialUnknown(ctx, peer, joinproto.Protocol)
		temporary := slices.ContainsFunc([]error{io.EOF, syscall.ECONNRESET, syscall.EPIPE, mesh.ErrBusy}, func(e error) bool { return errors.Is(err, e) })
		if !temporary || pause > 2*time.Second || backoff.Sleep(ctx, pause) != nil {
			return conn, err
		}
	}
}

// checkPeer is for a node that has a cluster and is told to join: if the peer's is another one,
// that must not be passed over in silence. A peer that does not answer proves nothing.
func (ad *admission) checkPeer(ctx context.Context, j Joining, f membership.ClusterFile) error {
	ctx, cancel := context.WithTimeout(ctx, ad.tuning.RPC)
	defer cancel()
	conn, err := ad.mesh.DialUnknown(ctx, j.Peer, joinproto.Protocol)
	if errors.Is(err, mesh.ErrOtherCluster) {
		return fmt.Errorf("%w: %w: it is a member of %q, and %s belongs to a different cluster", ErrNotAdmitted, ErrOtherMember, f.Name, j.Peer)
	}
	if err != nil {
		ad.log.Debug("the peer to join is unreachable; this node is already a member", "peer", j.Peer, "error", err)
		return nil
	}
	defer conn.Close()
	if conn.PeerID() == ad.id {
		return sameKey(j.Peer)
	}
	if other, _ := conn.PeerCluster(); other != f.ID {
		return fmt.Errorf("%w: %w: it is a member of %q, and %s belongs to a different cluster", ErrNotAdmitted, ErrOtherMember, f.Name, j.Peer)
	}
	return nil
}

// serveJoin answers one stranger's or member's question.
func (ad *admission) serveJoin(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, joinproto.Timeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline) // it fails only on a closed connection, and then the read fails too
	caller, ok := conn.(*mesh.Conn)
	if !ok {
		return
	}
	var r joinproto.Request
	if err := mesh.ReadFrame(conn, joinproto.MaxRequest, &r); err != nil {
		return // a dial that only looked who is here ends like this
	}
	a := ad.answerJoin(ctx, caller, r)
	if a.Status != joinproto.StatusOK {
		ad.log.Info("join refused", "peer", caller.PeerID(), "addr", conn.RemoteAddr(), "reason", a.Error)
	}
	if err := mesh.WriteFrame(conn, a); err != nil {
		ad.log.Debug("could not send the join response", "peer", caller.PeerID(), "error", err)
	}
}

func (ad *admission) answerJoin(ctx context.Context, caller *mesh.Conn, r joinproto.Request) joinproto.Response {
	if r.Op == joinproto.OpWho {
		return ad.duplicates.who(caller.PeerID(), r.Duplicate)
	}
	if n := ad.state.View().Node(caller.PeerID()); n != nil && n.Removed {
		return joinproto.Response{Status: joinproto.StatusRemoved, Error: fmt.Sprintf(
			"node %s was removed from this cluster; to rejoin as a new node, run on that machine: cvlab join PEER --as-new", n.Name)}
	}
	_, epoch := caller.PeerCluster()
	if own := ad.file.Get().Epoch; r.Op != joinproto.OpJoin && epoch != 0 && epoch < own {
		if r.Op == joinproto.OpReturn {
			return ad.epochs.TakeBack(caller.PeerID(), r.UserChanges)
		}
		// A node that is to be recovered may know the epoch only from its state, which have no more
		// than its count.
		if r.Op != joinproto.OpStatus || mesh.NthEpoch(epoch) < mesh.NthEpoch(own) {
			return joinproto.Response{Status: joinproto.StatusOutdated, Epoch: own, Error: fmt.Sprintf("the cluster was recovered without this node (epoch %d)", mesh.NthEpoch(own))}
		}
	}
	switch r.Op {
	case joinproto.OpJoin:
		return ad.admit(ctx, caller, r)
	case joinproto.OpRefresh:
		if !ad.peers.IsMember(caller.PeerID()) {
			return joinproto.Response{Status: joinproto.StatusRefused, Error: "not a member"}
		}
		return ad.contacts.Admitted(nil)
	case joinproto.OpReach:
		return ad.reach.reaches(ctx, caller.PeerID(), r)
	case joinproto.OpStatus:
		if !ad.peers.IsMember(caller.PeerID()) {
			return joinproto.Response{Status: joinproto.StatusRefused, Error: "not a member"}
		}
		return joinproto.Response{Status: joinproto.StatusOK, Epoch: ad.file.Get().Epoch, Log: ad.logState()}
	}
	return joinproto.Response{Status: joinproto.StatusRefused, Error: "the machines run incompatible versions; install the same version of cvlab on both"}
}

// admit checks the proof and has the leader commit the membership. An unknown token and a false
// proof are answered alike.
func (ad *admission) admit(ctx context.Context, caller *mesh.Conn, r joinproto.Request) joinproto.Response {
	refuse := func(why string) joinproto.Response {
		return joinproto.Response{Status: joinproto.StatusRefused, Error: why}
	}
	channel, err := caller.ExportKey(joinLabel)
	if err != nil || r.Node.ID != caller.PeerID() {
		return refuse(badToken)
	}
	// The token may have been made on another machine a moment ago.
	if err := ad.reads.Barrier(ctx); err != nil {
		return refuse(err.Error())
	}
	if other := ad.duplicates.duplicateOf(ctx, r.Node); other != "" {
		return refuse(sameKey(other).Error())
	}
	var secret []byte
	if access := ad.state.View().AccessByID(r.Token); access != nil && access.Kind == fsm.AccessJoin {
		secret = access.Secret
	}
	if !mesh.CheckProof(secret, channel, r.Proof, mesh.RoleJoiner) {
		return refuse(badToken)
	}
	if why := ad.tooOld(r.State); !why.IsZero() {
		return refuse(why.String())
	}
	// With a key it is offered again when the leader changes meanwhile.
	result, err := ad.proposals.Propose(ctx, fsm.Entry{By: ad.id, Key: rand.Text(), Command: &fsm.Admit{Node: r.Node, Access: r.Token}})
	switch {
	case err != nil:
		return refuse(err.Error())
	case result.Refused():
		return refuse(result.Message.String())
	}
	ad.log.Info("node joined", "node", r.Node.ID, "name", result.Node, "addr", r.Node.Mesh)
	return ad.contacts.Admitted(mesh.Prove(secret, channel, mesh.RoleCluster))
}

// CreateJoinToken makes a token that admits uses machines within ttl. Show it once; what the
// cluster keeps cannot give it back. by is who asked.
func (ad *admission) CreateJoinToken(ctx context.Context, by string, uses int, ttl time.Duration) (mesh.JoinToken, *fsm.Access, error) {
	token, err := mesh.NewJoinToken()
	if err != nil {
		return mesh.JoinToken{}, nil, fmt.Errorf("create join token: %w", err)
	}
	now := ad.clock.Ends(0)
	access := &fsm.Access{ID: token.ID, Kind: fsm.AccessJoin, Secret: token.VerifyKey(), Uses: uses, By: by, CreatedAt: now, ExpiresAt: now.Add(ttl)}
	result, err := ad.proposals.Propose(ctx, fsm.Entry{By: by, Key: "join-token-" + token.ID, Command: &fsm.Grant{Access: *access}})
	if err != nil {
		return mesh.JoinToken{}, nil, fmt.Errorf("create join token: %w", err)
	}
	if result.Refused() {
		return mesh.JoinToken{}, nil, fmt.Errorf("create join token: %s", result.Message)
	}
	if stored := ad.state.View().AccessByID(token.ID); stored != nil {
		access = stored
	}
	return token, access, nil
}

// logState gives what this node tells of its log.
func (ad *admission) logState() *joinproto.LogState {
	l := &joinproto.LogState{Last: ad.raft.LastIndex(), Term: ad.raft.LastTerm()}
	l.Leader, _ = ad.leader.Leader()
	return l
}

// tooOld says why a program cannot join this cluster, nothing if it can.
func (ad *admission) tooOld(theirs membership.StateRange) message.Message {
	if now := ad.state.View().Version(); theirs[1] < now {
		return message.New("cluster.joiner_too_old", "version", ad.location.SelfNode().Version)
	}
	return message.Message{}
}
