package archive

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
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

// topology tracks which machines are reachable, and in which order to query them about a run.
// Without a cluster, only self is set.
type topology struct {
	self      string
	copies    int
	cluster   Cluster
	presence  *presence
	peers     *peers
	resumable func(runs.Ref) bool // Options.Resumable
}

// needed reports whether an unfinished experiment may resume from a run.
func (tp *topology) needed(run runs.Ref) bool { return tp.resumable != nil && tp.resumable(run) }

// errDeleted is why nothing of a run is read or kept any more. The replicated state says so, and other machines may hear of it later.
var errDeleted = fmt.Errorf("the files of this run were deleted: %w", fs.ErrNotExist)

func (tp *topology) deleted(run runs.Ref) bool { return tp.cluster != nil && tp.cluster.Deleted(run) }

// errAway is why the own machine of a run was not asked.
var errAway = errors.New("the machine that ran it is unreachable")

// places gives the machines to ask for a run, the best first: its own, which knows most, then those that should have copies, then all others.
func (tp *topology) places(run runs.Ref) []string {
	if tp.cluster == nil {
		return []string{tp.self}
	}
	present, awake := tp.presence.now()
	if tp.presence.unheard(run.Node) {
		awake = append(awake, run.Node)
	}
	order := append([]string{run.Node}, rank(keyOf(run), present)...)
	var places []string
	for _, n := range order {
		if slices.Contains(awake, n) && !slices.Contains(places, n) && (n == tp.self || !tp.peers.isDown(n)) {
			places = append(places, n)
		}
	}
	return places
}

// ask puts a question about a run to one machine after the other until one has said enough. The error is what the run's own machine said: that
// others have no copy says little.
func (tp *topology) ask(ctx context.Context, run runs.Ref, put func(node string) (enough bool, err error)) error {
	if err := checkRun(run); err != nil {
		return err
	}
	if tp.deleted(run) {
		return errDeleted
	}
	own := errAway
	if run.Node == tp.self { // charts read here all the time, and that should cost no look at the others
		enough, err := put(tp.self)
		if enough || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		own = err
	}
	for _, node := range tp.places(run) {
		if node == run.Node && node == tp.self {
			continue
		}
		enough, err := put(node)
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case enough:
			return nil
		case node == run.Node:
			own = err
		}
	}
	// The copies of a run may lack what it wrote while its machine's daemon was restarted. That machine may answer again, though it did not a moment ago.
	if errors.Is(own, errAway) && tp.over(run) && tp.presence.answers(run.Node) {
		if enough, err := put(run.Node); enough || err != nil {
			own = err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return own
}

// asked says whether a run's own machine is worth a question now.
func (tp *topology) asked(run runs.Ref) bool {
	return run.Node == tp.self || slices.Contains(tp.places(run), run.Node)
}

// over says whether a run has ended, as far as this machine knows.
func (tp *topology) over(run runs.Ref) bool { return tp.cluster != nil && tp.cluster.Over(run) }
