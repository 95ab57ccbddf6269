package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Options describes the cluster to start.
type Options struct {
	Program       string // the cvlab binary to measure
	Dir           string // for data directories and logs; must exist and be empty
	Nodes         int    // 1, 3 or 5
	GPUs          int    // simulated GPUs per node
	Name, Prefix  string // of the cluster and of its nodes; "bench" and "m" by default
	Args          []string
	Env           []string     // for every node, KEY=VALUE
	Network       *Network     // private network for the nodes; nil means loopback
	DetectAddress bool         // nodes detect their own host addresses
	HTTP          *http.Client // shared by all clients; nil means one per client
	Disks         *Disks       // storage for data directories; nil means Dir
}

// Cluster is a cluster of real node processes on this machine. The caller of Start must close it.
type Cluster struct {
	*Trial  // the current trial
	Options Options
	Nodes   []*Node
}

// StartTimeout bounds the startup of the entire cluster. A node must be stable for 2 s before it
// becomes a voter.
const StartTimeout = 90 * time.Second

// Start starts the nodes and waits until the cluster has its voters and all nodes are reachable and
// report their GPUs. On failure, it stops the nodes and adds the tails of their logs to the error.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	l := &Cluster{Options: o}
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	if err := l.Try(ctx, l.start); err != nil {
		err = errors.Join(err, l.LogTails())
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Try runs f as a new trial and returns its first error.
func (l *Cluster) Try(ctx context.Context, f func(context.Context)) error {
	l.Trial = &Trial{}
	return l.run(ctx, f)
}

func (l *Cluster) start(ctx context.Context) {
	for i := range l.Options.Nodes {
		l.Nodes = append(l.Nodes, l.member(i))
	}
	first := l.Nodes[0]
	l.Launch(first, "up", "--cluster-name", cmp.Or(l.Options.Name, "bench"))
	l.Must(l.WaitForLeader(ctx, first))
	for _, m := range l.Nodes[1:] {
		l.Join(ctx, m, first)
	}
	l.WaitHealthy(ctx)
}

// Invite creates a join token and writes it next to the directory of the joining node.
func (l *Cluster) Invite(ctx context.Context, m, by *Node) {
	token, err := l.Client(by).CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessJoin, Uses: 1})
	l.Mustf(err, "create a join token")
	l.Mustf(os.WriteFile(m.Dir+".token", []byte(token.Token), 0o600), "write the join token")
}

// Join starts m and has it join the cluster through the node by.
func (l *Cluster) Join(ctx context.Context, m, by *Node) {
	l.Invite(ctx, m, by)
	l.Launch(m, "join", by.Mesh, "--token-file", m.Dir+".token")
}

func (l *Cluster) member(i int) *Node {
	var host *Host
	if l.Options.Network != nil {
		host = l.Options.Network.all[i]
	}
	m, err := NewNode(l.Options.Dir, cmp.Or(l.Options.Prefix, "m")+strconv.Itoa(i+1), host)
	l.Must(err)
	l.Mustf(os.Mkdir(m.Dir, 0o700), "create the directory of %s", m.Name)
	l.Must(l.Options.Disks.attach(m.Dir))
	return m
}

// Launch starts a node's process without waiting for it to be ready.
func (l *Cluster) Launch(m *Node, command string, more ...string) {
	args := slices.Concat([]string{l.Options.Program, command}, more, []string{"--end-with-parent"})
	if !l.Options.DetectAddress {
		args = append(args, m.AddressFlags()...)
	}
	if l.Options.GPUs > 0 {
		args = append(args, "--sim-gpus", strconv.Itoa(l.Options.GPUs))
	}
	if m.Host != nil {
		args = append(args, "--plain-http")
	}
	if m.Host != nil && !l.Options.DetectAddress {
		args = append(args, "--advertise", m.Host.addr)
	}
	l.Must(m.Start(l.Options.Env, args, l.Options.Args...))
}

// WaitForLeader waits until m knows a leader.
func (l *Cluster) WaitForLeader(ctx context.Context, m *Node) error {
	return processes.Until(ctx, m.Name+" to have a leader", func() (bool, error) {
		if m.Exited() {
			return false, fmt.Errorf("%s exited unexpectedly", m.Name)
		}
		s, err := l.Status(ctx, m)
		return err == nil && s.Leader != nil, nil
	})
}

// WaitHealthy waits until the cluster has its voters, all nodes agree on the leader and have
// applied the same entries, and the leader sees every node with its GPUs. Every measurement starts
// in this state.
func (l *Cluster) WaitHealthy(ctx context.Context) {
	l.Until(ctx, StartTimeout, fmt.Sprintf("%d nodes to be healthy", len(l.Nodes)), func() bool {
		for _, m := range l.Nodes {
			l.RequireRunning(m)
		}
		return l.Healthy(ctx)
	})
}

// RequireRunning fails the trial if m has exited.
func (l *Cluster) RequireRunning(m *Node) {
	if m.Exited() {
		l.Must(fmt.Errorf("%s exited unexpectedly", m.Name))
	}
}

// WantedVoters returns the number of voters in a healthy cluster of n nodes: 1, 1, 3, 3, 5, 5, 5 …
func WantedVoters(n int) int { return min(n-(n+1)%2, 5) }

// Healthy reports whether the cluster is in the state that WaitHealthy waits for.
func (l *Cluster) Healthy(ctx context.Context) bool { return l.healthyWithin(ctx, 0) }

// WaitHealthyBusy is WaitHealthy while clients submit: replicas may be some entries apart.
func (l *Cluster) WaitHealthyBusy(ctx context.Context) {
	l.Until(ctx, StartTimeout, fmt.Sprintf("%d busy nodes to be healthy", len(l.Nodes)), func() bool { return l.healthyWithin(ctx, 200) })
}

// healthyWithin reports whether the cluster is healthy, allowing nodes to differ by up to apart
// entries.
func (l *Cluster) healthyWithin(ctx context.Context, apart uint64) bool {
	var first api.ClusterStatus
	for i, m := range l.Nodes {
		s, err := l.Status(ctx, m)
		if err != nil || s.Leader == nil || s.Voters != WantedVoters(len(l.Nodes)) {
			return false
		}
		for _, n := range s.Nodes {
			if n.State != "alive" {
				return false
			}
		}
		if i == 0 {
			first = s
		}
		if s.Leader.ID != first.Leader.ID || max(s.Index, first.Index)-min(s.Index, first.Index) > apart || len(s.Nodes) != len(l.Nodes) {
			return false
		}
	}
	devices, err := l.ClientNoRetry(l.Nodes[0]).Devices(ctx)
	active := 0
	for _, d := range devices {
		if d.State == "active" && len(d.GPUs) == l.Options.GPUs {
			active++
		}
	}
	return err == nil && active == len(l.Nodes)
}

// Leader returns the leader and the other nodes. It waits briefly if there is no leader.
func (l *Cluster) Leader(ctx context.Context) (leads *Node, others []*Node) {
	return l.LeaderAmong(ctx, l.Nodes)
}

// LeaderAmong waits until one of the given nodes is the leader.
func (l *Cluster) LeaderAmong(ctx context.Context, some []*Node) (leads *Node, others []*Node) {
	l.Until(ctx, leaderLimit, "a leader", func() bool {
		leads, others = l.CurrentLeader(ctx, some)
		return leads != nil
	})
	return leads, others
}

// leaderLimit bounds the wait for a leader when one is expected.
const leaderLimit = 20 * time.Second

// Except returns all nodes except the given ones.
func (l *Cluster) Except(some ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(m *Node) bool { return slices.Contains(some, m) })
}

// CurrentLeader returns the node that reports itself as the leader, so that a killed or partitioned
// node is not mistaken for it.
func (l *Cluster) CurrentLeader(ctx context.Context, among []*Node) (leads *Node, others []*Node) {
	var term uint64
	for _, m := range among {
		if m.Exited() {
			continue
		}
		s, err := l.Status(ctx, m)
		if err == nil && s.Leader != nil && s.Leader.Name == m.Name && s.Term >= term {
			leads = m
			term = s.Term
		}
	}
	return leads, l.Except(leads)
}

// LogTails returns the tail of every node's log as an error, to be joined with the error under
// investigation.
func (l *Cluster) LogTails() error {
	var all []error
	for _, m := range l.Nodes {
		all = append(all, errors.New(m.LogTail(8)))
	}
	return errors.Join(all...)
}

// Close stops the nodes and everything they run, each by its process ID, and waits for them to
// exit. It takes no context because it is the cleanup after the context is done.
func (l *Cluster) Close() error {
	l.Options.Disks.Repair()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var running []*processes.Process
	for _, m := range l.Nodes {
		if p := m.started.Load(); p != nil {
			running = append(running, p)
		}
	}
	processes.Stop(ctx, running...)
	return errors.Join(processes.EndSupervisors(l.Options.Dir), l.Options.Disks.detach())
}

// Restart restarts a node that was killed.
func (l *Cluster) Restart(m *Node) { l.Launch(m, "up") }

// Unavailable returns the reason why this machine cannot run a cluster with its own network or with
// the given disks, or "" if it can.
func Unavailable(network bool, disks DiskKind) string {
	if !network && disks == PlainDisks {
		return ""
	}
	if CanCreateNetwork() != nil {
		return "needs root and ip"
	}
	if _, err := exec.LookPath("nft"); err != nil {
		return "needs nft"
	}
	if _, err := os.Stat("/dev/fuse"); (disks == FaultyDisks || disks == PowerDisks) && err != nil {
		return "needs /dev/fuse"
	}
	return ""
}
