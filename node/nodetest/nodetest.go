// Package nodetest runs whole nodes inside a test: real ports on loopback, real consensus and gossip, real job processes,
// pretended GPUs.
//
// Supervisors are processes, so the test binary must be able to be one:
//
//	func TestMain(m *testing.M) {
//		if nodetest.Supervise(os.Args[1:]) {
//			return
//		}
//		os.Exit(leaks.Verify(m.Run()))
//	}
//
//	lab := nodetest.Start(t, 3)
//	id := lab.Nodes[2].Run("echo hello")      // submitted on the third machine
//	lab.Leader().Stop()                       // gracefully, as on SIGTERM
//	lab.Nodes[0].WaitStatus(id, fsm.Completed)
//
// A method that cannot do its work ends the test. Only tests import this package. Jobs outlive their node, as they should;
// a test that starts long ones must cancel them.
package nodetest

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/passes"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/rmtree"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Supervise is the test binary as a supervisor. It does that and returns true if the arguments ask for it.
func Supervise(args []string) bool {
	if len(args) == 0 || args[0] != "supervise" {
		return false
	}
	supervisor.Command(args[1:], os.Stderr)
	return true
}

// Patience is how long anything may take that should happen soon. A test machine may have little time for us.
const Patience = 60 * time.Second

// Lab is a cluster of nodes in this process.
type Lab struct {
	Nodes []*Node
	t     testing.TB
}

// Node is one machine of a Lab. It keeps its data directory when it is stopped and started again; its ports change.
type Node struct {
	t    testing.TB
	o    node.Options
	node *node.Node
	id   string
	free atomic.Pointer[int64] // see SetFreeSpace; nil for the real figure

	end     context.CancelFunc // nil while it does not run
	running sync.WaitGroup
	err     error
}

// Start founds a cluster with n nodes, n at least 1, each with one pretended GPU and two CPU slots unless change says
// otherwise, and waits until as many vote as should. Everything is ended with the test.
func Start(t testing.TB, n int, change ...func(i int, o *node.Options)) *Lab {
	t.Helper()
	l := &Lab{t: t}
	for i := range n {
		dir := t.TempDir()
		// Copies of datasets are read-only. TempDir's own cleanup reports what remains.
		t.Cleanup(func() { _ = rmtree.Remove(dir) })
		m := &Node{t: t}
		o := node.Options{
			DataDir: filepath.Join(dir, "data"), Name: fmt.Sprintf("m%d", i+1), ClusterName: "lab", Accounts: fsm.AccountOfNode, Advertise: "127.0.0.1",
			HTTP: "127.0.0.1:0", Mesh: "127.0.0.1:0", Gossip: "127.0.0.1:0", SimulatedGPUs: 1, CPUSlots: 2,
			Supervisor: []string{proc.Executable, "supervise"}, Version: "test", DiskMeter: m.measureDisk, Passes: &passes.Control{},
			Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelInfo})).With("machine", i+1),
		}
		for _, c := range change {
			c(i, &o)
		}
		if i > 0 {
			token, err := l.Nodes[0].node.JoinToken(t.Context(), 1)
			if err != nil {
				t.Fatal(err)
			}
			o.Join, o.JoinToken = l.Nodes[0].welcome().Mesh, token
		}
		m.o = o
		l.Nodes = append(l.Nodes, m)
		t.Cleanup(m.cleanup)
		m.Start()
	}
	l.waitVoters(min(5, n-(n+1)%2))
	return l
}

func (l *Lab) waitVoters(want int) {
	l.t.Helper()
	wait(l.t, fmt.Sprintf("%d voters", want), func(ctx context.Context) (string, bool) {
		s, err := l.Nodes[0].Client().Cluster(ctx)
		return fmt.Sprintf("%d, %v", s.Voters, err), err == nil && s.Voters == want && s.Leader != nil && len(s.Nodes) == len(l.Nodes)
	})
}

// Leader gives the node that leads, as a running node knows it, waiting until there is one.
func (l *Lab) Leader() *Node {
	l.t.Helper()
	var leader *Node
	wait(l.t, "a leader", func(ctx context.Context) (string, bool) {
		for _, asked := range l.Nodes {
			if asked.end == nil {
				continue
			}
			s, err := asked.Client().Cluster(ctx)
			if err != nil || s.Leader == nil {
				return fmt.Sprint(err), false
			}
			for _, m := range l.Nodes {
				if m.id == s.Leader.ID && m.end != nil {
					leader = m
				}
			}
			return s.Leader.Name, leader != nil
		}
		return "no node runs", false
	})
	return leader
}

// Other gives a node that runs and is not m.
func (l *Lab) Other(m *Node) *Node {
	l.t.Helper()
	for _, o := range l.Nodes {
		if o != m && o.end != nil {
			return o
		}
	}
	l.t.Fatal("no other node runs")
	return nil
}

// Start starts a node that does not run and waits until it knows a leader.
func (m *Node) Start() {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	n, err := node.New(ctx, m.o)
	if err != nil {
		m.t.Fatalf("start %s: %v", m.o.Name, err)
	}
	running, end := context.WithCancel(context.Background())
	m.node, m.end, m.err = n, end, nil
	m.running.Go(func() { m.err = n.Run(running) })
	r, err := datadir.ReadRunning(m.o.DataDir)
	if err != nil {
		m.t.Fatalf("start %s: %v", m.o.Name, err)
	}
	if m.id != "" && m.id != r.Node {
		m.t.Fatalf("%s came back as another node: %s, before %s", m.o.Name, r.Node, m.id)
	}
	m.id = r.Node
	m.welcome()
}

// Stop ends the node as SIGTERM would; its jobs go on.
func (m *Node) Stop() {
	m.t.Helper()
	if m.end == nil {
		m.t.Fatalf("%s does not run", m.o.Name)
	}
	m.cleanup()
}

func (m *Node) cleanup() {
	if m.end == nil {
		return
	}
	m.end()
	m.running.Wait()
	m.end = nil
	if m.err != nil {
		m.t.Errorf("%s ended with: %v", m.o.Name, m.err)
	}
	m.wantClosed()
}

// wantClosed holds every test to what other accounts of a machine may read of a data directory, which they can pass through: the data sets.
func (m *Node) wantClosed() {
	entries, err := os.ReadDir(m.o.DataDir)
	if err != nil {
		m.t.Error(err)
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || e.Name() == "data" || e.Name() == worker.PythonDir || (e.Name() == worker.RunsDir || e.Name() == worker.PeopleDir) && info.Mode().Perm() == 0o711 {
			continue // the data sets, what all runs' Python reads, and the ways of people to their own
		}
		if info.Mode()&0o077 != 0 {
			m.t.Errorf("%s leaves %s open to others: %s", m.o.Name, e.Name(), info.Mode())
		}
	}
}

func (m *Node) welcome() node.Banner {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	w, err := m.node.Banner(ctx)
	if err != nil {
		m.t.Fatalf("wait for a leader of %s: %v", m.o.Name, err)
	}
	return w
}

// ID is the node's identity.
func (m *Node) ID() string { return m.id }

// Name is the node's label.
func (m *Node) Name() string { return m.o.Name }

// DataDir is where the node keeps everything.
func (m *Node) DataDir() string { return m.o.DataDir }

// URL is the address of the node's API.
func (m *Node) URL() string { return m.node.URL() }

// Client speaks to this node as a program of its own machine does.
func (m *Node) Client() *client.Client {
	m.t.Helper()
	token, err := datadir.ReadToken(m.o.DataDir)
	if err != nil {
		m.t.Fatal(err)
	}
	c, err := client.New(client.Options{URL: m.node.URL(), Token: token, RetryFor: Patience})
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

// Run submits a shell command that wants one GPU, on this node, and gives the experiment's number.
func (m *Node) Run(script string) uint64 {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	one := 1
	added, err := m.Client().Add(ctx, api.AddRequest{Command: []string{"sh", "-c", script}, GPUs: &one})
	if err != nil || len(added.Experiments) != 1 {
		m.t.Fatalf("submit on %s: %d experiments, %v", m.o.Name, len(added.Experiments), err)
	}
	return added.Experiments[0].ID
}

// View is this node's replica of the state.
func (m *Node) View() fsm.View { return m.node.Member().State().View() }

// Propose has a command applied in a person's name, past the API and its checks.
func (m *Node) Propose(by string, c fsm.Command) fsm.Result {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	r, err := m.node.Member().Propose(ctx, fsm.Entry{By: by, At: time.Now().UTC(), Command: c})
	if err != nil || r.Refused() {
		m.t.Fatalf("propose %s on %s: %s, %v", c.Kind(), m.o.Name, r.Message, err)
	}
	return r
}

// WaitStatus waits until this node knows an experiment in a status, and gives it.
func (m *Node) WaitStatus(id uint64, want fsm.Status) api.Detail {
	m.t.Helper()
	var d api.Detail
	wait(m.t, fmt.Sprintf("experiment %d to be %s", id, want), func(ctx context.Context) (string, bool) {
		var err error
		d, err = m.Client().Get(ctx, id)
		return fmt.Sprintf("%s on %q, %s%s, %v", d.Status, d.Node, d.Reason, d.Message, err), err == nil && d.Status == want
	})
	return d
}

// Output reads what an experiment has printed so far, through this node.
func (m *Node) Output(id uint64) string {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	r, err := m.Client().Logs(ctx, id, client.LogOptions{})
	if err != nil {
		m.t.Fatalf("read the output of %d on %s: %v", id, m.o.Name, err)
	}
	defer r.Close()
	var b strings.Builder
	if _, err := io.Copy(&b, r); err != nil {
		m.t.Fatalf("read the output of %d on %s: %v", id, m.o.Name, err)
	}
	return b.String()
}

// wait looks again and again until ok, and says what was there last when it was in vain.
func wait(t testing.TB, what string, look func(ctx context.Context) (now string, ok bool)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	start := time.Now()
	for {
		now, ok := look(ctx)
		if ok {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("waited %s in vain for %s; there is: %s", Patience, what, now)
		case <-time.After(backoff.Interval(start)):
		}
	}
}
