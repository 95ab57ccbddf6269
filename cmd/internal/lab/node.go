package lab

import (
	"sync/atomic"

	"github.com/deveronica/cvlab/executor/lib/processes"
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

// meet derives the node's addresses from the address of its host.
func (m *Node) meet() {
	m.HTTP, m.Mesh, m.Gossip = m.Host.addr+":8000", m.Host.addr+":8001", m.Host.addr+":8002"
}

// Daemon returns the process that was started last, or nil if there is none.
func (m *Node) Daemon() *processes.Process { return m.started.Load() }

// LogFile returns the path of the node's log.
func (m *Node) LogFile() string { return m.Dir + ".log" }

// Exited reports whether the node's process has exited or was never started.
func (m *Node) Exited() bool { return m.started.Load().HasEnded() }

// Kill kills a node, as in a crash, and waits for it to exit. Its jobs keep running.
func (m *Node) Kill() error { return m.started.Load().Kill() }
