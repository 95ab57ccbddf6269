package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/executor/lib/bootid"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// Options say what cluster to start.
type Options struct {
	Program       string // the cvlab to measure
	Dir           string // for data directories and logs; exists and is empty
	Nodes         int    // 1, 3 or 5
	GPUs          int    // simulated, on each
	Args          []string
	Env           []string     // for every node, KEY=VALUE
	Network       *Network     // a network of the nodes' own; nil is loopback
	DetectAddress bool         // the nodes are not told the addresses of their hosts
	HTTP          *http.Client // shared by all clients; nil gives each its own
	Disks         *Disks       // where data directories lie; nil is Dir
}

// Cluster is a cluster of real node processes on this computer. Whoever starts one must end it.
type Cluster struct {
	*Trial  // what is done to it now
	Options Options
	Nodes   []*Node
}

// StartTimeout bounds the start of a whole cluster; a voter must be steady for 2 s before it votes.
const StartTimeout = 90 * time.Second

// Start starts the nodes and waits until all of them vote, are heard and have their GPUs. On an error it ends what it
// started and adds what the nodes said.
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

// Try does something to the cluster and gives what went wrong.
func (l *Cluster) Try(ctx context.Context, f func(context.Context)) error {
	l.Trial = &Trial{}
	return l.run(ctx, f)
}

func (l *Cluster) start(ctx context.Context) {
	for i := range l.Options.Nodes {
		l.Nodes = append(l.Nodes, l.member(i))
	}
	first := l.Nodes[0]
	l.Launch(first, "up", "--cluster-name", "bench")
	l.Must(l.WaitForLeader(ctx, first))
	for _, m := range l.Nodes[1:] {
		l.Join(ctx, m, first)
	}
	l.WaitHealthy(ctx)
}

// Invite makes a join token and leaves it beside the directory of the node that is to join.
func (l *Cluster) Invite(ctx context.Context, m, by *Node) {
	token, err := l.Client(by).CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessJoin, Uses: 1})
	l.Mustf(err, "create a join token")
	l.Mustf(os.WriteFile(m.Dir+".token", []byte(token.Token), 0o600), "write the join token")
}

// Join starts a node that joins by another one.
func (l *Cluster) Join(ctx context.Context, m, by *Node) {
	l.Invite(ctx, m, by)
	l.Launch(m, "join", by.Mesh, "--token-file", m.Dir+".token")
}

func (l *Cluster) member(i int) *Node {
	m := &Node{Name: "m" + strconv.Itoa(i+1)}
	m.Dir = filepath.Join(l.Options.Dir, m.Name)
	l.Mustf(os.Mkdir(m.Dir, 0o700), "create the directory of %s", m.Name)
	l.Must(l.Options.Disks.attach(m.Dir))
	if l.Options.Network != nil {
		m.Host = l.Options.Network.all[i]
		m.meet()
		return m
	}
	// A node that is killed and started again must come back under the same addresses, so they are chosen here.
	for _, where := range []*string{&m.HTTP, &m.Mesh, &m.Gossip} {
		addr, err := processes.FreeAddress()
		l.Must(err)
		*where = addr
	}
	return m
}

// Launch starts a node's process; it does not wait for it to be of use.
func (l *Cluster) Launch(m *Node, command string, more ...string) {
	args := append([]string{command}, more...)
	args = append(args, "--data", m.Dir, "--name", m.Name, "--end-with-parent")
	if !l.Options.DetectAddress {
		args = append(args, "--http", m.HTTP, "--mesh", m.Mesh, "--gossip", m.Gossip)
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
	args = append(append([]string{l.Options.Program}, args...), l.Options.Args...)
	if m.Host != nil {
		args = append([]string{"ip", "netns", "exec", m.Host.space}, args...) // it execs: the process stays ours
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = slices.Concat(processes.Environment(), l.Options.Env, m.Env)
	if m.BootID != "" {
		cmd.Env = append(cmd.Env, bootid.TestVariable+"="+m.BootID)
	}
	p, err := processes.Start(cmd, m.LogFile())
	l.Mustf(err, "%s", m.Name)
	m.started.Store(p)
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

// WaitHealthy waits until every node names the same leader, votes and has applied what the others have, and the leader
// hears all of them with their GPUs: the state every measurement begins in.
func (l *Cluster) WaitHealthy(ctx context.Context) {
	l.Until(ctx, StartTimeout, fmt.Sprintf("%d nodes to be healthy", len(l.Nodes)), func() bool {
		for _, m := range l.Nodes {
			l.RequireRunning(m)
		}
		return l.Healthy(ctx)
	})
}

// RequireRunning ends the trial if a node has ended.
func (l *Cluster) RequireRunning(m *Node) {
	if m.Exited() {
		l.Must(fmt.Errorf("%s exited unexpectedly", m.Name))
	}
}

// wantedVoters is how many of n nodes vote when all is well: 1, 1, 3, 3, 5, 5, 5 …
func wantedVoters(n int) int { return min(n-(n+1)%2, 5) }

// Healthy reports whether the cluster is in the state that WaitHealthy waits for.
func (l *Cluster) Healthy(ctx context.Context) bool { return l.healthyWithin(ctx, 0) }

// WaitHealthyBusy is WaitHealthy while clients submit: replicas may be some entries apart.
func (l *Cluster) WaitHealthyBusy(ctx context.Context) {
	l.Until(ctx, StartTimeout, fmt.Sprintf("%d busy nodes to be healthy", len(l.Nodes)), func() bool { return l.healthyWithin(ctx, 200) })
}

// healthyWithin says whether all is well and no two nodes are more than so many entries apart.
func (l *Cluster) healthyWithin(ctx context.Context, apart uint64) bool {
	var first api.ClusterStatus
	for i, m := range l.Nodes {
		s, err := l.Status(ctx, m)
		if err != nil || s.Leader == nil || s.Voters != wantedVoters(len(l.Nodes)) {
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

// Leader gives the node that leads and the others; it waits a little while nobody leads.
func (l *Cluster) Leader(ctx context.Context) (leads *Node, others []*Node) {
	return l.LeaderAmong(ctx, l.Nodes)
}

// LeaderAmong waits for a leader among some nodes.
func (l *Cluster) LeaderAmong(ctx context.Context, some []*Node) (leads *Node, others []*Node) {
	l.Until(ctx, leaderLimit, "a leader", func() bool {
		leads, others = l.CurrentLeader(ctx, some)
		return leads != nil
	})
	return leads, others
}

// leaderLimit bounds the wait for a leader where there should be one.
const leaderLimit = 20 * time.Second

// Except gives the nodes without some.
func (l *Cluster) Except(some ...*Node) []*Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(m *Node) bool { return slices.Contains(some, m) })
}

// CurrentLeader gives the node that leads by what it says itself, so that nobody who was killed or cut off is taken for it.
func (l *Cluster) CurrentLeader(ctx context.Context, among []*Node) (leads *Node, others []*Node) {
	var term uint64
	for _, m := range among {
		if m.Exited() {
			continue
		}
		s, err := l.Status(ctx, m)
		if err == nil && s.Leader != nil && s.Leader.Name == m.Name && s.Term >= term {
			leads, term = m, s.Term
		}
	}
	return leads, l.Except(leads)
}

// LogTails gives the end of every node's log, as an error to be joined to the one that made them interesting.
func (l *Cluster) LogTails() error {
	var all []error
	for _, m := range l.Nodes {
		if text, err := os.ReadFile(m.LogFile()); err == nil {
			lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
			all = append(all, fmt.Errorf("last log lines of %s:\n  %s", m.Name, bytes.Join(lines[max(0, len(lines)-8):], []byte("\n  "))))
		}
	}
	return errors.Join(all...)
}

// Close ends the nodes and whatever they run, each by its own process ID, and waits for that. It heeds no context: it is
// what is done when the context has ended.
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

// Restart brings a node back that was killed.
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
