// Package peertest runs peer servers and clients over an in-memory network in fake time.
package peertest

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cluster/membership"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/internal/fixture"
	"github.com/deveronica/cvlab/node/internal/peer"
)

// Network is the mesh in memory: who is dialled gets one end of a pipe that knows who dialled.
type Network struct {
	mu    sync.Mutex
	ports map[string]*port
	dials int
	Cut   map[[2]string]bool // who cannot dial whom, and does not notice
}

func (n *Network) listen(id string) *port {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[id] = &port{conns: make(chan net.Conn), done: make(chan struct{})}
	return n.ports[id]
}

// LostDial is how long a connection is tried that nobody answers.
const LostDial = 10 * time.Second

// from is how a node dials others.
func (n *Network) from(self string) peer.Dialer {
	return func(ctx context.Context, id string) (net.Conn, error) {
		n.mu.Lock()
		n.dials++
		to := n.ports[id]
		cut := n.Cut[[2]string{self, id}]
		n.mu.Unlock()
		if cut {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(LostDial):
				return nil, errors.New("no answer")
			}
		}
		if to == nil {
			return nil, errors.New("no such node")
		}
		near, far := net.Pipe()
		select {
		case to.conns <- &named{far, self}:
		case <-to.done:
			far.Close()
		}
		return near, nil
	}
}

// Dials returns how many connections have been attempted.
func (n *Network) Dials() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dials
}

// port is the listener of one node.
type port struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *port) Close() error   { p.once.Do(func() { close(p.done) }); return nil }
func (p *port) Addr() net.Addr { return &net.UnixAddr{} }

type named struct {
	net.Conn
	who string
}

func whoOf(c net.Conn) string {
	if n, ok := c.(*named); ok {
		return n.who
	}
	return ""
}

// Member is what a node knows of who leads, with what the nodes said of themselves.
type Member struct {
	*fixture.Replica
	id      string
	mu      sync.Mutex
	leader  string
	changed chan struct{}
	Heard   []membership.Health
}

// NewMember returns the member id, which considers leader the leader.
func NewMember(f *fixture.Replica, id, leader string) *Member {
	return &Member{Replica: f, id: id, leader: leader, changed: make(chan struct{})}
}

func (l *Member) ID() string                                 { return l.id }
func (l *Member) State() *fsm.State                          { return l.Replica.State }
func (l *Member) Health() []membership.Health                { return l.Heard }
func (l *Member) Follows(string) bool                        { return true }
func (l *Member) Unavailable() []cluster.Unavailable         { return nil }
func (l *Member) Now() time.Time                             { return time.Now().UTC() }
func (l *Member) WrongClocks() map[string]cluster.WrongClock { return nil }

func (l *Member) Leader() (string, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader, l.leader != ""
}

func (l *Member) LeaderChanged() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// Elect changes the leader and waits until all goroutines have reacted.
func (l *Member) Elect(id string) {
	l.mu.Lock()
	l.leader = id
	close(l.changed)
	l.changed = make(chan struct{})
	l.mu.Unlock()
	synctest.Wait()
}

// Lab is a network with nodes that answer, in fake time.
type Lab struct {
	T       *testing.T
	Ctx     context.Context
	Net     *Network
	Running sync.WaitGroup
	peers   []*peer.Client
}

// Run calls do with a new Lab in fake time, and stops its servers afterwards.
func Run(t *testing.T, do func(t *testing.T, m *Lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		m := &Lab{T: t, Ctx: ctx, Net: &Network{ports: map[string]*port{}}}
		defer m.Running.Wait()
		defer func() {
			for _, p := range m.peers {
				p.Close()
			}
		}()
		defer cancel()
		do(t, m)
	})
}

// Client returns a client that dials as the node id.
func (m *Lab) Client(id string) *peer.Client {
	p := peer.NewClient(m.Net.from(id), fixture.Quiet())
	m.peers = append(m.peers, p)
	return p
}

// Serve lets a node answer the others.
func (m *Lab) Serve(id string, mount func(*http.ServeMux)) {
	mux := http.NewServeMux()
	mount(mux)
	s := &peer.Server{Handler: mux, Identify: whoOf, Logger: fixture.Quiet()}
	l := m.Net.listen(id)
	m.Running.Go(func() {
		if err := s.Run(m.Ctx, l); err != nil {
			m.T.Errorf("%s ended with: %v", id, err)
		}
	})
	synctest.Wait()
}

// Mute accepts, answers a header if it is asked to, and then says nothing.
func (m *Lab) Mute(id string, header bool) {
	l := m.Net.listen(id)
	m.Running.Go(func() {
		<-m.Ctx.Done()
		l.Close()
	})
	m.Running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			m.Running.Go(func() {
				defer c.Close()
				r := bufio.NewReader(c)
				if _, err := http.ReadRequest(r); err != nil {
					return
				}
				if header {
					_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
				}
				_, _ = io.Copy(io.Discard, r) // until the other one gives up
			})
		}
	})
}
