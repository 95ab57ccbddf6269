package peer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cluster/archive/internal/snapshot"
	"github.com/deveronica/cvlab/cluster/archive/internal/store"
	"github.com/deveronica/cvlab/cluster/runs"
)

// Peer is another machine of the cluster.
type Peer struct {
	ID string
	// Away says that it does not answer now, Unheard that nothing was heard of it yet since this
	// machine was started.
	Away, Unheard bool
}

// Rank orders machines for a run or a tree, the same everywhere: by rendezvous hashing (Thaler and
// Ravishankar, 1998), so that a machine that comes or goes moves only what it has or should have.
func Rank(key string, nodes []string) []string {
	score := make(map[string]uint64, len(nodes))
	for _, node := range nodes {
		d := store.Sum([]byte(key + "\x00" + node))
		score[node] = binary.BigEndian.Uint64(d[:])
	}
	ranked := slices.Clone(nodes)
	slices.SortFunc(ranked, func(a, b string) int { return cmp.Or(cmp.Compare(score[b], score[a]), cmp.Compare(a, b)) })
	return ranked
}

// presence says who is there. A machine that is away for some minutes keeps its place; its files
// are not copied because of a restart.
type presence struct {
	self     string
	peers    func() []Peer
	patience time.Duration

	mu   sync.Mutex
	away map[string]time.Time
}

// answers reports whether a machine is known to answer, or may do so.
func (p *presence) answers(node string) bool {
	_, awake := p.now()
	return slices.Contains(awake, node) || p.unheard(node)
}

// unheard reports whether a machine may answer although it counts as away.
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

// Topology tracks which machines are reachable, and in which order to query them about a run.
// Without a cluster, only self is set.
type Topology struct {
	Self     string
	copies   int
	Cluster  Cluster
	presence *presence
	Pool     *Pool
	Failures Failures
}

// ErrDeleted is why nothing of a run is read or kept any more. The replicated state says so, and
// other machines may hear of it later.
var ErrDeleted = fmt.Errorf("the files of this run were deleted: %w", fs.ErrNotExist)

// Deleted reports whether the files of a run were deleted.
func (tp *Topology) Deleted(run runs.Ref) bool { return tp.Cluster != nil && tp.Cluster.Deleted(run) }

// ErrAway is why the own machine of a run was not asked.
var ErrAway = errors.New("the machine that ran it is unreachable")

// Places gives the machines to ask for a run, the best first: its own, which knows most, then those
// that should have copies, then all others.
func (tp *Topology) Places(run runs.Ref) []string {
	if tp.Cluster == nil {
		return []string{tp.Self}
	}
	present, awake := tp.presence.now()
	if tp.presence.unheard(run.Node) {
		awake = append(awake, run.Node)
	}
	order := append([]string{run.Node}, Prefer(run.Experiment, present)...)
	var places []string
	for _, n := range order {
		if slices.Contains(awake, n) && !slices.Contains(places, n) && (n == tp.Self || !tp.Pool.IsDown(n)) {
			places = append(places, n)
		}
	}
	return places
}

// Ask puts a question about a run to one machine after the other until one has said enough. The
// error is what the run's own machine said: that others have no copy says little.
func (tp *Topology) Ask(ctx context.Context, run runs.Ref, put func(node string) (enough bool, err error)) error {
	if err := snapshot.CheckRun(run); err != nil {
		return err
	}
	if tp.Deleted(run) {
		return ErrDeleted
	}
	own := ErrAway
	if run.Node == tp.Self { // charts read here all the time, and that should cost no look at the others
		enough, err := put(tp.Self)
		if enough || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		own = err
	}
	for _, node := range tp.Places(run) {
		if node == run.Node && node == tp.Self {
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
	// The copies of a run may lack what it wrote while its machine's daemon was restarted. That
	// machine may answer again, though it did not a moment ago.
	if errors.Is(own, ErrAway) && tp.Over(run) && tp.presence.answers(run.Node) {
		if enough, err := put(run.Node); enough || err != nil {
			own = err
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return own
}

// Asked reports whether a run's own machine is worth a question now.
func (tp *Topology) Asked(run runs.Ref) bool {
	return run.Node == tp.Self || slices.Contains(tp.Places(run), run.Node)
}

// Over reports whether a run has ended, as far as this machine knows.
func (tp *Topology) Over(run runs.Ref) bool { return tp.Cluster != nil && tp.Cluster.Over(run) }

// WithOther calls do for a tree on the other reachable machines until one succeeds, starting with
// those that should have the tree. It returns none if there is no such machine.
func (tp *Topology) WithOther(ctx context.Context, d store.Digest, none error, do func(ctx context.Context, d store.Digest, node string) error) error {
	if tp.Cluster == nil {
		return none
	}
	_, awake := tp.presence.now()
	errs := []error{none}
	for _, node := range Rank(d.String(), awake) {
		if node == tp.Self {
			continue
		}
		err := do(ctx, d, node)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if none == nil || !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// NewTopology returns the topology of a machine. cluster may be nil.
func NewTopology(self string, cluster Cluster, copies int, patience time.Duration) *Topology {
	tp := &Topology{Self: self, copies: copies, Cluster: cluster, Failures: Failures{byNode: map[string]Outcome{}}}
	if cluster != nil {
		tp.presence = &presence{self: self, peers: cluster.Peers, patience: patience}
		tp.Pool = &Pool{dial: cluster.Dial, idle: map[string][]*Link{}, down: map[string]time.Time{}}
	}
	return tp
}

// Prefer orders machines for the copies of an experiment. Its attempts share most of their
// content, so they share the order too.
func Prefer(experiment uint64, nodes []string) []string {
	return Rank(strconv.FormatUint(experiment, 10), nodes)
}

// Machines returns the machines that are expected back soon or respond, and those that respond.
// Both include this one.
func (tp *Topology) Machines() (present, awake []string) {
	if tp.Cluster == nil {
		return []string{tp.Self}, []string{tp.Self}
	}
	return tp.presence.now()
}

// Members returns the number of machines in the cluster, however long they have been away.
func (tp *Topology) Members() int {
	if tp.Cluster == nil {
		return 1
	}
	return 1 + len(tp.Cluster.Peers())
}

// Copies returns how many machines should have each file, the run's own included.
func (tp *Topology) Copies() int {
	if present, _ := tp.Machines(); tp.copies == 0 && len(present) >= 4 {
		return 3
	}
	return tp.LiveCopies()
}

// LiveCopies is Copies for a running job, which soon replaces most of its files.
func (tp *Topology) LiveCopies() int { return 1 + max(tp.copies, 1) }

// PreferredPeers returns the other responding machines that are preferred for a number of copies
// of an experiment, of which this machine has one.
func (tp *Topology) PreferredPeers(experiment uint64, copies int) []string {
	_, awake := tp.Machines()
	others := slices.DeleteFunc(tp.Failures.Prefer(experiment, awake), func(node string) bool { return node == tp.Self })
	return others[:min(len(others), copies-1)]
}

// Answers reports whether another machine is known to respond, or may do so.
func (tp *Topology) Answers(node string) bool { return tp.Cluster != nil && tp.presence.answers(node) }
