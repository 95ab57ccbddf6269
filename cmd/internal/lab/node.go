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
	Env                []string // of this node alone
	BootID             string   // simulated, after a power cut
	started            atomic.Pointer[processes.Process]
}

// meet says where a host's node is reached.
func (m *Node) meet() {
	m.HTTP, m.Mesh, m.Gossip = m.Host.addr+":8000", m.Host.addr+":8001", m.Host.addr+":8002"
}

// Daemon returns the process that was started last, or nil if there is none.
func (m *Node) Daemon() *processes.Process { return m.started.Load() }

// LogFile returns the path of the node's log.
func (m *Node) LogFile() string { return m.Dir + ".log" }

// Exited says whether the node's process is gone; one that was never started is.
func (m *Node) Exited() bool { return m.started.Load().HasEnded() }

// Kill ends a node as a crash would, and waits for that. What it runs goes on.
func (m *Node) Kill() error { return m.started.Load().Kill() }
