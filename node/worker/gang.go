package worker

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/message"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
	"github.com/deveronica/cvlab/node/worker/internal/replica"
)

// TCP ports of experiments on several machines. Where they meet lies below the ports that Linux gives to whoever names none (from
// 32768): one of those could have the port by the time that a slow program listens. NCCL and gloo name none, so what they open for
// the ranks' data lies from there to LastPort. Nothing but the kernel's net.ipv4.ip_local_port_range can change that.
const (
	FirstPort = firstMeeting
	LastPort  = 60_999

	firstMeeting = 20_000
	lastMeeting  = 32_767
	portTries    = 1_000
)

var errNoPort = errors.New("no free TCP port between 20000 and 32767 for the rendezvous of a multi-machine run")

// gangs coordinates this machine's part of an attempt with the other parts, through the state.
type gangs struct {
	tasks   *taskTable
	replica *replica.Replica
	bootID  string
}

// meet says how the processes of an attempt come together. Rank 0 of several machines picks the port and tells it with its Start;
// the others wait for that, since what they start has to know it.
func (gs *gangs) meet(ctx context.Context, o Order, t *task) (*hook.Rendezvous, error) {
	a, self := &o.Attempt, gs.replica.ID()
	if len(a.Gang) == 0 {
		g := &hook.Rendezvous{Nodes: 1, Address: "127.0.0.1"}
		if port, err := gs.tasks.freePort(t); err == nil { // without one only those fail that need it
			g.Port = port
		}
		return g, nil
	}
	t.gathers = true
	g := &hook.Rendezvous{Nodes: len(a.Gang), Rank: a.Rank(self)}
	var err error
	if g.Rank == 0 {
		g.Port, err = gs.tasks.freePort(t)
	} else {
		done := gs.tasks.awaitOthers(a.Token)
		g.Port, err = gs.awaitPort(ctx, a.Token)
		done()
	}
	if err != nil {
		return nil, err
	}
	if g.Address, err = gs.addressOf(a.Node); err != nil {
		return nil, err
	}
	other := g.Address
	if g.Rank == 0 {
		if other, err = gs.addressOf(a.Parts()[1].Node); err != nil {
			return nil, err
		}
	}
	g.Device = deviceToward(other)
	return g, nil
}

// addressOf is where the others reach a machine.
func (gs *gangs) addressOf(node string) (string, error) {
	n := gs.replica.View().Node(node)
	if n == nil {
		return "", fmt.Errorf("node %s of this multi-machine run is unknown to this machine", node)
	}
	host, _, err := net.SplitHostPort(n.Mesh)
	if err != nil {
		return "", fmt.Errorf("find the address of node %s: %w", n.Name, err)
	}
	return host, nil
}

// freePort picks a port of this machine that nobody uses and that no other gang in hand was given.
func (ts *taskTable) freePort(t *task) (int, error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	given := map[int]bool{}
	for _, other := range ts.all {
		given[other.port] = true
	}
	for range portTries {
		port := firstMeeting + rand.IntN(lastMeeting-firstMeeting+1)
		if given[port] {
			continue
		}
		if l, err := net.Listen("tcp", ":"+strconv.Itoa(port)); err == nil {
			t.port = port
			return port, l.Close()
		}
	}
	return 0, errNoPort
}

func (ts *taskTable) setPort(t *task, port int) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t.port = port
}

// portOfTask is what an attempt tells the others; one on this machine alone has nobody to tell.
func (ts *taskTable) portOfTask(t *task) int {
	if !t.gathers {
		return 0
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return t.port
}

// awaitPort waits until rank 0 is ready.
func (gs *gangs) awaitPort(ctx context.Context, token fsm.Token) (port int, err error) {
	known := gs.replica.Await(ctx, func(v fsm.View) bool {
		if a := v.Attempt(token); a != nil {
			port = a.Port
		}
		return port != 0 || gs.replica.Ended(token)
	})
	switch {
	case !known:
		return 0, ctx.Err()
	case port == 0:
		return 0, replica.ErrClosed
	}
	return port, nil
}

// errStopped says that a gang was ended before this part of it was launched.
type errStopped struct {
	why message.Message
	as  fsm.Class
}

// Error implements error.
func (e errStopped) Error() string { return e.why.String() }

// gather returns when this machine's replica shows that all parts of an attempt are ready: before that, the whole may be taken
// back without asking anybody whether something of it runs. It gives errClosed when that has happened, and an errStopped when
// another part has failed since.
func (gs *gangs) gather(ctx context.Context, token fsm.Token) error {
	var end error
	known := gs.replica.Await(ctx, func(v fsm.View) bool {
		a := v.Attempt(token)
		if a == nil { // the replica is late, or the state has gone back
			_, _, epoch := v.Cluster()
			end = replica.ErrClosed
			return epoch > token.RecoveryEpoch
		}
		if p := a.On(gs.replica.ID()); p == nil || !p.Open() {
			end = replica.ErrClosed
			return true
		}
		end = nil
		if why, as := v.Experiment(a.Experiment).Stop(a); len(a.Gang) > 0 && as != "" {
			end = errStopped{why: why, as: as}
		}
		return a.MayLaunch(gs.replica.ID(), gs.bootID)
	})
	if !known {
		return ctx.Err()
	}
	return end
}

// deviceToward gives the network interface by which packets to another machine leave; nothing is sent.
func deviceToward(address string) string {
	conn, err := net.Dial("udp", net.JoinHostPort(address, "9"))
	if err != nil {
		return ""
	}
	defer conn.Close()
	from, ok := conn.LocalAddr().(*net.UDPAddr)
	if !ok {
		return ""
	}
	devices, err := net.Interfaces()
	if err != nil {
		return ""
	}
	for _, d := range devices {
		addresses, err := d.Addrs()
		if err != nil {
			continue
		}
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(from.IP) {
				return d.Name
			}
		}
	}
	return ""
}
