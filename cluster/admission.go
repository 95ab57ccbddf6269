package cluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// protocolJoin is open to strangers: it admits machines, and tells members who else is one.
const protocolJoin = "join"

const (
	joinLimit   = 15 * time.Second // a whole join, the commit of the Admit included
	maxJoin     = 256 << 10        // a stranger's frame: a node with its GPUs and labels
	maxAdmitted = membership.MaxFile
	joinLabel   = "join" // of the TLS exporter
)

const (
	opJoin    = "join"
	opRefresh = "refresh"
)

type joinRequest struct {
	Op string `json:"op"`
	// Token is the ID of the token that Proof proves, for this TLS channel only.
	Token string   `json:"token,omitempty"`
	Proof []byte   `json:"proof,omitempty"`
	Node  fsm.Node `json:"node,omitzero"`
	// State is the range of state versions that the joining program supports.
	State membership.StateRange `json:"state,omitzero"`
	// Twin tells, with opWho, where another process answered with the asked node's key.
	Duplicate string `json:"twin,omitempty"`
	// Deeds tells, with opReturn, what people have done in the asker's replica.
	Deeds []deed `json:"deeds,omitempty"`
	// For is whom opReach is about when another member has passed it on.
	For string `json:"for,omitempty"`
}

// What a joiner or asking member is told.
const (
	joinOK      = "ok"
	joinRefused = "refused"
	joinRemoved = "removed"
	// joinOutdated: the asker missed a recovery of the cluster.
	joinOutdated = "outdated"
)

type joinAnswer struct {
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
	// Proof shows that the answer comes from a member of the cluster that made the token.
	Proof      []byte            `json:"proof,omitempty"`
	ID         string            `json:"id,omitempty"`
	Name       string            `json:"name,omitempty"`
	Epoch      uint64            `json:"epoch,omitempty"`
	GossipKeys [][]byte          `json:"gossip_keys,omitempty"`
	Peers      []membership.Peer `json:"peers,omitempty"`
	// Log answers opStatus, Instance opWho.
	Log      *logState `json:"log,omitempty"`
	Instance string    `json:"instance,omitempty"`
	// Shut answers opReach: why the asker is not reached.
	Shut *BlockedPort `json:"shut,omitempty"`
	// Lacks answers opReturn: the indexes of the deeds that are not known here.
	Lacks []uint64 `json:"lacks,omitempty"`
}

const badToken = "the join token is not accepted: it is mistyped, was revoked, or belongs to another cluster; " +
	"make one on a machine of this cluster with: cvlab token create --join"

// admission lets machines into the cluster, answers what members ask about it, and brings this node in.
type admission struct {
	core
	leader       *leadership
	proposals    *proposals
	clock        *clusterClock
	contacts     *contacts
	duplicates   *duplicates
	epochs       *epochs
	location     *location
	reach        *reachability
	registration *registration
	selfNode     func() fsm.Node // see Options.Self
}

// join asks the peer for membership and writes down what it gives. The token is proved without being sent, and the peer
// proves that it knows it too, so neither a relay nor an impostor gains anything.
func (ad *admission) join(ctx context.Context, j Joining) error {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	ad.location.settle(ctx, []string{j.Peer}, "")
	conn, err := ad.dialToJoin(ctx, j.Peer)
	if err != nil {
		return dialAdvice(j.Peer, err)
	}
	defer conn.Close()
	if conn.PeerID() == ad.id {
		return sameKey(j.Peer)
	}
	channel, err := conn.ExportKey(joinLabel)
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	a, err := ask(ctx, conn, joinRequest{
		Op: opJoin, Token: j.Token.ID, Node: ad.registration.self(), State: membership.OwnRange(),
		Proof: mesh.Prove(j.Token.VerifyKey(), channel, mesh.RoleJoiner),
	})
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	if a.Status != joinOK {
		return fmt.Errorf("%w by %s: %s", ErrNotAdmitted, j.Peer, a.Error)
	}
	if !mesh.CheckProof(j.Token.VerifyKey(), channel, a.Proof, mesh.RoleCluster) {
		return fmt.Errorf("%w: %s does not know the token it pretends to accept; it is no member of the cluster that made it",
			ErrNotAdmitted, j.Peer)
	}
	err = ad.file.Update(func(f *membership.ClusterFile) {
		f.Phase, f.ID, f.Name, f.Epoch, f.GossipKeys = membership.PhaseJoined, a.ID, a.Name, a.Epoch, a.GossipKeys
		f.Peers = membership.Without(a.Peers, ad.id)
	})
	if err != nil {
		return fmt.Errorf("join %s: %w", j.Peer, err)
	}
	return nil
}

// dialToJoin tries again for some seconds while the peer hangs up or is busy. A peer does that when dozens of machines are installed at once.
func (ad *admission) dialToJoin(ctx context.Context, peer string) (*mesh.Conn, error) {
	for pause := 100 * time.Millisecond; ; pause *= 2 {
		conn, err := ad.mesh.DialUnknown(ctx, peer, protocolJoin)
		temporary := slices.ContainsFunc([]error{io.EOF, syscall.ECONNRESET, syscall.EPIPE, mesh.ErrBusy}, func(e error) bool { return errors.Is(err, e) })
		if !temporary || pause > 2*time.Second || backoff.Sleep(ctx, pause) != nil {
			return conn, err
		}
	}
}

func dialAdvice(addr string, err error) error {
	refusal, isRefusal := errors.AsType[*mesh.RefusedError](err)
	switch {
	case refused(err):
		return fmt.Errorf("join %s: nothing listens there; is cvlab up on that machine, and is this its mesh port (8001 unless set)? %w", addr, err)
	case isRefusal && refusal.PeerCluster == "":
		return fmt.Errorf("join %s: that machine is in no cluster itself; found one there with: cvlab up: %w", addr, err)
	}
	host, port, _ := net.SplitHostPort(addr)
	if _, unknown := errors.AsType[*net.DNSError](err); unknown {
		return message.Err("cluster.join_unknown_name", "host", host).Because(err)
	}
	if errors.Is(err, syscall.ENETUNREACH) {
		return message.Err("cluster.join_no_route", "address", addr, "host", host).Because(err)
	}
	if strings.Contains(err.Error(), "no application protocol") || isPlain(err) {
		return message.Err("cluster.join_not_mesh", "address", addr).Because(err)
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ETIMEDOUT) || errors.Is(err, syscall.EHOSTUNREACH) {
		ports := []string{port + "/tcp"}
		if port == "8001" {
			ports = []string{"8000/tcp", "8001/tcp", "8002/tcp", "8002/udp"}
		}
		return message.Err("cluster.join_no_answer", "address", addr, "ufw", membership.PortCommand(false, ports), "firewalld", membership.PortCommand(true, ports)).Because(err)
	}
	return fmt.Errorf("join %s: %w", addr, err)
}

// isPlain says that something answers that speaks no TLS.
func isPlain(err error) bool {
	_, is := errors.AsType[tls.RecordHeaderError](err)
	return is
}

// checkPeer is for a node that has a cluster and is told to join: if the peer's is another one, that must not be passed
// over in silence. A peer that does not answer proves nothing.
func (ad *admission) checkPeer(ctx context.Context, j Joining, f membership.ClusterFile) error {
	ctx, cancel := context.WithTimeout(ctx, ad.tuning.RPC)
	defer cancel()
	conn, err := ad.mesh.DialUnknown(ctx, j.Peer, protocolJoin)
	if errors.Is(err, mesh.ErrOtherCluster) {
		return fmt.Errorf("%w: %w: it is a member of %q, and %s of another one", ErrNotAdmitted, ErrOtherMember, f.Name, j.Peer)
	}
	if err != nil {
		ad.log.Debug("peer to join does not answer; this node is a member already", "peer", j.Peer, "error", err)
		return nil
	}
	defer conn.Close()
	if conn.PeerID() == ad.id {
		return sameKey(j.Peer)
	}
	if other, _ := conn.PeerCluster(); other != f.ID {
		return fmt.Errorf("%w: %w: it is a member of %q, and %s of another one", ErrNotAdmitted, ErrOtherMember, f.Name, j.Peer)
	}
	return nil
}

func ask(ctx context.Context, conn net.Conn, r joinRequest) (joinAnswer, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var a joinAnswer
	if err := mesh.WriteFrame(conn, r); err != nil {
		return a, err
	}
	err := mesh.ReadFrame(conn, maxAdmitted, &a)
	return a, err
}

// serveJoin answers one stranger's or member's question.
func (ad *admission) serveJoin(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, joinLimit)
	defer cancel()
	deadline, _ := ctx.Deadline()
	_ = conn.SetDeadline(deadline) // it fails only on a closed connection, and then the read fails too
	caller, ok := conn.(*mesh.Conn)
	if !ok {
		return
	}
	var r joinRequest
	if err := mesh.ReadFrame(conn, maxJoin, &r); err != nil {
		return // a dial that only looked who is here ends like this
	}
	a := ad.answerJoin(ctx, caller, r)
	if a.Status != joinOK {
		ad.log.Info("join refused", "peer", caller.PeerID(), "addr", conn.RemoteAddr(), "reason", a.Error)
	}
	if err := mesh.WriteFrame(conn, a); err != nil {
		ad.log.Debug("answer join", "peer", caller.PeerID(), "error", err)
	}
}

func (ad *admission) answerJoin(ctx context.Context, caller *mesh.Conn, r joinRequest) joinAnswer {
	if r.Op == opWho {
		return ad.duplicates.who(caller.PeerID(), r.Duplicate)
	}
	if n := ad.replica.state.View().Node(caller.PeerID()); n != nil && n.Removed {
		return joinAnswer{Status: joinRemoved, Error: fmt.Sprintf(
			"node %s was removed from this cluster; to come back as a new node, run there: cvlab join PEER --as-new", n.Name)}
	}
	_, epoch := caller.PeerCluster()
	if own := ad.file.Get().Epoch; r.Op != opJoin && epoch != 0 && epoch < own {
		if r.Op == opReturn {
			return ad.epochs.takeBack(caller.PeerID(), r.Deeds)
		}
		// A node that is to be recovered may know the epoch only from its state, which have no more than its count.
		if r.Op != opStatus || mesh.NthEpoch(epoch) < mesh.NthEpoch(own) {
			return joinAnswer{Status: joinOutdated, Epoch: own, Error: fmt.Sprintf("the cluster was recovered without this node (epoch %d)", mesh.NthEpoch(own))}
		}
	}
	switch r.Op {
	case opJoin:
		return ad.admit(ctx, caller, r)
	case opRefresh:
		if !ad.peers.IsMember(caller.PeerID()) {
			return joinAnswer{Status: joinRefused, Error: "not a member"}
		}
		return ad.admitted(nil)
	case opReach:
		return ad.reach.reaches(ctx, caller.PeerID(), r)
	case opStatus:
		if !ad.peers.IsMember(caller.PeerID()) {
			return joinAnswer{Status: joinRefused, Error: "not a member"}
		}
		return joinAnswer{Status: joinOK, Epoch: ad.file.Get().Epoch, Log: ad.logState()}
	}
	return joinAnswer{Status: joinRefused, Error: "the machines run versions that do not fit; bring both to the same version of cvlab"}
}

// admit checks the proof and has the leader commit the membership. An unknown token and a false proof are answered alike.
func (ad *admission) admit(ctx context.Context, caller *mesh.Conn, r joinRequest) joinAnswer {
	refuse := func(why string) joinAnswer { return joinAnswer{Status: joinRefused, Error: why} }
	channel, err := caller.ExportKey(joinLabel)
	if err != nil || r.Node.ID != caller.PeerID() {
		return refuse(badToken)
	}
	// The token may have been made on another machine a moment ago.
	if err := ad.proposals.Barrier(ctx); err != nil {
		return refuse(err.Error())
	}
	if other := ad.duplicates.duplicateOf(ctx, r.Node); other != "" {
		return refuse(sameKey(other).Error())
	}
	var secret []byte
	if access := ad.replica.state.View().AccessByID(r.Token); access != nil && access.Kind == fsm.AccessJoin {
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
	return ad.admitted(mesh.Prove(secret, channel, mesh.RoleCluster))
}

// admitted is what a member must know to find the others.
func (ad *admission) admitted(proof []byte) joinAnswer {
	f := ad.file.Get()
	return joinAnswer{Status: joinOK, Proof: proof, ID: f.ID, Name: f.Name, Epoch: f.Epoch, GossipKeys: f.GossipKeys, Peers: ad.contacts.registered()}
}

// registered lists the members' addresses, from the registry.
func (c *contacts) registered() []membership.Peer {
	var all []membership.Peer
	for n := range c.replica.state.View().Nodes() {
		all = append(all, membership.Peer{ID: n.ID, Mesh: n.Mesh, Gossip: n.Gossip})
	}
	return all
}

// CreateJoinToken makes a token that admits uses machines within ttl. Show it once; what the cluster keeps cannot give
// it back. by is who asked.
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
	if stored := ad.replica.state.View().AccessByID(token.ID); stored != nil {
		access = stored
	}
	return token, access, nil
}
