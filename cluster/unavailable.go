package cluster

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cluster/internal/consensus"
	"github.com/deveronica/cvlab/cluster/internal/discovery"
	"github.com/deveronica/cvlab/cluster/internal/voters"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/cluster/mesh"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
)

// Unavailable describes a member that is heard from but that the leader cannot rely on. It neither
// votes nor gets work. The leader's health payload distributes the list to the others.
type Unavailable struct {
	Node string `json:"n"`
	// Stuck is set if the member responds but accepts no entries. Otherwise the leader cannot reach
	// it.
	Stuck bool `json:"s,omitempty"`
	// Closed lists its ports that accept no connections, such as "8001/tcp". It is empty while they
	// are being probed.
	Closed []string `json:"c,omitempty"`
}

// retryPorts is the interval between probes of an unreachable machine's ports.
const retryPorts = 5 * time.Second

// doubts holds the members that this node cannot rely on as the leader, with the results of their
// port probes.
type doubts struct {
	// due holds a value while there are ports to probe.
	due chan struct{}

	mu     sync.Mutex
	list   []Unavailable
	closed map[string][]string
}

func newDoubts() *doubts { return &doubts{due: make(chan struct{}, 1)} }

// get returns the list. After a leader has lost its quorum, the list still shows which members it
// could not reach.
func (d *doubts) get() []Unavailable {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.list
}

func (d *doubts) set(list []Unavailable) (news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, m := range list {
		list[i].Closed = d.closed[m.Node]
	}
	same := func(a, b Unavailable) bool {
		return a.Node == b.Node && a.Stuck == b.Stuck && slices.Equal(a.Closed, b.Closed)
	}
	news = !slices.EqualFunc(list, d.list, same)
	d.list = list
	return news
}

func (d *doubts) tried(closed map[string][]string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = closed
}

// reachability tracks which members the leader can reach, and whether the others can reach this
// node.
type reachability struct {
	id              string
	log             *slog.Logger
	tuning          Tuning
	mesh            *mesh.Mesh
	peers           *membership.PeerList
	gossip          *membership.Gossip
	state           *fsm.State
	raft            *consensus.Node
	leader          *consensus.Leadership
	location        *discovery.Locator
	contacts        *discovery.Contacts
	doubts          *doubts
	shut            *shut
	readUnavailable func(payload []byte) []Unavailable // see Options.UnavailableOf
}

// Unavailable returns the members that are heard from but that the leader cannot rely on. On the
// leader the list is at most a second old; elsewhere it dates from the leader's last report.
func (re *reachability) Unavailable() []Unavailable {
	leader, known := re.leader.Leader()
	if !known || leader == re.id {
		return re.doubts.get()
	}
	if word := re.gossip.Health.Last(leader); word != nil && re.readUnavailable != nil {
		return re.readUnavailable(word)
	}
	return nil
}

// Follows reports whether a member accepts the leader's entries. A member that does not is assigned
// no work, because it would never learn of it.
func (re *reachability) Follows(id string) bool {
	if re.leader.IsLeader() {
		return re.contact(id, time.Now()).Follows
	}
	return !slices.ContainsFunc(re.Unavailable(), func(m Unavailable) bool { return m.Node == id })
}

// noteMissing updates the list of unavailable members while this node leads.
func (re *reachability) noteMissing(now time.Time) {
	list := re.findMissing(now)
	if re.doubts.set(list) {
		for _, m := range list {
			re.log.Warn("a member is not replicating the log, so it cannot vote or run experiments", "node", m.Node, "reached", m.Stuck, "closed ports", m.Closed)
		}
	}
	if slices.ContainsFunc(list, func(m Unavailable) bool { return !m.Stuck }) {
		select {
		case re.doubts.due <- struct{}{}:
		default:
		}
	}
}

// tryPorts probes, while this node leads, which ports of the unreachable members are closed.
func (re *reachability) tryPorts(ctx context.Context) error {
	re.doubts.tried(nil)
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-re.doubts.due:
		}
		unreached := map[string]*fsm.Node{}
		for _, m := range re.findMissing(time.Now()) {
			if n := re.state.View().Node(m.Node); !m.Stuck && n != nil {
				unreached[m.Node] = n
			}
		}
		re.doubts.tried(re.closedPorts(ctx, unreached))
		if backoff.Sleep(ctx, retryPorts) != nil {
			return nil
		}
	}
}

// findMissing lists the members that are heard from but do not follow. A member that was only just
// contacted for the first time is not listed yet.
func (re *reachability) findMissing(now time.Time) []Unavailable {
	var list []Unavailable
	for n := range re.state.View().Nodes() {
		_, ago, known := re.gossip.Health.Progress(n.ID, now)
		m, _ := re.gossip.Member(n.ID)
		c := re.contact(n.ID, now)
		isUntried := !c.Reached && !c.Failed && !c.Late
		if c.Follows || !m.Alive || !known || ago > voters.HeardLately || isUntried {
			continue
		}
		list = append(list, Unavailable{Node: n.ID, Stuck: c.Reached})
	}
	slices.SortFunc(list, func(a, b Unavailable) int { return strings.Compare(a.Node, b.Node) })
	return list
}

// closedPorts probes the ports of the given members concurrently.
func (re *reachability) closedPorts(ctx context.Context, nodes map[string]*fsm.Node) map[string][]string {
	closed := map[string][]string{}
	mu := sync.Mutex{}
	var g errgroup.Group
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		g.Go(func() error {
			r := re.reach(ctx, nodes[id])
			mu.Lock()
			defer mu.Unlock()
			closed[id] = r.Closed()
			return nil
		})
	}
	_ = g.Wait() // none returns an error
	return closed
}

// Closed returns the ports that did not respond, such as "8001/tcp".
func (r Reached) Closed() []string {
	var closed []string
	for _, p := range []struct {
		err         error
		addr, proto string
	}{{r.Mesh, r.Node.Mesh, "tcp"}, {r.Gossip, r.Node.Gossip, "tcp"}, {r.UDP, r.Node.Gossip, "udp"}} {
		if p.err != nil {
			_, port, _ := net.SplitHostPort(p.addr)
			closed = append(closed, port+"/"+p.proto)
		}
	}
	return closed
}

// contact returns a member's status as seen by this node as its leader.
func (re *reachability) contact(id string, now time.Time) consensus.Contact {
	if id == re.id {
		return consensus.Contact{Reached: true, Follows: true, Took: true, Match: re.raft.LastIndex()}
	}
	applied, _, _ := re.gossip.Health.Progress(id, now)
	return re.raft.Follower(id, applied > 0, now)
}
