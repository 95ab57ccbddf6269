// Package joinproto defines the join protocol: one request and one response per connection. New
// machines use it to join, and members to query each other without going through the log.
package joinproto

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
)

// Protocol is the name of the join protocol, which is open to non-members. It admits machines, and
// lists the other members to a member.
const Protocol = "join"

const (
	Timeout     = 15 * time.Second // for the entire join, including the Admit commit
	MaxRequest  = 256 << 10        // a non-member's frame: a node, its GPUs and labels
	MaxResponse = membership.MaxFile
)

const (
	OpJoin    = "join"
	OpRefresh = "refresh"
	// OpStatus requests the position of a member's last log entry and its leader, if any.
	OpStatus = "status"
	// OpWho requests the identity of the responding process.
	OpWho = "who"
	// OpReach requests a check of whether the leader can reach the caller, or the member named in
	// Request.For.
	OpReach = "reach"
	// OpReturn requests admission to the recovered cluster for a node that missed the recovery.
	OpReturn = "return"
)

// Request is the only frame that the caller sends.
type Request struct {
	Op string `json:"op"`
	// Token is the ID of the join token. Proof proves possession of it, for this TLS channel only.
	Token string   `json:"token,omitempty"`
	Proof []byte   `json:"proof,omitempty"`
	Node  fsm.Node `json:"node,omitzero"`
	// State is the range of state versions that the joining binary supports.
	State membership.StateRange `json:"state,omitzero"`
	// Duplicate, with OpWho, is the address at which another process responded with the recipient's
	// key.
	Duplicate string `json:"twin,omitempty"`
	// UserChanges, with OpReturn, lists the changes made by users in the caller's replica.
	UserChanges []UserChange `json:"deeds,omitempty"`
	// For is the subject of an OpReach request that another member has forwarded.
	For string `json:"for,omitempty"`
}

// Values of Response.Status.
const (
	StatusOK      = "ok"
	StatusRefused = "refused"
	StatusRemoved = "removed"
	// StatusOutdated means that the caller missed a recovery of the cluster.
	StatusOutdated = "outdated"
	// StatusWait notifies a returning node that the responder does not have the cluster's latest
	// state yet.
	StatusWait = "wait"
)

// Response is the reply to a Request.
type Response struct {
	Status string `json:"status"`
	Error  string `json:"error,omitempty"`
	// Proof proves that the response comes from a member of the cluster that issued the token.
	Proof      []byte            `json:"proof,omitempty"`
	ID         string            `json:"id,omitempty"`
	Name       string            `json:"name,omitempty"`
	Epoch      uint64            `json:"epoch,omitempty"`
	GossipKeys [][]byte          `json:"gossip_keys,omitempty"`
	Peers      []membership.Peer `json:"peers,omitempty"`
	// Log is the response to OpStatus, and Instance is the response to OpWho.
	Log      *LogState `json:"log,omitempty"`
	Instance string    `json:"instance,omitempty"`
	// Shut is the response to OpReach: the reason why the caller is unreachable.
	Shut *BlockedPort `json:"shut,omitempty"`
	// Lacks is the response to OpReturn: the indexes of the UserChanges that the responder does not
	// have.
	Lacks []uint64 `json:"lacks,omitempty"`
}

// ErrRemoved is the error that corresponds to StatusRemoved.
var ErrRemoved = errors.New("this node was removed from its cluster; to join as a new node: cvlab join PEER --as-new")

// LogState is a member's response to OpStatus.
type LogState struct {
	Last   uint64 `json:"last"`
	Term   uint64 `json:"term"` // term of the last entry
	Leader string `json:"leader,omitempty"`
}

// UserChange identifies one user change, as recorded in the audit log.
type UserChange struct {
	Index uint64    `json:"i"`
	At    time.Time `json:"t"`
	Kind  string    `json:"k"`
}

// BlockedPort describes a port of this node that another member could not reach.
type BlockedPort struct {
	By string `json:"by"` // that member's name
	// Address is the port that did not respond, such as 10.0.0.3:8001/tcp, and Why is the error.
	Address string `json:"address"`
	Why     string `json:"why"`
	// Open is the command that opens all ports of this node.
	Open string `json:"-"`
}

// Message describes the problem and how to fix it.
func (s BlockedPort) Message() message.Message {
	return message.New("cluster.not_reached", "by", s.By, "address", s.Address, "why", s.Why, "command", s.Open)
}

// Ask sends a request and reads the response. It closes conn if ctx is done first.
func Ask(ctx context.Context, conn net.Conn, r Request) (Response, error) {
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	var a Response
	if err := mesh.WriteFrame(conn, r); err != nil {
		return a, err
	}
	err := mesh.ReadFrame(conn, MaxResponse, &a)
	return a, err
}
