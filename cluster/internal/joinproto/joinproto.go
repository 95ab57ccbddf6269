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

// Protocol is open to strangers: it admits machines, and tells members who else is one.
const Protocol = "join"

const (
	Timeout     = 15 * time.Second // a whole join, the commit of the Admit included
	MaxRequest  = 256 << 10        // a stranger's frame: a node with its GPUs and labels
	MaxResponse = membership.MaxFile
)

const (
	OpJoin    = "join"
	OpRefresh = "refresh"
	// OpStatus asks a member how far its log goes and whether it has a leader.
	OpStatus = "status"
	// OpWho asks which process answers.
	OpWho = "who"
	// OpReach asks a member whether the leader reaches the asker, or the member named in joinRequest.For.
	OpReach = "reach"
	// OpReturn asks a member of the recovered cluster whether a node that missed the recovery may go on there.
	OpReturn = "return"
)

// Request is the only frame that the caller sends.
type Request struct {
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
	Deeds []Deed `json:"deeds,omitempty"`
	// For is whom opReach is about when another member has passed it on.
	For string `json:"for,omitempty"`
}

// What a joiner or asking member is told.
const (
	StatusOK      = "ok"
	StatusRefused = "refused"
	StatusRemoved = "removed"
	// StatusOutdated: the asker missed a recovery of the cluster.
	StatusOutdated = "outdated"
	// StatusWait tells a returning node that the asked one cannot say yet what the cluster knows.
	StatusWait = "wait"
)

// Response is the reply to a Request.
type Response struct {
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
	Log      *LogState `json:"log,omitempty"`
	Instance string    `json:"instance,omitempty"`
	// Shut answers opReach: why the asker is not reached.
	Shut *BlockedPort `json:"shut,omitempty"`
	// Lacks answers opReturn: the indexes of the deeds that are not known here.
	Lacks []uint64 `json:"lacks,omitempty"`
}

// ErrRemoved is the error that corresponds to StatusRemoved.
var ErrRemoved = errors.New("this node was removed from its cluster; to join as a new node: cvlab join PEER --as-new")

// LogState is a member's answer to opStatus.
type LogState struct {
	Last   uint64 `json:"last"`
	Term   uint64 `json:"term"` // of the newest entry
	Leader string `json:"leader,omitempty"`
}

// Deed names one change that a person has made, as the audit has it.
type Deed struct {
	Index uint64    `json:"i"`
	At    time.Time `json:"t"`
	Kind  string    `json:"k"`
}

// BlockedPort is what another member found when it tried the ports of this one.
type BlockedPort struct {
	By string `json:"by"` // its name
	// Address is the port that did not answer, such as 10.0.0.3:8001/tcp, and Why what came instead.
	Address string `json:"address"`
	Why     string `json:"why"`
	// Open is the command that opens all ports of this node.
	Open string `json:"-"`
}

// Message says it, with the way out.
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
