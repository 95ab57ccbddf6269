package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/internal/health"
	"github.com/deveronica/cvlab/node/tlscert"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// Cluster is the cluster member as the API needs it.
type Cluster struct {
	*cluster.Member
	NodeName string // this node's own
	// URL returns api.ClusterStatus.URL.
	URL func() string
}

// Reach implements api.Cluster.
func (c *Cluster) Reach(ctx context.Context) []api.ReachTo {
	said := func(err error) string {
		if err == nil {
			return ""
		}
		return err.Error()
	}
	reached := c.Member.Reach(ctx)
	all := make([]api.ReachTo, len(reached))
	var asked sync.WaitGroup
	for i, r := range reached {
		all[i] = api.ReachTo{ID: r.Node.ID, Name: r.Node.Name, MeshPort: r.Node.Mesh, GossipPort: r.Node.Gossip,
			Mesh: said(r.Mesh), Gossip: said(r.Gossip), UDP: said(r.UDP), From: r.From, RankPorts: fmt.Sprintf("%d-%d", worker.FirstPort, worker.LastPort)}
		if r.Mesh == nil { // else it says nothing of its firewall
			asked.Go(func() { all[i].Ranks = said(reachRanks(ctx, r.Node.Mesh)) })
		}
	}
	asked.Wait()
	return all
}

// Status implements api.Cluster.
func (c *Cluster) Status(context.Context) api.ClusterStatus {
	v := c.State().View()
	stats := c.Stats()
	_, _, epoch := v.Cluster()
	s := api.ClusterStatus{
		ID: c.ClusterID(), Name: c.Name(), Epoch: epoch, Term: stats.Term, Index: v.Index(),
		Answered: api.NodeRef{ID: c.ID(), Name: c.NodeName}, Nodes: []api.ClusterNode{}, URL: c.URL(),
	}
	s.StateVersion = v.Version()
	if s.StateVersion < fsm.Newest {
		s.NextStateVersion = fsm.Newest
	}
	s.Trouble, s.NoRoom = s.Codes.Say("trouble", c.Trouble()), s.Codes.Say("no_room", c.OutOfSpace())
	said := map[string]health.Report{}
	for _, h := range c.Health() {
		said[h.Node], _ = health.Decode(h.Payload) // one that cannot be read says nothing
	}
	var voters, alive, ids []string
	var replicas, warnings []message.Message
	clocks := c.WrongClocks()
	for _, m := range c.Members() {
		n := v.Node(m.ID)
		if n == nil || !m.Registered {
			continue
		}
		report := said[m.ID]
		if m.ID == c.ID() {
			s.Answered.Name = n.Name
			report.Replica = c.ReplicaCheck()
		}
		if !report.Replica.Alert.IsZero() {
			replicas = append(replicas, report.Replica.Alert)
		}
		if i := slices.IndexFunc(report.Alerts, tlscert.IsAlert); i >= 0 {
			warnings = append(warnings, message.New("doctor.on_node", "node", n.Name, "problem", report.Alerts[i]))
		}
		s.Nodes = append(s.Nodes, clusterNode(m, n, report))
		s.Nodes[len(s.Nodes)-1].ClockAhead = clocks[n.ID].Ahead.Round(time.Second).Seconds()
		if m.Role == cluster.RoleVoter {
			voters, ids = append(voters, n.Name), append(ids, n.ID)
			if m.Alive == cluster.Alive && !m.Stuck {
				alive = append(alive, n.Name)
			}
		}
	}
	s.Voters = len(voters)
	s.Tolerates = max(0, len(alive)-(len(voters)/2+1))
	if id, known := c.Leader(); known {
		s.Leader = &api.NodeRef{ID: id}
		if n := v.Node(id); n != nil {
			s.Leader.Name = n.Name
		}
	}
	s.Note = s.Codes.Say("note", c.note(v, voters, alive, s.Nodes))
	s.Problems = s.Codes.SayAll("problems", slices.Concat(c.Problems(), replicas, closedTo(s.Nodes), wrongClocks(s.Nodes, clocks)))
	s.Accounts = Accounts(v)
	mixed := mixedAccounts(v, func(id string) string { return said[id].Account })
	for _, account := range slices.Sorted(maps.Keys(mixed)) {
		warnings = append(warnings, mixedAdvice(account, mixed[account]...))
	}
	s.Advice = s.Codes.SayAll("advice", slices.Concat(advice(v, ids, voters, alive), AccountsAdvice(v), warnings))
	return s
}

// advice says what leads out when the majority of the voters does not answer, and else what would
// take it away at once.
func advice(v fsm.View, ids, voters, alive []string) []message.Message {
	if silent := slices.DeleteFunc(slices.Clone(voters), func(name string) bool { return slices.Contains(alive, name) }); len(alive) <= len(voters)/2 && len(silent) > 0 {
		return []message.Message{message.New("cluster.recover", "nodes", silent)}
	}
	if room, count := cluster.MajorityRoom(v, ids); room != "" {
		return []message.Message{message.New("cluster.majority_in_room", "room", room, "count", count, "voters", len(voters))}
	}
	return nil
}

// note says what one more dead machine would cost, and what else somebody should look after.
func (c *Cluster) note(v fsm.View, voters, alive []string, nodes []api.ClusterNode) message.Message {
	note := outlook(voters, alive, len(nodes))
	if _, led := c.Leader(); !led && len(alive) > len(voters)/2 {
		note = message.New("cluster.electing") // who lives is only known once somebody leads
	}
	if disks := c.DiskNote(); !disks.IsZero() {
		note = message.New("cluster.note_also", "first", note, "next", disks)
	}
	for _, n := range nodes {
		old := v.Node(n.ID)
		if n.State == cluster.Alive || !cluster.MayRun(v, n.ID) {
			continue
		}
		if fresh := cluster.ReinstalledAs(v, old); fresh != nil {
			note = message.All([]message.Message{note, message.New("cluster.reinstalled", "old", old.Name, "new", fresh.Name)})
		}
	}
	return note
}

// closedTo names the machines that are heard and that the leader does not reach, with the way out.
func closedTo(nodes []api.ClusterNode) []message.Message {
	var all []message.Message
	for _, n := range nodes {
		if n.State == cluster.Unreachable {
			all = append(all, cluster.Firewalled(n.Name, n.Closed, n.HTTP, n.Mesh, n.Gossip))
		}
	}
	return all
}

func wrongClocks(nodes []api.ClusterNode, clocks map[string]cluster.WrongClock) []message.Message {
	var all []message.Message
	for _, n := range nodes {
		if c, wrong := clocks[n.ID]; wrong {
			all = append(all, c.Sentence)
		}
	}
	return all
}

func clusterNode(m cluster.MemberStatus, n *fsm.Node, b health.Report) api.ClusterNode {
	role := "learner"
	switch {
	case m.Leader:
		role = "leader"
	case m.Role == cluster.RoleVoter:
		role = "voter"
	}
	c := api.ClusterNode{
		ID: m.ID, Name: n.Name, Role: role, State: m.Alive, Version: n.Version, HTTP: n.HTTP, Mesh: n.Mesh, Gossip: n.Gossip,
		NoExec: n.NoExec, NoUI: n.NoUI, Draining: n.Draining, GPUs: len(n.GPUs), JoinedAt: n.JoinedAt,
		Disk: string(m.Disk), Sync: float64(b.Sync) / 1000, Stuck: m.Stuck, Closed: m.Closed,
		Replica: cmp.Or(b.Replica.State, cluster.ReplicaUnchecked), ReplicaMatched: api.TimeOrNull(b.Replica.Matched),
	}
	if m.LastHeard >= 0 {
		heard := m.LastHeard.Seconds()
		c.LastHeard = &heard
	}
	return c
}

// outlook says what one more dead machine would cost. alive are the voters that follow the leader.
func outlook(voters, alive []string, nodes int) message.Message {
	majority := len(voters)/2 + 1
	switch spare := len(alive) - majority; {
	case len(voters) == 0:
		return message.New("cluster.no_voters")
	case len(alive) == 0:
		return message.New("cluster.quorum_lost", "count", 0, "voters", len(voters), "nodes", message.Word("none"), "majority", majority)
	case len(alive) < majority:
		return message.New("cluster.quorum_lost", "count", len(alive), "voters", len(voters), "nodes", strings.Join(alive, ", "), "majority", majority)
	case len(voters) == 1 && nodes == 1:
		return message.New("cluster.single_machine")
	case len(voters) == 1:
		return message.New("cluster.single_voter", "node", voters[0])
	case spare == 0:
		return message.New("cluster.no_failure_tolerated", "count", len(alive), "voters", len(voters))
	case spare == 1:
		return message.New("cluster.one_failure_tolerated")
	default:
		return message.New("cluster.failures_tolerated", "count", spare)
	}
}

// reachRanks checks that another machine's firewall allows traffic between the ranks of an
// experiment. Nothing listens on these ports yet, so a refused connection counts as success. Only a
// firewall drops the packets or reports the host as unreachable.
func reachRanks(ctx context.Context, mesh string) error {
	host, _, err := net.SplitHostPort(mesh)
	if err != nil {
		return err
	}
	dialer := net.Dialer{Timeout: 2 * time.Second}
	for _, port := range []int{worker.FirstPort, worker.LastPort} {
		conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(host, strconv.Itoa(port)))
		if err == nil {
			err = conn.Close()
		}
		if err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
	}
	return nil
}
