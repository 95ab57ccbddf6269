package archive

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
)

// Peer is another machine of the cluster.
type Peer struct {
	ID string
	// Away says that it does not answer now, Unheard that nothing was heard of it yet since this machine was started.
	Away, Unheard bool
}

// rank orders machines for a run or a tree, the same everywhere: by rendezvous hashing (Thaler and Ravishankar, 1998), so that a machine that
// comes or goes moves only what it has or should have.
func rank(key string, nodes []string) []string {
	score := make(map[string]uint64, len(nodes))
	for _, node := range nodes {
		d := store.Sum([]byte(key + "\x00" + node))
		score[node] = binary.BigEndian.Uint64(d[:])
	}
	ranked := slices.Clone(nodes)
	slices.SortFunc(ranked, func(a, b string) int { return cmp.Or(cmp.Compare(score[b], score[a]), cmp.Compare(a, b)) })
	return ranked
}

// keepers gives the machines that should have a copy of what maker has made. copies is the number besides the maker, 0 for the usual: 1, or
// 2 with four machines or more. When the maker is gone for good, one more takes its place.
func keepers(key, maker string, present []string, copies int) []string {
	if copies == 0 {
		copies = 1
		if len(present) >= 4 {
			copies = 2
		}
	}
	others := slices.DeleteFunc(slices.Clone(present), func(n string) bool { return n == maker })
	if len(others) == len(present) {
		copies++
	}
	ranked := rank(key, others)
	return ranked[:min(copies, len(ranked))]
}

// presence says who is there. A machine that is away for some minutes keeps its place; its files are not copied because of a restart.
type presence struct {
	self     string
	peers    func() []Peer
	patience time.Duration

	mu   sync.Mutex
	away map[string]time.Time
}

// answers says whether a machine is known to answer, or may do so.
func (p *presence) answers(node string) bool {
	_, awake := p.now()
	return slices.Contains(awake, node) || p.unheard(node)
}

// unheard says whether a machine may answer although it counts as away.
func (p *presence) unheard(node string) bool {
	return slices.ContainsFunc(p.peers(), func(peer Peer) bool { return peer.ID == node && peer.Unheard })
}

// now gives the machines that count, and those of them that answer.
func (p *presence) now() (present, awake []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	present, awake = []string{p.self}, []string{p.self}
	away := map[string]time.Time{}
	for _, peer := range p.peers() {
		if !peer.Away {
			present, awake = append(present, peer.ID), append(awake, peer.ID)
			continue
		}
		since, known := p.away[peer.ID]
		if !known {
			since = time.Now()
		}
		away[peer.ID] = since
		if time.Since(since) < p.patience {
			present = append(present, peer.ID)
		}
	}
	p.away = away
	return present, awake
}
