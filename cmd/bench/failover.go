package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// failoverPart measures how long nothing can be submitted, and nothing is started, when the leader is gone.
type failoverPart struct {
	b    *bench
	n    int
	load int  // clients that submit to the leader until it dies
	cut  bool // the host is cut off; otherwise the process is killed and its host answers
}

func (b *bench) failoverCommand() *cobra.Command {
	p := failoverPart{b: b}
	c := b.part("failover", "Measure the time from leader failure to the next acknowledged submission and process start",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.n, "n", 20, "number of failovers")
	c.Flags().BoolVar(&p.cut, "cut", false, "disconnect the leader's host instead of killing its process (requires root)")
	c.Flags().IntVar(&p.load, "load", 0, "clients that submit continuously to the leader until it fails")
	lab.RequirePositive(c, "n", &p.n)
	lab.Validate(c, func() error {
		if err := lab.CanCreateNetwork(); p.cut && err != nil {
			return lab.Usagef("--cut: %v", err)
		}
		return nil
	})
	return c
}

// The figures of this part.
const (
	floodName    = "any survivor, one request every 5 ms"
	survivorName = "retrying client, connected to a survivor"
	leaderName   = "retrying client, connected to the leader"
	gaveUpName   = "retrying client, connected to the leader: gave up"
	startName    = "process start of a job submitted at the failure"
)

func (p failoverPart) name() string {
	if p.cut {
		return "failover --cut"
	}
	return "failover"
}

func (p failoverPart) measure(ctx context.Context) (err error) {
	var bars []bar
	if !p.cut { // a cut measures the timers, and has no target
		bars = []bar{{Of: "median", Less: 60}}
	}
	for _, name := range []string{floodName, survivorName, leaderName} {
		p.b.r.figure(row{Part: p.name(), Name: name, Unit: "ms", Bars: bars})
	}
	p.b.r.figure(row{Part: p.name(), Name: startName, Unit: "ms"})
	var h *lab.Network
	if p.cut {
		if h, err = lab.NewNetwork(ctx, 0, 3); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, h.Remove()) }()
	}
	return p.b.withLab(ctx, 3, h, func(ctx context.Context, l *lab.Cluster) {
		for i := range p.n {
			p.once(ctx, l, i+1)
		}
	})
}

// loadLimit is how long the clients of --load submit at most. The leader dies in the first fifth of it.
const loadLimit = 2 * time.Second

// once lets the leader die once, measures, and makes the cluster whole again.
func (p failoverPart) once(ctx context.Context, l *lab.Cluster, number int) {
	l.Must(backoff.Sleep(ctx, between(time.Second, 3*time.Second)))
	leads, others := l.Leader(ctx)
	a := p.askers(ctx, l, leads, others)
	if p.load > 0 {
		var load sync.WaitGroup
		defer load.Wait()
		clients := newWriters(l, leads, p.load, heldRecord())
		load.Go(func() { _, _, _ = saturate(ctx, clients, loadLimit) }) // the leader's death ends it with an error
		l.Must(backoff.Sleep(ctx, between(loadLimit/10, loadLimit/5)))
	}
	a.stamp, a.mark = p.b.Self, filepath.Join(p.b.Dir, fmt.Sprintf("%s-%d", strings.ReplaceAll(p.name(), " ", ""), number))
	began := time.Now()
	if p.cut {
		l.Mustf(leads.Host.Cut(ctx), "stop %s", leads.Name)
	} else {
		l.Mustf(leads.Daemon().Process.Kill(), "stop %s", leads.Name)
	}
	got, err := a.ask(ctx, began)
	l.Mustf(err, "failover %d", number)
	p.b.r.add(p.name(), floodName, lab.Millis(got.flood))
	p.b.r.add(p.name(), survivorName, lab.Millis(got.survivor))
	p.b.r.add(p.name(), startName, lab.Millis(got.start))
	verdict := "acknowledged after"
	if got.gaveUp != nil {
		verdict = "gave up after"
		p.b.r.add(p.name(), gaveUpName, lab.Millis(got.leader))
	} else {
		p.b.r.add(p.name(), leaderName, lab.Millis(got.leader))
	}
	p.b.Logf("%s %2d of %s: any survivor %7.1f ms (%d requests); retrying client on a survivor %7.1f ms, on the leader %s %7.1f ms; next process started after %7.1f ms",
		p.name(), number, leads.Name, lab.Millis(got.flood), got.asked, lab.Millis(got.survivor), verdict, lab.Millis(got.leader), lab.Millis(got.start))
	p.mend(ctx, l, leads)
}

// mend brings the dead one back, waits until the cluster is whole, and clears the queue.
func (p failoverPart) mend(ctx context.Context, l *lab.Cluster, dead *lab.Node) {
	if p.cut {
		l.Must(dead.Host.Heal(ctx))
	} else {
		<-dead.Daemon().Ended
		l.Launch(dead, "up")
	}
	l.WaitHealthy(ctx)
	_, err := l.Client(l.Nodes[0]).Bulk(ctx, api.BulkRequest{Action: "cancel", Select: &api.BulkSelect{Status: []fsm.Status{fsm.Held}}})
	l.Mustf(err, "clear the queue")
}

// askers are those who submit at the moment of death. All their connections are warm.
type askers struct {
	survivors            []*client.Client // ask once
	onSurvivor, onLeader *client.Client   // know all three nodes and repeat
	starter              *client.Client   // as onSurvivor; what it submits is to run
	stamp, mark          string           // the program it submits, and the file into which that writes when it began
}

func (p failoverPart) askers(ctx context.Context, l *lab.Cluster, leads *lab.Node, others []*lab.Node) askers {
	a := askers{
		survivors:  []*client.Client{l.ClientNoRetry(others[0]), l.ClientNoRetry(others[1])},
		onSurvivor: l.Client(others[0], leads, others[1]), onLeader: l.Client(leads, others...), starter: l.Client(others[1], leads, others[0]),
	}
	for _, c := range append([]*client.Client{a.onSurvivor, a.onLeader, a.starter}, a.survivors...) {
		l.Mustf(submitHeld(ctx, c), "warm up")
	}
	return a
}

// submitHeld submits something that is not started: only the acknowledgement is of interest.
func submitHeld(ctx context.Context, c *client.Client) error {
	_, err := c.Add(ctx, workload.Held())
	return err
}

// answers are the times from the death to the first acknowledgement each asker got.
type answers struct {
	flood, survivor, leader time.Duration
	start                   time.Duration // to the first instruction of a job that was submitted at the death
	asked                   int           // submissions of the flood
	gaveUp                  error         // the client that was on the leader ended so, after the time in leader
}

// ask lets all askers loose at once.
func (a askers) ask(ctx context.Context, began time.Time) (answers, error) {
	var got answers
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		got.flood, got.asked, err = flood(ctx, began, a.survivors)
		return err
	})
	g.Go(func() error {
		err := submitHeld(ctx, a.onSurvivor)
		got.survivor = time.Since(began)
		if err != nil {
			return fmt.Errorf("retrying client on a survivor: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		if _, err := a.starter.Add(ctx, api.AddRequest{Command: []string{a.stamp, "stamp", a.mark}}); err != nil {
			return fmt.Errorf("submit the job: %w", err)
		}
		m, err := waitMark(ctx, a.mark)
		got.start = time.Duration(m.Start - began.UnixNano())
		return err
	})
	g.Go(func() error {
		got.gaveUp = submitHeld(ctx, a.onLeader)
		got.leader = time.Since(began)
		return context.Cause(ctx)
	})
	return got, g.Wait()
}

// Bounds of the flood.
const (
	floodEvery = 5 * time.Millisecond
	floodMost  = 2048 // submissions under way; a server may keep them while it has no leader
	floodLimit = 60 * time.Second
)

// flood submits to each client in turn every 5 ms without waiting for earlier answers, until one is acknowledged. So the
// time does not depend on how long a try takes to fail.
func flood(ctx context.Context, began time.Time, to []*client.Client) (time.Duration, int, error) {
	ctx, cancel := context.WithTimeout(ctx, floodLimit)
	defer cancel()
	first := make(chan time.Duration, 1)
	var g errgroup.Group
	g.SetLimit(floodMost)
	tick := time.NewTicker(floodEvery)
	defer tick.Stop()
	asked := 0
	for {
		for _, c := range to {
			if g.TryGo(func() error {
				if submitHeld(ctx, c) == nil {
					select {
					case first <- time.Since(began):
					default:
					}
				}
				return nil
			}) {
				asked++
			}
		}
		select {
		case d := <-first:
			cancel()
			return d, asked, g.Wait()
		case <-ctx.Done():
			return 0, asked, errors.Join(fmt.Errorf("no submission was acknowledged: %w", context.Cause(ctx)), g.Wait())
		case <-tick.C:
		}
	}
}
