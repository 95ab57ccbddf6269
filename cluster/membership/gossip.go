package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// maxMeta is well below memberlist's limit of 512 bytes, above which it panics.
const maxMeta = 300

// Description is the metadata that every node continuously gossips about itself.
type Description struct {
	Mesh string `json:"m"`
	// Gossip is the node's gossip address. It is empty while the node's name does not resolve.
	Gossip  string `json:"g,omitempty"`
	Version string `json:"v,omitempty"`
	Epoch   uint64 `json:"e"`
	// State is the range of state versions that the node's binary supports.
	State StateRange `json:"s,omitzero"`
}

// Gossip wraps this node's memberlist and its incoming and outgoing messages. Set Self, Clocks and
// Outlive before calling Open.
type Gossip struct {
	log        *slog.Logger
	Bound      net.Addr
	transport  *transport
	list       *memberlist.Memberlist
	listLog    *log.Logger
	queue      *memberlist.TransmitLimitedQueue
	Health     *HealthTable
	in         chan []byte
	Duplicates *DuplicateAlarms
	Clocks     *Clocks
	Self       string
	// Outlive is called with the number of each report that others attribute to this node. It may
	// be newer than any that this process has sent.
	Outlive func(start, seq uint64)

	mu      sync.Mutex
	members map[string]SeenNode
	changed chan struct{}
	about   []byte
	told    string // the gossip address in about
	removed func(node string) bool
	dropped int
	// moved holds the members that have moved but still have connections to their old addresses.
	// MovesChanged holds a value while there are any.
	moved        map[string]string
	MovesChanged chan struct{}
}

// SeenNode is the latest information from gossip about one node.
type SeenNode struct {
	node  memberlist.Node
	About Description
	Alive bool
	Since time.Time
	// disputed is set if the node has restarted at another address; see dispute.
	disputed bool
}

// BindGossip binds the TCP and UDP port before anything else is known, so that the node can
// announce its address.
func BindGossip(addr string, log *slog.Logger) (*Gossip, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", addr, err)
	}
	ip, err := ResolveIP(host)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", addr, err)
	}
	port, err := strconv.Atoi(portText)
	if err != nil {
		return nil, fmt.Errorf("gossip address %q: %w", addr, err)
	}
	log = log.With("part", "gossip")
	var wire *transport
	// A port that is free for TCP may be in use for UDP. With port 0, a retry gets another port.
	for try := 0; ; try++ {
		if wire, err = listen(ip, port, log); err == nil {
			break
		}
		if port != 0 || try == 9 {
			return nil, fmt.Errorf("listen for gossip on %s: %w; another cvlab or Triton (ports 8000 to 8002) may be using the port; choose another with --gossip", addr, err)
		}
	}
	return &Gossip{
		log: log, transport: wire, Bound: &net.TCPAddr{IP: ip, Port: wire.port()},
		Duplicates: newDuplicateAlarms(), Health: newHealthTable(), in: make(chan []byte, 1024), members: map[string]SeenNode{}, changed: make(chan struct{}),
		moved: map[string]string{}, MovesChanged: make(chan struct{}, 1),
	}, nil
}

func ResolveIP(host string) (net.IP, error) {
	if host == "" {
		return net.IPv4zero, nil
	}
	a, err := net.ResolveIPAddr("ip", host)
	if err != nil {
		return nil, err
	}
	return a.IP, nil
}

// GossipTuning holds the memberlist timers that tests shorten.
type GossipTuning struct {
	// Probe is how often one other member is probed: 1 s. SuspicionMult stays at memberlist's
	// default of 4, because training saturates CPUs and a slow node is not dead.
	Probe time.Duration
	// Interval is how often queued broadcasts are sent: 200 ms.
	Interval time.Duration
	// PushPull is how often the full state is exchanged with one member: 15 s.
	PushPull time.Duration
	// ForgetDead is how long a dead member still receives gossip before it is forgotten: 60 s. The
	// periodic rejoin finds it again.
	ForgetDead time.Duration
}

// GossipOptions configures how a node participates in gossip.
type GossipOptions struct {
	Node    string // never the host name: cloned images collide
	Cluster ClusterFile
	Tuning  GossipTuning
	// About is the node's gossiped description, and Address is its gossip address as host:port.
	About   Description
	Address string
	// Removed reports whether a node was removed from the cluster.
	Removed func(node string) bool
}

// Open creates the memberlist and starts its goroutines.
func (g *Gossip) Open(o GossipOptions) error {
	// memberlist breaks without its own node.
	g.removed = func(node string) bool { return node != o.Node && o.Removed(node) }
	if err := g.describe(o.About); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	host, portText, err := net.SplitHostPort(o.Address)
	if err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	ip, err := ResolveIP(host)
	if err != nil { // the name may resolve once the network is up
		g.log.Warn("other nodes may not reach this machine until its name resolves", "name", host, "error", err)
		ip = net.ParseIP(likelyAddress())
	}
	config := gossipConfig(o)
	config.AdvertiseAddr = ip.String()
	if config.AdvertisePort, err = strconv.Atoi(portText); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	if config.Keyring, err = memberlist.NewKeyring(o.Cluster.GossipKeys, o.Cluster.GossipKeys[0]); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	g.listLog = newGossipLog(g.log)
	g.transport.now = g.whereNow
	config.Transport = g.transport
	config.Logger = g.listLog
	d := delegate{g}
	config.Delegate = d
	config.Events = d
	config.Conflict = d
	config.Alive = d
	config.Ping = d
	g.queue = &memberlist.TransmitLimitedQueue{NumNodes: g.count, RetransmitMult: config.RetransmitMult}
	if g.list, err = memberlist.Create(config); err != nil {
		return fmt.Errorf("open gossip: %w", err)
	}
	g.transport.serve()
	return nil
}

func gossipConfig(o GossipOptions) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	t := o.Tuning
	c.Name = o.Node
	c.Label = o.Cluster.ID // keeps clusters apart if an address is reused
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	c.RequireNodeNames = true
	// By default, memberlist rejects a node that returns at a new address until it has forgotten
	// the node. 2 s after its death is enough: a name here is the hash of a key, so only a copied
	// data directory could claim another node's name, and the mesh verifies the key.
	c.DeadNodeReclaimTime = 2 * time.Second
	c.GossipToTheDeadTime = t.ForgetDead
	c.ProbeInterval = t.Probe
	c.GossipInterval = t.Interval
	c.PushPullInterval = t.PushPull
	c.ProbeTimeout = min(c.ProbeTimeout, t.Probe/2)
	c.TCPTimeout = 5 * time.Second
	c.UDPBufferSize = 1200 // avoids fragmentation over WireGuard or a VPN
	c.EnableCompression = false
	c.HandoffQueueDepth = 4096
	return c
}

// Run processes the messages received from memberlist, whose own goroutines must never block on
// this package.
func (g *Gossip) Run(ctx context.Context) error {
	for {
		select {
		case b := <-g.in:
			if err := g.take(b, time.Now()); err != nil {
				g.log.Debug("gossip message", "error", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (g *Gossip) take(b []byte, now time.Time) error {
	if len(b) > 0 && b[0] == kindBatch {
		all, err := decodeBatch(b, now)
		for _, h := range all {
			g.hear(h)
		}
		return err
	}
	r, err := decodeReport(b)
	if err != nil {
		return err
	}
	g.hear(Heard{r, now})
	return nil
}

func (g *Gossip) hear(h Heard) {
	switch {
	case h.tellsClock():
		g.Clocks.Note(h.Node, time.Unix(0, int64(h.Start)), h.At)
	case h.Node == g.Self:
		g.Outlive(h.Start, h.Seq)
	default:
		g.Health.Hear(h)
	}
}

// Broadcast queues a report for all nodes, replacing an older one that is still in transit. It
// returns false if the report is too large.
func (g *Gossip) Broadcast(r Report) bool {
	if len(r.Payload) > BroadcastPayload {
		return false
	}
	g.queue.QueueBroadcast(newsOf{r.Node, r.Encode()})
	return true
}

// Send sends a report to one node, unless that node is considered dead.
func (g *Gossip) Send(node string, r Report) error {
	m, ok := g.Member(node)
	if !ok || !m.Alive {
		return nil
	}
	if len(r.Payload) > packetPayload {
		return g.list.SendReliable(&m.node, r.Encode())
	}
	return g.list.SendBestEffort(&m.node, r.Encode())
}

// Dropped returns the number of messages dropped because they arrived faster than they were read.
func (g *Gossip) Dropped() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.dropped
}

// MeshOf returns a node's mesh address, or "" if gossip has never seen the node.
func (g *Gossip) MeshOf(node string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.members[node].About.Mesh
}

func (g *Gossip) Member(node string) (SeenNode, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m, ok := g.members[node]
	return m, ok
}

func (g *Gossip) News() <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.changed
}

// Close announces that this node is leaving, so that the others need not suspect it first, and
// stops gossip. It does not change the cluster's membership.
func (g *Gossip) Close() error {
	if g.list == nil { // for example after a rejected join
		return g.transport.Shutdown()
	}
	if err := g.list.Leave(500 * time.Millisecond); err != nil {
		g.log.Debug("leave gossip", "error", err)
	}
	defer g.listLog.SetOutput(io.Discard) // Shutdown does not wait for probes, which then log failures
	if err := g.list.Shutdown(); err != nil {
		return fmt.Errorf("close gossip: %w", err)
	}
	return nil
}

// Join performs a full state exchange with the node at p's address.
func (g *Gossip) Join(p Peer) error {
	_, err := g.list.Join([]string{p.ID + "/" + p.Gossip})
	return err
}

var ErrTooLarge = errors.New("health payload is too large")
