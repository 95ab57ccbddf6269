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
	c := b.part("failover", "Death of the leader to the next acknowledged submission, and to the next start of a process",
		func(ctx context.Context) error { return p.measure(ctx) })
	c.Flags().IntVar(&p.n, "n", 20, "times the leader dies")
	c.Flags().BoolVar(&p.cut, "cut", false, "cut the leader's host off the network instead of killing the process (root only)")
	c.Flags().IntVar(&p.load, "load", 0, "clients that submit to the leader without a pause until it dies")
	needPositive(c, "n", &p.n)
	before(c, func() error {
		if p.cut {
			return mayMakeHosts()
		}
		return nil
	})
	return c
}

// The figures of this part.
const (
	floodName    = "any survivor, asked every 5 ms"
	survivorName = "client with retry, was on a survivor"
	leaderName   = "client with retry, was on the leader"
	gaveUpName   = "client with retry, was on the leader: gave up"
	startName    = "next process started, submitted at the death"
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
	var h *hosts
	if p.cut {
		if h, err = newHosts(ctx, 0, 3); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, h.remove()) }()
	}
	return p.b.withLab(ctx, 3, h, func(ctx context.Context, l *lab) {
		for i := range p.n {
			p.once(ctx, l, i+1)
		}
	})
}

// loadLimit is how long the clients of --load submit at most. The leader dies in the first fifth of it.
const loadLimit = 2 * time.Second

// once lets the leader die once, measures, and makes the cluster whole again.
func (p failoverPart) once(ctx context.Context, l *lab, number int) {
	l.must(backoff.Sleep(ctx, between(time.Second, 3*time.Second)))
	leads, others := l.leader(ctx)
	a := p.askers(ctx, l, leads, others)
	if p.load > 0 {
		var load sync.WaitGroup
		defer load.Wait()
		clients := l.crowd(leads, p.load, heldRecord())
		load.Go(func() { _, _, _ = saturate(ctx, clients, loadLimit) }) // the leader's death ends it with an error
		l.must(backoff.Sleep(ctx, between(loadLimit/10, loadLimit/5)))
	}
	a.stamp, a.mark = p.b.self, filepath.Join(p.b.dir, fmt.Sprintf("%s-%d", strings.ReplaceAll(p.name(), " ", ""), number))
	began := time.Now()
	if p.cut {
		l.mustf(leads.host.cut(ctx), "let %s die", leads.name)
	} else {
		l.mustf(leads.started.Load().Process.Kill(), "let %s die", leads.name)
	}
	got, err := a.ask(ctx, began)
	l.mustf(err, "failover %d", number)
	p.b.r.add(p.name(), floodName, ms(got.flood))
	p.b.r.add(p.name(), survivorName, ms(got.survivor))
	p.b.r.add(p.name(), startName, ms(got.start))
	verdict := "acknowledged after"
	if got.gaveUp != nil {
		verdict = "gave up after"
		p.b.r.add(p.name(), gaveUpName, ms(got.leader))
	} else {
		p.b.r.add(p.name(), leaderName, ms(got.leader))
	}
	p.b.r.line("%s %2d of %s: any survivor %7.1f ms (%d asked); client with retry on a survivor %7.1f ms, on the leader %s %7.1f ms; next process started after %7.1f ms",
		p.name(), number, leads.name, ms(got.flood), got.asked, ms(got.survivor), verdict, ms(got.leader), ms(got.start))
	p.mend(ctx, l, leads)
}

// mend brings the dead one back, waits until the cluster is whole, and clears the queue.
func (p failoverPart) mend(ctx context.Context, l *lab, dead *member) {
	if p.cut {
		l.must(dead.host.heal(ctx))
	} else {
		<-dead.started.Load().Ended
		l.launch(dead, "up")
	}
	l.waitWhole(ctx)
	_, err := l.client(l.nodes[0]).Bulk(ctx, api.BulkRequest{Action: "cancel", Select: &api.BulkSelect{Status: []fsm.Status{fsm.Held}}})
	l.mustf(err, "clear the queue")
}

// askers are those who submit at the moment of death. All their connections are warm.
type askers struct {
	survivors            []*client.Client // ask once
	onSurvivor, onLeader *client.Client   // know all three nodes and repeat
	starter              *client.Client   // as onSurvivor; what it submits is to run
	stamp, mark          string           // the program it submits, and the file into which that writes when it began
}

func (p failoverPart) askers(ctx context.Context, l *lab, leads *member, others []*member) askers {
	a := askers{
		survivors:  []*client.Client{l.once(others[0]), l.once(others[1])},
		onSurvivor: l.client(others[0], leads, others[1]), onLeader: l.client(leads, others...), starter: l.client(others[1], leads, others[0]),
	}
	for _, c := range append([]*client.Client{a.onSurvivor, a.onLeader, a.starter}, a.survivors...) {
		l.mustf(submitHeld(ctx, c), "warm up")
	}
	return a
}

// submitHeld submits something that is not started: only the acknowledgement is of interest.
func submitHeld(ctx context.Context, c *client.Client) error {
	_, err := c.Add(ctx, held())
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
			return fmt.Errorf("client with retry on a survivor: %w", err)
		}
		return nil
	})
	g.Go(func() error {
		if _, err := a.starter.Add(ctx, api.AddRequest{Command: []string{a.stamp, "stamp", a.mark}}); err != nil {
			return fmt.Errorf("submit what is to be started: %w", err)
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
