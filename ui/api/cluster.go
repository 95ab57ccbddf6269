package api

import (
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// The words of ClusterStatus.Health.
const (
	Healthy  = "healthy"
	Electing = "electing"
	NoQuorum = "no_quorum"
	CutOff   = "cut_off"
	Stuck    = "stuck"
)

// ClusterStatus is the cluster as one node sees it: the JSON of GET /api/cluster.
type ClusterStatus struct {
	ID    string `json:"id"`
	Name  string `json:"name"`
	Epoch uint64 `json:"epoch"`
	Term  uint64 `json:"term"`
	// Leader is null while there is none.
	Leader *NodeRef `json:"leader"`
	// Answered is the node that gives this answer, Index the newest log index it has applied.
	Answered NodeRef       `json:"answered"`
	Index    uint64        `json:"index"`
	Nodes    []ClusterNode `json:"nodes"`
	Voters   int           `json:"voters"`
	// Tolerates is how many more voters may die before nothing can be decided.
	Tolerates int `json:"tolerates"`
	// Trouble says in one sentence why nothing can be changed now, NoRoom why no new experiments are taken, naming the
	// machines; both are empty when all is well.
	Trouble string `json:"trouble"`
	// Health is one word for all of it: healthy, electing, no_quorum (too few voters answer), cut_off (this node hears none of
	// the other voters, which may go on without it), or stuck (there is a leader, and it commits nothing).
	Health string `json:"health"`
	// AsOf is when what this node knows was the newest state, and WaitsFor names the machines without which there is no leader. Null
	// and empty while there is one.
	AsOf     *time.Time `json:"as_of"`
	WaitsFor string     `json:"waits_for"`
	// Versions are those of the nodes that are heard, each once; more than one while the cluster is being upgraded.
	Versions []string `json:"versions"`
	// StateVersion is the version of the replicated state. NextStateVersion is the one that an upgrade goes on to by itself, 0 for none.
	StateVersion     int    `json:"state_version"`
	NextStateVersion int    `json:"next_state_version"`
	NoRoom           string `json:"no_room"`
	// Accounts say as whom experiments run.
	Accounts Accounts `json:"accounts"`
	// Note says in one sentence what would be lost if one more machine died.
	Note string `json:"note"`
	// Problems says in sentences what somebody must look after, such as a copied data directory.
	Problems []string `json:"problems,omitempty"`
	// Advice says what leads out when too few voters answer, or that one room's loss of power would stop all decisions.
	Advice []string `json:"advice,omitempty"`
	Codes  Codes    `json:"codes,omitzero"`
}

// Accounts say under whose Unix account experiments run.
type Accounts struct {
	// Rule is person where they run as who has submitted them, node where all have the account of the node.
	Rule fsm.AccountRule `json:"rule"`
	// FirstID and LastID are the user IDs for people without an account.
	FirstID uint32 `json:"first_id"`
	LastID  uint32 `json:"last_id"`
	// AllowSetuid lets setuid programs give experiments further rights, as rootless containers need.
	AllowSetuid bool `json:"allow_setuid"`
	// Account is that of the node that gives this answer, Sentence what all this means on its machine.
	Account  string `json:"account"`
	Sentence string `json:"sentence"`
	Codes    Codes  `json:"codes,omitzero"`
}

// AccountsPatch changes as whom experiments run that start from now on; what is left out stays as it is.
type AccountsPatch struct {
	Rule fsm.AccountRule `json:"rule,omitempty"`
	// FirstID and LastID go together.
	FirstID     uint32 `json:"first_id,omitempty"`
	LastID      uint32 `json:"last_id,omitempty"`
	AllowSetuid *bool  `json:"allow_setuid,omitempty"`
}

// NodeRef names a node.
type NodeRef struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// ClusterNode is one member.
type ClusterNode struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Role is leader, voter or learner.
	Role string `json:"role"`
	// State is one word of the backend's: alive, unreachable (it is heard, and the leader cannot reach it), suspect, dead, unknown.
	State string `json:"state"`
	// Disk is the node's last word on the room of its data directory: ok, low, full; empty when it said none. Sync is how
	// long its disk takes to make a change durable: 99 of 100 took no longer; 0 when it is not known.
	Disk string  `json:"disk"`
	Sync float64 `json:"sync_p99_s"`
	// Stuck says that it answers and takes no changes. Closed are the ports of an unreachable one that let nobody in, such as 8001/tcp.
	Stuck     bool     `json:"stuck"`
	Closed    []string `json:"closed,omitempty"`
	LastHeard *float64 `json:"last_heard_s"`
	// ClockAhead is how far its clock is ahead of most others', in seconds, negative behind; 0 for up to 10 s.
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
	// Replica is the result of comparing its copy of the state with the voters': unchecked, ok, differs
	// (it is being repaired), repaired, disputed (there is no majority to repair from) or overdue.
	Replica string `json:"replica"`
	// ReplicaMatched is when that copy last matched a majority; null if not since the node started.
	ReplicaMatched *time.Time `json:"replica_matched_at"`
}

// JoinRequest tells a node to join another cluster.
type JoinRequest struct {
	Peer  string `json:"peer"`  // host or host:port of any member's mesh
	Token string `json:"token"` // join token
}

// Reach is how one node reaches the others.
type Reach struct {
	Node string    `json:"node"` // name of the node that tried
	Now  time.Time `json:"now"`  // by its clock
	To   []ReachTo `json:"to"`
}

// ReachTo is how another node answers on its ports; an empty text is an answer, else it says what happened.
type ReachTo struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Mesh   string `json:"mesh"`   // TCP
	Gossip string `json:"gossip"` // TCP
	UDP    string `json:"udp"`    // to the port of gossip, and back
	// MeshPort and GossipPort are host:port of what was tried.
	MeshPort   string `json:"mesh_port"`
	GossipPort string `json:"gossip_port"`
	// From is where the machine speaks from, if it does not answer where the others know it to be.
	From string `json:"from,omitempty"`
	// Ranks is how it answers at RankPorts, which only experiments on several machines need.
	Ranks     string `json:"ranks,omitempty"`
	RankPorts string `json:"rank_ports,omitempty"` // first-last
	Codes     Codes  `json:"codes,omitzero"`
}

// Replica is one node's copy of the state in a few bytes, and what its process holds, for those who test a cluster.
type Replica struct {
	// Index is the log index of the newest entry in the copy.
	Index uint64 `json:"index"`
	// Digest is a SHA-256 of the whole state, in hexadecimal digits.
	Digest string `json:"digest"`
	// Goroutines is how many the process has.
	Goroutines int `json:"goroutines"`
}

// StateVersion is the version of the cluster's state after a raise.
type StateVersion struct {
	Version int `json:"version"`
}
