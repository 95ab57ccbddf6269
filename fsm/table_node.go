package fsm

import (
	"cmp"
	"time"

	"github.com/deveronica/cvlab/fsm/message"
)

// GPU is one card of a node's inventory. How it feels this second travels by gossip and is no fact.
type GPU struct {
	UUID   string `json:"uuid"`
	Index  int    `json:"index"`
	Name   string `json:"name"`
	Memory uint64 `json:"memory"` // bytes
	// Capability is NVIDIA's compute capability, such as "8.6", or empty if it is unknown.
	Capability string `json:"capability,omitempty" since:"18"`
}

// Node is one machine of the cluster, as it described itself last.
type Node struct {
	ID   string `json:"id"`
	Name string `json:"name"` // a label, unique among the nodes that are not removed
	// Mesh, Gossip and HTTP are host:port of its three ports.
	Mesh     string `json:"mesh"`
	Gossip   string `json:"gossip"`
	HTTP     string `json:"http"`
	NoExec   bool   `json:"no_exec,omitempty"` // runs no experiments
	NoUI     bool   `json:"no_ui,omitempty"`   // serves no pages
	GPUs     []GPU  `json:"gpus,omitempty"`
	CPUSlots int    `json:"cpu_slots,omitempty"`
	Kit      bool   `json:"kit,omitempty"` // cvlab-kit configs can run here
	// KitCode names the code of its cvlab-kit: COMMIT, or COMMIT+DIGEST where files differ from it. Nodes with the same text
	// run the same code. Empty when it is no git checkout.
	KitCode string `json:"kit_code,omitempty"`
	// KitProblem says why its cvlab-kit does not start; Kit is false then.
	KitProblem message.Message   `json:"kit_problem,omitzero" since:"3"`
	Labels     map[string]string `json:"labels,omitempty"`
	BootID     string            `json:"boot_id,omitempty"`
	Version    string            `json:"version,omitempty"`
	// Marks are digests of what tells its machine from others, so that another machine on its address is not taken for it.
	Marks []string `json:"marks,omitempty" since:"4"`
	// SealKey is the public key for which secrets are sealed that only this machine can open.
	SealKey []byte `json:"seal_key,omitempty" since:"5"`

	// Certificates are those that a program has to trust to know its pages and API, as PEM.
	Certificates string `json:"certificates,omitempty" since:"5"`
	// Platform decides which environments can run here.
	Platform Platform `json:"platform,omitzero" since:"17"`
	// Capacity is what it offers to all runs together. It is zero until the node has reported it.
	Capacity Resources `json:"capacity,omitzero" since:"17"`
	// Account is the Unix account of its process, or empty until it has reported that.
	Account string `json:"account,omitempty" since:"20"`

	Draining bool      `json:"draining,omitempty"` // gets no new work
	Removed  bool      `json:"removed,omitempty"`  // a tombstone: this key never comes back
	JoinedAt time.Time `json:"joined_at"`
	// Strikes are the experiments that failed on it within a minute while nothing like them worked, the newest last.
	Strikes []Strike `json:"strikes,omitempty" since:"3"`
	// LostAt is when it was last reported that it had gone down with an attempt on it.
	LostAt time.Time `json:"lost_at,omitzero" since:"3"`
	// Former are names that it had before, the newest last.
	Former []string `json:"former,omitempty" since:"4"`
	// ReportedLost says that people were told that it does not answer.
	ReportedLost bool `json:"reported_lost,omitempty" since:"5"`
	// StorageProblems are those of which administrators were notified, until they are over.
	StorageProblems []StorageProblem `json:"storage_problems,omitempty" since:"18"`
}

// With gives a node's description of itself with what the registry keeps beside it.
func (n Node) With(old *Node) Node {
	n.Draining, n.Removed, n.JoinedAt, n.Strikes, n.LostAt, n.Former = old.Draining, old.Removed, old.JoinedAt, old.Strikes, old.LostAt, old.Former
	n.ReportedLost, n.StorageProblems = old.ReportedLost, old.StorageProblems
	n.Account = cmp.Or(n.Account, old.Account) // a node omits it while it does not know the state version
	return n
}

// KitState says whether a node can run cvlab-kit.
type KitState int

// Values of KitState.
const (
	KitAbsent   KitState = iota
	KitChecking          // the node has yet to see whether it starts
	KitBroken
	KitReady
)

// KitUnchecked returns the KitProblem of a node in the state KitChecking.
func KitUnchecked() message.Message { return message.New("kit.trying") }

var kitStates = message.Causes[KitState]{"kit.trying": KitChecking}

// KitState decodes Kit and KitProblem.
func (n *Node) KitState() KitState {
	switch {
	case n.Kit:
		return KitReady
	case n.KitProblem.IsZero():
		return KitAbsent
	}
	return cmp.Or(kitStates.Of(n.KitProblem), KitBroken)
}

// Role is what a token's holder may do; a greater one includes the smaller.
type Role string

// The roles.
const (
	Viewer Role = "viewer"
	Member Role = "member"
	Admin  Role = "admin"
)

// Allows says whether r includes need.
func (r Role) Allows(need Role) bool { return r.rank() >= need.rank() && r.rank() > 0 }

// Valid says whether the role is one of the list.
func (r Role) Valid() bool { return r.rank() > 0 }

func (r Role) rank() int {
	switch r {
	case Viewer:
		return 1
	case Member:
		return 2
	case Admin:
		return 3
	}
	return 0
}

// AccessKind says what a token opens.
type AccessKind string

// A user token opens the API for a person; a join token admits machines; a session is a browser's cookie; a login is a code
// that makes one session.
const (
	AccessUser    AccessKind = "user"
	AccessJoin    AccessKind = "join"
	AccessSession AccessKind = "session"
	AccessLogin   AccessKind = "login"
)

// Access is a token that lets somebody or some machine in. The secret itself is never stored.
type Access struct {
	ID   string     `json:"id"`
	Kind AccessKind `json:"kind"`
	User string     `json:"user,omitempty"`
	Role Role       `json:"role,omitempty"`
	// Secret is the SHA-256 of a user token, or the key derived from a join token.
	Secret []byte `json:"secret"`
	// Uses is how many machines a join token may still admit; unused otherwise.
	Uses      int       `json:"uses,omitempty"`
	By        string    `json:"by,omitempty"`
	CreatedAt time.Time `json:"created_at"`
	ExpiresAt time.Time `json:"expires_at,omitzero"` // zero: never
	// From is the ID of the parent token, FromLink or FromProvider. It is empty for a token without
	// a parent, and for sessions from before Version5.
	From string `json:"from,omitempty" since:"5"`
}

// Expired says whether the token is past its time.
func (a *Access) Expired(now time.Time) bool {
	return !a.ExpiresAt.IsZero() && !now.Before(a.ExpiresAt)
}
