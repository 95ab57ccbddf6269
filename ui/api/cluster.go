package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// Values of ClusterStatus.Health.
const (
	Healthy  = "healthy"
	Electing = "electing"
	NoQuorum = "no_quorum"
	CutOff   = "cut_off"
	Stuck    = "stuck"
)

// ClusterStatus is the cluster as one node sees it. It is the response of GET /api/cluster.
type ClusterStatus struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Epoch uint64 `json:"epoch"`
	Term  uint64 `json:"term"`
	// Leader is null while there is no leader.
	Leader *NodeRef `json:"leader"`
	// Answered is the responding node, and Index is the last log index that it has applied.
	Answered NodeRef       `json:"answered"`
	Index    uint64        `json:"index"`
	Nodes    []ClusterNode `json:"nodes"`
	Voters   int           `json:"voters"`
	// URL is the responding node's web UI as other machines reach it, under the name in its
	// certificate if it has one. It is empty if the node listens only on loopback.
	URL string `json:"url,omitempty"`
	// Tolerates is the number of additional voters that can fail without losing quorum.
	Tolerates int `json:"tolerates"`
	// Trouble explains in one sentence why the cluster currently accepts no changes, and NoRoom why
	// it accepts no new experiments. They name the affected machines, and are empty if there is no
	// problem.
	Trouble string `json:"trouble"`
	// Health is the overall status: healthy, electing, no_quorum (too few voters respond), cut_off
	// (this node reaches none of the other voters, which may continue without it), or stuck (there
	// is a leader, but it commits nothing).
	Health string `json:"health"`
	// AsOf is when this node's state was last known to be current. WaitsFor names the machines that
	// are needed to elect a leader. They are null and empty while there is a leader.
	AsOf     *time.Time `json:"as_of"`
	WaitsFor string     `json:"waits_for"`
	// Versions lists the distinct versions of the reachable nodes. There is more than one during an
	// upgrade.
	Versions []string `json:"versions"`
	// StateVersion is the version of the replicated state. NextStateVersion is the version that an
	// upgrade will raise it to automatically, or 0.
	StateVersion     int    `json:"state_version"`
	NextStateVersion int    `json:"next_state_version"`
	NoRoom           string `json:"no_room"`
	// Accounts describes the accounts under which experiments run.
	Accounts Accounts `json:"accounts"`
	// Note explains in one sentence what would be lost if one more machine failed.
	Note string `json:"note"`
	// Problems lists issues that need attention, such as a copied data directory.
	Problems []string `json:"problems,omitempty"`
	// Advice explains how to recover when too few voters respond, or warns that a power loss in one
	// room would cost the quorum.
	Advice []string `json:"advice,omitempty"`
	Codes  Codes    `json:"codes,omitzero"`
}

// Accounts describes the Unix accounts under which experiments run.
type Accounts struct {
	// Rule is "person" if experiments run under the submitter's account, and "node" if all run
	// under the node's account.
	Rule fsm.AccountRule `json:"rule"`
	// FirstID and LastID are the range of user IDs for users without an account.
	FirstID uint32 `json:"first_id"`
	LastID  uint32 `json:"last_id"`
	// AllowSetuid lets experiments gain privileges through setuid programs, which rootless
	// containers need.
	AllowSetuid bool `json:"allow_setuid"`
	// AllowShared lets every member run on machines whose node is not root, and thus use the files
	// of its account. The rule "node" implies it.
	AllowShared bool `json:"allow_shared"`
	// Account is the responding node's account. Sentence describes the effect of these settings on
	// its machine.
	Account  string `json:"account"`
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// AccountsPatch changes the accounts under which newly started experiments run. Omitted fields are
// unchanged.
type AccountsPatch struct {
	Rule fsm.AccountRule `json:"rule,omitempty"`
	// FirstID and LastID must be set together.
	FirstID     uint32 `json:"first_id,omitempty"`
	LastID      uint32 `json:"last_id,omitempty"`
	AllowSetuid *bool  `json:"allow_setuid,omitempty"`
	AllowShared *bool  `json:"allow_shared,omitempty"`
}

// NodeRef identifies a node.
type NodeRef struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// ClusterNode describes one cluster member.
type ClusterNode struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Role is "leader", "voter" or "learner" (a non-voter).
	Role string `json:"role"`
	// State is the membership state: alive, unreachable (its messages arrive, but the leader cannot
	// reach it), suspect, dead or unknown.
	State string `json:"state"`
	// Disk is the last reported free space state of the node's data directory: ok, low or full, or
	// empty if not reported. Sync is the 99th percentile of the time that its disk takes to make a
	// change durable, or 0 if unknown.
	Disk string  `json:"disk"`
	Sync float64 `json:"sync_p99_s"`
	// Stuck reports that the node responds but accepts no changes. Closed lists the blocked ports
	// of an unreachable node, such as 8001/tcp.
	Stuck     bool     `json:"stuck"`
	Closed    []string `json:"closed,omitempty"`
	LastHeard *float64 `json:"last_heard_s"`
	// ClockAhead is how many seconds the node's clock is ahead of most others, or negative if it is
	// behind. It is 0 for offsets of up to 10 s.
	ClockAhead float64   `json:"clock_ahead_s"`
	Version    string    `json:"version"`
	HTTP       string    `json:"http"` // host:port
	Mesh       string    `json:"mesh"`
	Gossip     string    `json:"gossip"`
	NoExec     bool      `json:"no_exec"`
	NoUI       bool      `json:"no_ui"`
	Draining   bool      `json:"draining"`
	GPUs       int       `json:"gpus"`
	JoinedAt   time.Time `json:"joined_at"`
	// Replica is the result of comparing the node's replica with the voters': unchecked, ok,
	// differs (being repaired), repaired, disputed (no majority agrees on a state to repair from)
	// or overdue.
	Replica string `json:"replica"`
	// ReplicaMatched is when the replica last matched a majority, or null if it has not since the
	// node started.
	ReplicaMatched *time.Time `json:"replica_matched_at"`
}

// JoinRequest asks a node to join another cluster.
type JoinRequest struct {
	Peer  string `json:"peer"`  // host or host:port of any member's mesh
	Token string `json:"token"` // join token
}

// Reach is the result of one node probing the others.
type Reach struct {
	Node string    `json:"node"` // name of the probing node
	Now  time.Time `json:"now"`  // that node's current time
	To   []ReachTo `json:"to"`
}

// ReachTo is the result of probing another node's ports. An empty string means success; otherwise
// it describes the failure.
type ReachTo struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Mesh   string `json:"mesh"`   // TCP
	Gossip string `json:"gossip"` // TCP
	UDP    string `json:"udp"`    // round trip to the gossip port
	// MeshPort and GossipPort are the host:port addresses that were probed.
	MeshPort   string `json:"mesh_port"`
	GossipPort string `json:"gossip_port"`
	// From is the source address of the machine's traffic, if it does not respond at its known
	// address.
	From string `json:"from,omitempty"`
	// Ranks is the result of probing RankPorts, which only multi-machine experiments need.
	Ranks     string `json:"ranks,omitempty"`
	RankPorts string `json:"rank_ports,omitempty"` // a range: first-last
	Codes     Codes  `json:"codes,omitzero"`
}

// Replica is a digest of one node's copy of the state, with statistics of its process, for testing
// a cluster.
type Replica struct {
	// Index is the log index of the last entry applied to the replica.
	Index uint64 `json:"index"`
	// Digest is the hex-encoded SHA-256 of the complete state.
	Digest string `json:"digest"`
	// Goroutines is the number of goroutines in the process.
	Goroutines int `json:"goroutines"`
}

// StateVersion is the cluster's state version after a raise.
type StateVersion struct {
	Version int `json:"version"`
}
