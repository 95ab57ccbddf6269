package lab

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// Node is one node: its directory and addresses, and its process while it runs.
type Node struct {
	Name, Dir          string
	HTTP, Mesh, Gossip string
	Host               *Host    // nil on loopback
	Env                []string // for this node only
	BootID             string   // simulated, after a power cut
	started            atomic.Pointer[processes.Process]
}

// NewNode returns a node with its data below dir, on a host or, if that is nil, on loopback. It
// keeps its addresses when it is restarted.
func NewNode(dir, name string, host *Host) (m *Node, err error) {
	m = &Node{Name: name, Dir: filepath.Join(dir, name), Host: host}
	if host != nil {
		m.meet()
		return m, nil
	}
	for _, addr := range []*string{&m.HTTP, &m.Mesh, &m.Gossip} {
		if *addr, err = FreeAddress(); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// meet derives the node's addresses from the address of its host.
func (m *Node) meet() {
	m.HTTP = m.Host.addr + ":8000"
	m.Mesh = m.Host.addr + ":8001"
	m.Gossip = m.Host.addr + ":8002"
}

var usedAddresses sync.Map

// FreeAddress returns a free loopback address, and never the same one twice, because a stopped node
// may return to its port.
func FreeAddress() (string, error) {
	for {
		addr, err := processes.FreeAddress()
		if _, used := usedAddresses.LoadOrStore(addr, true); !used || err != nil {
			return addr, err
		}
	}
}

// AddressFlags returns the flags that make the node listen on its addresses.
func (m *Node) AddressFlags() []string {
	return []string{"--http", m.HTTP, "--mesh", m.Mesh, "--gossip", m.Gossip}
}

// Start starts a command such as "cvlab up" on the node's host, with additional variables. The
// flags may override the node's name and directory. It does not wait for the node to be ready.
func (m *Node) Start(env, command []string, flags ...string) error {
	argv := m.Host.Wrap(slices.Concat(command, []string{"--data", m.Dir, "--name", m.Name}, flags)...)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = slices.Concat(processes.Environment(), env, m.Env)
	if m.BootID != "" {
		cmd.Env = append(cmd.Env, proc.BootIDVariable+"="+m.BootID)
	}
	p, err := processes.Start(cmd, m.LogFile())
	if err != nil {
		return fmt.Errorf("%s: %w", m.Name, err)
	}
	m.started.Store(p)
	return nil
}

// Daemon returns the process that was started last, or nil if there is none.
func (m *Node) Daemon() *processes.Process { return m.started.Load() }

// Exited reports whether the node's process has exited or was never started.
func (m *Node) Exited() bool { return m.Daemon().HasEnded() }

// Kill kills a node, as in a crash, and waits for it to exit. Its jobs keep running.
func (m *Node) Kill() error { return m.Daemon().Kill() }

// LogFile returns the path of the node's log.
func (m *Node) LogFile() string { return m.Dir + ".log" }

// Log returns the node's log, which is empty before its first start.
func (m *Node) Log() string {
	text, _ := os.ReadFile(m.LogFile())
	return string(text)
}

// LogTail describes the last n lines of the log, other than those that polling causes.
func (m *Node) LogTail(n int) string {
	lines := slices.DeleteFunc(strings.Split(strings.TrimSpace(m.Log()), "\n"), func(line string) bool {
		return strings.Contains(line, "msg=request component=api method=GET")
	})
	return "last log lines of " + m.Name + ":\n  " + strings.Join(lines[max(0, len(lines)-n):], "\n  ")
}

// NewClient returns a client with the node's local token. It tries the node first, and then others.
func (m *Node) NewClient(via *http.Client, retry time.Duration, others ...*Node) (*client.Client, error) {
	token, err := datadir.ReadToken(m.Dir)
	if err != nil {
		return nil, err
	}
	o := client.Options{URL: "http://" + m.HTTP, Token: token, RetryFor: retry, HTTP: via}
	for _, f := range others {
		o.Fallback = append(o.Fallback, client.Address{URL: "http://" + f.HTTP})
	}
	c, err := client.New(o)
	if err != nil {
		return nil, fmt.Errorf("create a client for %s: %w", m.Name, err)
	}
	return c, nil
}

// Status returns the cluster status as the node sees it, without retries. via must keep its
// connections, because one per poll would inflate the node's memory.
func (m *Node) Status(ctx context.Context, via *http.Client) (api.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c, err := m.NewClient(via, 1)
	if err != nil {
		return api.ClusterStatus{}, err
	}
	return c.Cluster(ctx)
}
