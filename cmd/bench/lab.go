package main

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
	"sync/atomic"
	"time"

	"github.com/deveronica/cvlab/executor/lib/bootid"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// labOptions say what cluster to start.
type labOptions struct {
	program string // the cvlab to measure
	dir     string // for data directories and logs; exists and is empty
	nodes   int    // 1, 3 or 5
	gpus    int    // simulated, on each
	args    []string
	env     []string     // for every node, KEY=VALUE
	hosts   *hosts       // a network of the nodes' own; nil is loopback
	finds   bool         // the nodes are not told the addresses of their hosts
	http    *http.Client // shared by all clients; nil gives each its own
	disks   *disks       // where data directories lie; nil is dir
}

// lab is a cluster of real node processes on this computer. Whoever starts one must end it.
type lab struct {
	*trial // what is done to it now
	o      labOptions
	nodes  []*member
}

// member is one node: its directory and addresses, and its process while it runs.
type member struct {
	name, dir          string
	http, mesh, gossip string
	host               *host    // nil on loopback
	env                []string // of this node alone
	bootID             string   // simulated, after a power cut
	started            atomic.Pointer[processes.Process]
}

// startLimit bounds the start of a whole cluster; a voter must be steady for 2 s before it votes.
const startLimit = 90 * time.Second

// startLab starts the nodes and waits until all of them vote, are heard and have their GPUs. On an error it ends what it
// started and adds what the nodes said.
func startLab(ctx context.Context, o labOptions) (*lab, error) {
	l := &lab{o: o}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	if err := l.try(ctx, l.start); err != nil {
		err = errors.Join(err, l.lastWords())
		return nil, errors.Join(err, l.end())
	}
	return l, nil
}

// try does something to the cluster and gives what went wrong.
func (l *lab) try(ctx context.Context, f func(context.Context)) error {
	l.trial = &trial{}
	return l.run(ctx, f)
}

func (l *lab) start(ctx context.Context) {
	for i := range l.o.nodes {
		l.nodes = append(l.nodes, l.member(i))
	}
	first := l.nodes[0]
	l.launch(first, "up", "--cluster-name", "bench")
	l.must(l.waitLed(ctx, first))
	for _, m := range l.nodes[1:] {
		l.join(ctx, m, first)
	}
	l.waitWhole(ctx)
}

// invite makes a join token and leaves it beside the directory of the node that is to join.
func (l *lab) invite(ctx context.Context, m, by *member) {
	token, err := l.client(by).CreateToken(ctx, api.TokenRequest{Kind: fsm.AccessJoin, Uses: 1})
	l.mustf(err, "make a join token")
	l.mustf(os.WriteFile(m.dir+".token", []byte(token.Token), 0o600), "hand out the join token")
}

// join starts a node that joins by another one.
func (l *lab) join(ctx context.Context, m, by *member) {
	l.invite(ctx, m, by)
	l.launch(m, "join", by.mesh, "--token-file", m.dir+".token")
}

func (l *lab) member(i int) *member {
	m := &member{name: "m" + strconv.Itoa(i+1)}
	m.dir = filepath.Join(l.o.dir, m.name)
	l.mustf(os.Mkdir(m.dir, 0o700), "make the directory of %s", m.name)
	l.must(l.o.disks.attach(m.dir))
	if l.o.hosts != nil {
		m.host = l.o.hosts.all[i]
		m.meet()
		return m
	}
	// A node that is killed and started again must come back under the same addresses, so they are chosen here.
	for _, where := range []*string{&m.http, &m.mesh, &m.gossip} {
		addr, err := processes.FreeAddress()
		l.must(err)
		*where = addr
	}
	return m
}

// meet says where a host's node is reached.
func (m *member) meet() {
	m.http, m.mesh, m.gossip = m.host.addr+":8000", m.host.addr+":8001", m.host.addr+":8002"
}

// launch starts a node's process; it does not wait for it to be of use.
func (l *lab) launch(m *member, command string, more ...string) {
	args := append([]string{command}, more...)
	args = append(args, "--data", m.dir, "--name", m.name, "--end-with-parent")
	if !l.o.finds {
		args = append(args, "--http", m.http, "--mesh", m.mesh, "--gossip", m.gossip)
	}
	if l.o.gpus > 0 {
		args = append(args, "--sim-gpus", strconv.Itoa(l.o.gpus))
	}
	if m.host != nil {
		args = append(args, "--plain-http")
	}
	if m.host != nil && !l.o.finds {
		args = append(args, "--advertise", m.host.addr)
	}
	args = append(append([]string{l.o.program}, args...), l.o.args...)
	if m.host != nil {
		args = append([]string{"ip", "netns", "exec", m.host.space}, args...) // it execs: the process stays ours
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = slices.Concat(processes.Environment(), l.o.env, m.env)
	if m.bootID != "" {
		cmd.Env = append(cmd.Env, bootid.TestVariable+"="+m.bootID)
	}
	p, err := processes.Start(cmd, m.log())
	l.mustf(err, "%s", m.name)
	m.started.Store(p)
}

func (m *member) log() string { return m.dir + ".log" }

// ended says whether the node's process is gone; one that was never started is.
func (m *member) ended() bool { return m.started.Load().HasEnded() }

// kill ends a node as a crash would, and waits for that. What it runs goes on.
func (m *member) kill() error { return m.started.Load().Kill() }

// client makes a client that asks m first and then the others given, with the token of m's own machine.
func (l *lab) client(m *member, others ...*member) *client.Client {
	c, err := l.clientFor(l.o.http, 0, m, others...)
	l.must(err)
	return c
}

// once makes a client that asks m and does not repeat.
func (l *lab) once(m *member) *client.Client {
	c, err := l.clientFor(l.o.http, 1, m)
	l.must(err)
	return c
}

func (l *lab) clientFor(via *http.Client, retry time.Duration, m *member, others ...*member) (*client.Client, error) {
	token, err := datadir.ReadToken(m.dir)
	if err != nil {
		return nil, err
	}
	o := client.Options{URL: "http://" + m.http, Token: token, RetryFor: retry, HTTP: via}
	for _, f := range others {
		o.Fallback = append(o.Fallback, client.Address{URL: "http://" + f.http})
	}
	c, err := client.New(o)
	if err != nil {
		return nil, fmt.Errorf("make a client of %s: %w", m.name, err)
	}
	return c, nil
}

// asker makes plain requests.
func (l *lab) asker() *http.Client {
	if l.o.http != nil {
		return l.o.http
	}
	return http.DefaultClient
}

// see asks one node how it sees the cluster.
func (l *lab) see(ctx context.Context, m *member) (api.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	c, err := l.clientFor(l.asker(), 1, m) // a connection for each look would count as the node's memory
	if err != nil {
		return api.ClusterStatus{}, err
	}
	return c.Cluster(ctx)
}

func (l *lab) waitLed(ctx context.Context, m *member) error {
	return processes.Until(ctx, m.name+" to have a leader", func() (bool, error) {
		if m.ended() {
			return false, fmt.Errorf("%s has ended by itself", m.name)
		}
		s, err := l.see(ctx, m)
		return err == nil && s.Leader != nil, nil
	})
}

// waitWhole waits until every node names the same leader, votes and has applied what the others have, and the leader
// hears all of them with their GPUs: the state every measurement begins in.
func (l *lab) waitWhole(ctx context.Context) {
	l.until(ctx, startLimit, fmt.Sprintf("%d nodes to be whole", len(l.nodes)), func() bool {
		for _, m := range l.nodes {
			l.lives(m)
		}
		return l.whole(ctx)
	})
}

// lives ends the trial if a node has ended.
func (l *lab) lives(m *member) {
	if m.ended() {
		l.must(fmt.Errorf("%s has ended by itself", m.name))
	}
}

// wantedVoters is how many of n nodes vote when all is well: 1, 1, 3, 3, 5, 5, 5 …
func wantedVoters(n int) int { return min(n-(n+1)%2, 5) }

func (l *lab) whole(ctx context.Context) bool { return l.wholeWithin(ctx, 0) }

// waitWholeBusy is waitWhole while clients submit: replicas may be some entries apart.
func (l *lab) waitWholeBusy(ctx context.Context) {
	l.until(ctx, startLimit, fmt.Sprintf("%d busy nodes to be whole", len(l.nodes)), func() bool { return l.wholeWithin(ctx, 200) })
}

// wholeWithin says whether all is well and no two nodes are more than so many entries apart.
func (l *lab) wholeWithin(ctx context.Context, apart uint64) bool {
	var first api.ClusterStatus
	for i, m := range l.nodes {
		s, err := l.see(ctx, m)
		if err != nil || s.Leader == nil || s.Voters != wantedVoters(len(l.nodes)) {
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
		if s.Leader.ID != first.Leader.ID || max(s.Index, first.Index)-min(s.Index, first.Index) > apart || len(s.Nodes) != len(l.nodes) {
			return false
		}
	}
	devices, err := l.once(l.nodes[0]).Devices(ctx)
	active := 0
	for _, d := range devices {
		if d.State == "active" && len(d.GPUs) == l.o.gpus {
			active++
		}
	}
	return err == nil && active == len(l.nodes)
}

// leader gives the node that leads and the others; it waits a little while nobody leads.
func (l *lab) leader(ctx context.Context) (leads *member, others []*member) {
	return l.leaderAmong(ctx, l.nodes)
}

// leaderAmong waits for a leader among some nodes.
func (l *lab) leaderAmong(ctx context.Context, some []*member) (leads *member, others []*member) {
	l.until(ctx, leaderLimit, "somebody to lead", func() bool {
		leads, others = l.led(ctx, some)
		return leads != nil
	})
	return leads, others
}

// leaderLimit bounds the wait for a leader where there should be one.
const leaderLimit = 20 * time.Second

// except gives the nodes without some.
func (l *lab) except(some ...*member) []*member {
	return slices.DeleteFunc(slices.Clone(l.nodes), func(m *member) bool { return slices.Contains(some, m) })
}

// led gives the node that leads by what it says itself, so that nobody who was killed or cut off is taken for it.
func (l *lab) led(ctx context.Context, among []*member) (leads *member, others []*member) {
	var term uint64
	for _, m := range among {
		if m.ended() {
			continue
		}
		s, err := l.see(ctx, m)
		if err == nil && s.Leader != nil && s.Leader.Name == m.name && s.Term >= term {
			leads, term = m, s.Term
		}
	}
	return leads, l.except(leads)
}

// lastWords gives the end of every node's log, as an error to be joined to the one that made them interesting.
func (l *lab) lastWords() error {
	var all []error
	for _, m := range l.nodes {
		if text, err := os.ReadFile(m.log()); err == nil {
			lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
			all = append(all, fmt.Errorf("%s said last:\n  %s", m.name, bytes.Join(lines[max(0, len(lines)-8):], []byte("\n  "))))
		}
	}
	return errors.Join(all...)
}

// end ends the nodes and whatever they run, each by its own process ID, and waits for that. It heeds no context: it is
// what is done when the context has ended.
func (l *lab) end() error {
	l.o.disks.mend()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var running []*processes.Process
	for _, m := range l.nodes {
		if p := m.started.Load(); p != nil {
			running = append(running, p)
		}
	}
	processes.Stop(ctx, running...)
	return errors.Join(processes.EndSupervisors(l.o.dir), l.o.disks.detach())
}
