package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/ui/api"
)

// nodeFaults selects, kills, pauses, wipes and restarts the nodes of a cluster.
type nodeFaults struct{ l *lab.Cluster }

// reboot kills and restarts a node.
func (nf *nodeFaults) reboot(ctx context.Context, m *lab.Node) {
	nf.l.Must(m.Kill())
	nf.l.Restart(m)
	nf.l.WaitHealthy(ctx)
}

// repair kills the node if it is running, and restores the previous contents of its files.
func (nf *nodeFaults) repair(m *lab.Node, before string) error {
	if !m.Exited() {
		if err := m.Kill(); err != nil {
			return err
		}
	}
	return restoreFiles(before, m.Dir)
}

// care is a policy for restarting nodes that exit on their own, as systemd does.
type care struct {
	pause   time.Duration // delay before the restart
	setting string        // hidden setting for the restarted node
}

// systemd returns the restart policy of the unit that cvlab installs.
func systemd() care { return care{pause: time.Second} }

// supervise restarts nodes that exit while f runs. It returns the number of restarts.
func (nf *nodeFaults) supervise(ctx context.Context, how care, f func()) (restarts int) {
	var mu sync.Mutex
	caring, stop := context.WithCancel(ctx)
	var g sync.WaitGroup
	for _, m := range nf.l.Nodes {
		g.Go(func() {
			for caring.Err() == nil {
				if m.Exited() {
					// If canceled, still restart before leaving the loop.
					_ = backoff.Sleep(caring, how.pause)
					nf.restartWith(m, how.setting)
					mu.Lock()
					restarts++
					mu.Unlock()
				}
				_ = backoff.Sleep(caring, 20*time.Millisecond)
			}
		})
	}
	g.Go(func() { defer stop(); f() })
	nf.l.Wait(&g)
	return restarts
}

// workers returns n nodes other than the leader, non-voters first.
func (nf *nodeFaults) workers(ctx context.Context, n int) []*lab.Node {
	leads, others := nf.l.Leader(ctx)
	s, err := nf.l.Status(ctx, leads)
	nf.l.Mustf(err, "list the voters")
	votes := map[string]int{}
	for _, x := range s.Nodes {
		if x.Role != "learner" {
			votes[x.Name] = 1
		}
	}
	slices.SortStableFunc(others, func(x, y *lab.Node) int { return cmp.Compare(votes[x.Name], votes[y.Name]) })
	return others[:n]
}

// freeze pauses a node's process and returns a function that resumes it.
func (nf *nodeFaults) freeze(m *lab.Node) (goOn func()) {
	p := m.Daemon().Process
	nf.l.Mustf(p.Signal(syscall.SIGSTOP), "pause %s", m.Name)
	return func() { nf.l.Fail(p.Signal(syscall.SIGCONT)) }
}

// powerOff kills all processes on the given machines and discards their unsynced writes.
func (nf *nodeFaults) powerOff(ctx context.Context, nodes ...*lab.Node) {
	nf.cutPower(ctx, powerloss.AllUnsynced, nodes...)
}

// cutPower is like powerOff, but loss specifies which writes are discarded.
func (nf *nodeFaults) cutPower(ctx context.Context, loss powerloss.Loss, nodes ...*lab.Node) {
	var cut sync.WaitGroup
	for _, m := range nodes {
		cut.Go(func() { nf.l.Must(m.Kill()) })
	}
	nf.l.Wait(&cut)
	nf.l.Until(ctx, workload.StartTimeout, "the machines' processes to exit", func() bool {
		return !slices.ContainsFunc(nodes, func(m *lab.Node) bool {
			nf.killSupervisors(m) // on every poll: one may have been starting
			return len(processes.Supervisors(m.Dir)) > 0
		})
	})
	for _, m := range nodes {
		nf.l.Must(nf.l.Options.Disks.Of(m).Power.Cut(loss))
	}
}

// powerOn starts machines with a new boot ID.
func (nf *nodeFaults) powerOn(nodes ...*lab.Node) {
	for _, m := range nodes {
		m.BootID = fmt.Sprintf("00000000-0000-4000-8000-%012x", rand.Uint64N(1<<48))
		nf.l.Restart(m)
	}
}

// restartWith restarts a node with a hidden setting, which lasts only until the next restart.
func (nf *nodeFaults) restartWith(m *lab.Node, setting string) {
	if !m.Exited() {
		nf.l.Must(m.Kill())
	}
	if setting != "" {
		m.Env = []string{setting}
		defer func() { m.Env = nil }()
	}
	nf.l.Restart(m)
}

// killSupervisors kills all supervisors of a node.
func (nf *nodeFaults) killSupervisors(m *lab.Node) {
	for _, pid := range processes.Supervisors(m.Dir) {
		nf.l.Must(processes.SignalSupervisor(pid, m.Dir, unix.SIGKILL))
	}
}

// wipe deletes all data of a stopped node.
func (nf *nodeFaults) wipe(m *lab.Node) {
	nf.l.Mustf(errors.Join(os.RemoveAll(m.Dir), os.Mkdir(m.Dir, 0o700)), "wipe %s", m.Name)
}

// idOf returns the node ID of m, as reported by ask.
func (nf *nodeFaults) idOf(ctx context.Context, ask, m *lab.Node) string {
	s, err := nf.l.Status(ctx, ask)
	nf.l.Mustf(err, "look up the ID of %s", m.Name)
	i := slices.IndexFunc(s.Nodes, func(n api.ClusterNode) bool { return n.HTTP == m.HTTP })
	if i < 0 {
		nf.l.Must(fmt.Errorf("look up the ID of %s: not a member", m.Name))
	}
	return s.Nodes[i].ID
}
