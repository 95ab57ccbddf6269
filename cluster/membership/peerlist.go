package membership

import (
	"sync"
	"time"

	"github.com/deveronica/cvlab/fsm"
)

// PeerList provides the mesh with this node's cluster and its members. Create it with NewPeerList
// before the mesh, and pass it to both the mesh and cluster.Open. It is safe for concurrent use.
type PeerList struct {
	mu      sync.RWMutex
	id      string
	epoch   uint64
	state   *fsm.State
	servers func(node string) bool // whether a node is in raft's configuration
	peers   map[string]bool
	// met holds the members that were seen at another epoch.
	met  map[string]epochSeen
	news chan struct{}
}

const (
	// epochMemory is how long a member at an older epoch is remembered. epochPatience is how long
	// it has to stop on its own.
	epochMemory, epochPatience = 30 * time.Second, 10 * time.Second
)

// epochSeen records a member's differing epoch, and when the member was first and last seen at it.
type epochSeen struct {
	epoch       uint64
	first, last time.Time
}

// NewPeerList returns the peer list of a node that is not yet in a cluster.
func NewPeerList() *PeerList {
	return &PeerList{met: map[string]epochSeen{}, news: make(chan struct{})}
}

// Cluster returns the cluster's ID and epoch. The ID is empty while the node is in no cluster.
func (r *PeerList) Cluster() (id string, epoch uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.id, r.epoch
}

// IsMember reports whether the node was admitted and not removed. The registry is authoritative,
// but after being offline this node has a stale one until it catches up, and may not know its
// leader. A node missing from the registry is therefore a member if it is in raft's configuration,
// or if a member listed it when this node joined or last requested the member list.
func (r *PeerList) IsMember(node string) bool {
	r.mu.RLock()
	state := r.state
	servers := r.servers
	vouched := r.peers[node]
	r.mu.RUnlock()
	if state != nil {
		if n := state.View().Node(node); n != nil {
			return !n.Removed
		}
	}
	return vouched || (servers != nil && servers(node))
}

// Join sets the sources of membership information.
func (r *PeerList) Join(state *fsm.State, servers func(node string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state = state
	r.servers = servers
}

// Set updates the list from the contents of cluster.json.
func (r *PeerList) Set(f ClusterFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.id = f.ID
	r.epoch = f.Epoch
	r.peers = map[string]bool{}
	for _, p := range f.Peers {
		r.peers[p.ID] = true
	}
}

// MetEpoch implements mesh.EpochWatcher.
func (r *PeerList) MetEpoch(node string, epoch uint64) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.met[node]
	if m.epoch != epoch || now.Sub(m.last) > epochMemory {
		m = epochSeen{epoch: epoch, first: now}
	}
	m.last = now
	r.met[node] = m
	if epoch > r.epoch {
		close(r.news)
		r.news = make(chan struct{})
	}
}

// EpochChanged returns a channel that is closed when a member is seen at a newer epoch.
func (r *PeerList) EpochChanged() <-chan struct{} {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.news
}

// Newer returns a member that was seen at a newer epoch than this node's, or "" if there is none.
func (r *PeerList) Newer() string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	newest := ""
	epoch := r.epoch
	for id, m := range r.met {
		if m.epoch > epoch {
			newest = id
			epoch = m.epoch
		}
	}
	return newest
}

// Older lists the members that were recently seen at an older epoch and are still running although
// they have had time to stop.
func (r *PeerList) Older(now time.Time) []string {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var all []string
	for id, m := range r.met {
		if m.epoch < r.epoch && now.Sub(m.last) <= epochMemory && m.last.Sub(m.first) >= epochPatience {
			all = append(all, id)
		}
	}
	return all
}
