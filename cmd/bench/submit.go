package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/datadir"
	"github.com/deveronica/cvlab/ui/api"
)

// submitPart measures how many submissions a cluster of three takes, each durable before it is acknowledged.
type submitPart struct {
	b       *bench
	clients []int
	length  time.Duration // of each point
	rounds  int
}

// Lengths of a point, and of what is thrown away before it.
const (
	shortLength  = 2 * time.Second
	warmUpLength = 500 * time.Millisecond
)

func (b *bench) submitCommand() *cobra.Command {
	p := submitPart{b: b}
	c := b.part("submit", "Measure submission rate and latency on the leader and a follower, compared with etcd and bare raft",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntSliceVar(&p.clients, "clients", []int{1, 8, 64}, "client counts; each client has one connection and one request in flight")
	c.Flags().DurationVar(&p.length, "length", shortLength, "duration of each measurement")
	lab.RequireDuration(c, "length", &p.length)
	c.Flags().IntVar(&p.rounds, "rounds", 3, "number of rounds, alternating with etcd and bare raft")
	lab.RequirePositive(c, "rounds", &p.rounds)
	lab.RequireRange(c, "clients", &p.clients, 1, 256)
	return c
}

// recordSize is about how many bytes a submission has in the log, and exactly how many the peers get.
const recordSize = 1024

// write is a client that makes one durable write.
type write func(context.Context) error

func (p submitPart) measure(ctx context.Context) error {
	etcdProgram := p.b.findPeer("etcd", "etcd-server")
	for _, n := range p.clients {
		for _, target := range []string{"leader", "follower"} {
			// Fresh clusters each time: the submissions of one point stay in the queue and must not slow the next.
			err := p.b.withLab(ctx, 3, nil, func(ctx context.Context, l *lab.Cluster) { p.point(ctx, l, n, target, etcdProgram) })
			if err != nil {
				return err
			}
		}
	}
	return p.b.withLab(ctx, 3, nil, p.waiting)
}

// waiting measures submissions that are not held. Each is planned, and is answered with its position in a queue that grows by all of them.
func (p submitPart) waiting(ctx context.Context, l *lab.Cluster) {
	m, _ := l.Leader(ctx)
	first, err := l.Client(m).Add(ctx, heldRecord())
	l.Mustf(err, "submit the held dependency")
	record := heldRecord()
	record.Hold, record.After = false, []uint64{first.Experiments[0].ID}
	n := slices.Max(p.clients)
	name, clients := fmt.Sprintf("%d clients, leader, not held: rate", n), newWriters(l, m, n, record)
	p.b.r.figure(row{Part: "submit", Name: name, Unit: "1/s"})
	for range p.rounds {
		took, whole := measureRate(ctx, l, clients, p.length)
		rate := float64(len(took)) / whole.Seconds()
		p.b.r.add("submit", name, rate)
		p.b.Logf("submit: %d clients, not held: %.0f/s, with %d pending at the end", n, rate, countByStatus(ctx, l, m, fsm.Pending))
	}
}

// contender is cvlab or a peer, with its clients.
type contender struct {
	name    string
	clients []write
}

func (p submitPart) point(ctx context.Context, l *lab.Cluster, n int, target, etcdProgram string) {
	m, others := l.Leader(ctx)
	if target == "follower" {
		m = others[0]
	}
	all := []contender{{"cvlab", newWriters(l, m, n, heldRecord())}}
	if etcdProgram != "" {
		e, err := startEtcd(ctx, etcdProgram, l.Options.Dir)
		l.Must(err)
		defer e.end()
		url, err := e.member(ctx, target == "leader")
		l.Must(err)
		peer := contender{name: "etcd"}
		for range n {
			peer.clients = append(peer.clients, e.putter(url))
		}
		all = append(all, peer)
	}
	if target == "leader" { // the library does not forward
		bare, err := startBareRaft(ctx, p.b.Self, l.Options.Dir)
		l.Must(err)
		defer bare.end()
		peer := contender{name: "bare raft"}
		for range n {
			peer.clients = append(peer.clients, bare.writer())
		}
		all = append(all, peer)
	}
	name := fmt.Sprintf("%d clients, %s", n, target)
	rates, latencies := row{Part: "submit", Name: name + ": rate", Unit: "1/s"}, row{Part: "submit", Name: name + ": latency", Unit: "ms"}
	if n == 64 {
		rates.Bars = []bar{{Of: "etcd", AtLeast: 0.7}}
	}
	p.b.r.figure(rates)
	p.b.r.figure(latencies)
	for range p.rounds {
		for i, c := range all {
			took, whole := measureRate(ctx, l, c.clients, p.length)
			rate, s := float64(len(took))/whole.Seconds(), summarize(millis(took))
			p.b.Logf("submit: %-22s %-10s %6.0f/s, p50 %.1f ms, p99 %.1f ms", name, c.name, rate, s.Median, s.P99)
			if i == 0 {
				p.b.r.add("submit", rates.Name, rate)
				p.b.r.add("submit", latencies.Name, millis(took)...)
				waitQuiet(ctx, l) // the nodes tidy up after the load, which must not slow the next contender
			} else {
				p.b.r.compare("submit", rates.Name, c.name, rate)
				p.b.r.compare("submit", latencies.Name, c.name, millis(took)...)
			}
		}
	}
}

// newWriters gives n clients of one node. Like those of the peers, they send prepared bytes and only read the answer. Each submission has a key of its own.
func newWriters(l *lab.Cluster, m *lab.Node, n int, record api.AddRequest) (clients []write) {
	token, err := datadir.ReadToken(m.Dir)
	l.Must(err)
	body, err := json.Marshal(record)
	l.Must(err)
	for range n {
		c := &http.Client{Transport: &http.Transport{IdleConnTimeout: time.Minute}, Timeout: 10 * time.Second}
		clients = append(clients, func(ctx context.Context) error {
			req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+m.HTTP+"/api/queue/add", bytes.NewReader(body))
			if err != nil {
				return err
			}
			req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}, api.HeaderKey: {rand.Text()}}
			text, resp, err := fetch(c, req)
			if err == nil && resp.StatusCode != http.StatusCreated {
				err = fmt.Errorf("%s: %s", resp.Status, text)
			}
			return err
		})
	}
	return clients
}

// measureRate is saturate after a warm-up.
func measureRate(ctx context.Context, l *lab.Cluster, clients []write, length time.Duration) ([]time.Duration, time.Duration) {
	_, _, err := saturate(ctx, clients, warmUpLength)
	l.Must(err)
	took, whole, err := saturate(ctx, clients, length)
	l.Must(err)
	return took, whole
}

// saturate lets every client submit one after the other for the time given. It gives how long each submission took that
// was begun in that time, and how long it was until the last of them was acknowledged.
func saturate(ctx context.Context, clients []write, length time.Duration) ([]time.Duration, time.Duration, error) {
	took := make([][]time.Duration, len(clients))
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for i, c := range clients {
		g.Go(func() error {
			for time.Since(began) < length {
				t := time.Now()
				if err := c(ctx); err != nil {
					return fmt.Errorf("submit: %w", err)
				}
				took[i] = append(took[i], time.Since(t))
			}
			return nil
		})
	}
	err := g.Wait()
	whole := time.Since(began)
	var all []time.Duration
	for _, t := range took {
		all = append(all, t...)
	}
	if err == nil && len(all) == 0 {
		err = errors.New("submit: no submission was acknowledged during the measurement")
	}
	return all, whole, err
}

// heldRecord is a submission that starts nothing, and has about 1 KiB in the log.
func heldRecord() api.AddRequest {
	return api.AddRequest{Command: []string{"true", strings.Repeat("x", 700)}, Hold: true}
}
