package faults

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
)

// diskScenarios let disks hang, slow down and run full.
func diskScenarios() []scenario {
	faulty, small := kind{nodes: 3, disks: lab.FaultyDisks}, kind{nodes: 3, disks: lab.SmallDisks}
	return []scenario{
		{id: "F41", does: "leader's fsync hangs", figure: "hang to next acknowledged submission", on: faulty, run: leaderDiskHangs},
		{id: "F42", does: "follower's disk hangs, then recovers", figure: "disk recovery to caught up", on: faulty, run: followerDiskHangs},
		{id: "F43", does: "each fsync is delayed by 200 ms, on one voter, then on all", figure: "slowest submission", on: faulty, run: slowDisks},
		{id: "F44", does: "leader's disk full, then freed", figure: "disk full to next acknowledged submission", on: small, run: leaderDiskFull},
		{id: "F45", does: "disks of two of three voters full, then freed", figure: "slowest response", on: small, run: twoDisksFull},
		{id: "F46", does: "disk with a job's output full, then freed", figure: "disk freed to exit recorded", on: small, run: outputDiskFull},
	}
}

// wholeAgain waits until all nodes are well, also when some end by themselves and come back
// meanwhile.
func (b *bed) wholeAgain(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()
	b.Until(ctx, limit*b.slack, "all nodes to be healthy again", func() bool { return b.l.Healthy(ctx) })
	return time.Since(began)
}

// leaderDiskHangs is F41.
func leaderDiskHangs(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	leads, others := b.l.Leader(ctx)
	disk := b.l.Options.Disks.Of(leads)
	b.nodes.supervise(ctx, systemd(), func() {
		disk.Inject(lab.DiskFaults{Hang: true})
		defer disk.Inject(lab.DiskFaults{})
		d := b.clients.TimeToAck(ctx, b.l.Client(others[0], others[1]))
		b.got.add(d)
		b.within(d, 5*time.Second, "the time to a new leader's acknowledgement")
		b.Sleep(ctx, b.outage(30*time.Second)-d)
		disk.Inject(lab.DiskFaults{})
		b.wholeAgain(ctx, healLimit)
	})
}

// outage is how long a fault of the matrix lasts: as written in the long form, a third of it in the
// short one.
func (b *bed) outage(d time.Duration) time.Duration {
	if b.end.IsZero() {
		return d / 3
	}
	return d
}

// followerDiskHangs is F42. The leader is not touched.
func followerDiskHangs(ctx context.Context, b *bed, _ times) {
	leads, others := b.l.Leader(ctx)
	disk := b.l.Options.Disks.Of(others[0])
	b.nodes.supervise(ctx, systemd(), func() {
		disk.Inject(lab.DiskFaults{Hang: true})
		defer disk.Inject(lab.DiskFaults{})
		during, stop := context.WithTimeout(ctx, b.outage(30*time.Second))
		defer stop()
		b.clients.Write(ctx, during, leads)
		disk.Inject(lab.DiskFaults{})
		b.got.add(b.wholeAgain(ctx, 5*time.Second))
	})
	if now, _ := b.l.Leader(ctx); now != leads {
		b.Must(fmt.Errorf("%s lost leadership although its own disk was healthy", leads.Name))
	}
}

// slowDisks is F43.
func slowDisks(ctx context.Context, b *bed, _ times) {
	for _, all := range []bool{false, true} {
		leads, others := b.l.Leader(ctx)
		slow := others[:1]
		if all {
			slow = b.l.Nodes
		}
		cut := func() error {
			for _, m := range slow {
				b.l.Options.Disks.Of(m).Inject(lab.DiskFaults{Slow: 200 * time.Millisecond})
			}
			return nil
		}
		heal := func() error { b.l.Options.Disks.Repair(); return nil }
		b.troubled(ctx, trouble{cut: cut, heal: heal, ask: leads, length: b.outage(24 * time.Second), changes: 1, slowest: 1500 * time.Millisecond})
		b.l.WaitHealthy(ctx)
	}
}

// leaderDiskFull is F44.
func leaderDiskFull(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	leads, others := b.l.Leader(ctx)
	restarts := b.nodes.supervise(ctx, systemd(), func() {
		c := b.l.Client(others[0], others[1], leads)
		b.l.WithFullDisks([]*lab.Node{leads}, func(free func()) {
			began := time.Now()
			// An idle leader may not notice; submissions make it write until its disk gives way.
			b.Until(ctx, workload.SubmitTimeout, "another node to become leader", func() bool {
				b.clients.Submit(ctx, c, workload.Held())
				now, _ := b.l.CurrentLeader(ctx, others)
				return now != nil && now != leads
			})
			b.got.add(time.Since(began))
			b.within(b.got.worst, 5*time.Second, "the time to another leader's acknowledgement")
			b.Sleep(ctx, 3*time.Second)
			free()
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
	if restarts > 3 {
		b.Must(fmt.Errorf("nodes exited %d times while a disk was full", restarts))
	}
}

// twoDisksFull is F45: a write gets an answer that says whose disks are full.
func twoDisksFull(ctx context.Context, b *bed, _ times) {
	b.jobs.StartOnEveryNode(ctx)
	c := b.l.FailoverClient(b.l.Nodes[0])
	for range 20 {
		b.clients.Submit(ctx, c, workload.Held())
	}
	full := b.l.Nodes[1:]
	b.nodes.supervise(ctx, systemd(), func() {
		b.l.WithFullDisks(full, func(free func()) {
			b.namedRefusal(ctx, full)
			free()
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
}

// namedRefusal submits until a refusal by the node whose disk is well names the nodes whose disks
// are full. Nothing may hang meanwhile, whoever is asked.
func (b *bed) namedRefusal(ctx context.Context, full []*lab.Node) {
	began := time.Now()
	limit := 5 * time.Second * b.slack
	answer := ""
	for time.Since(began) < limit+answerLimit {
		var mu sync.Mutex
		var g sync.WaitGroup
		for _, m := range b.l.Nodes {
			g.Go(func() {
				asked := time.Now()
				status, detail, err := b.clients.Post(ctx, m)
				d := time.Since(asked)
				mu.Lock()
				defer mu.Unlock()
				b.got.worst = max(b.got.worst, d)
				if !b.untimed && d > answerLimit+time.Second*b.slack {
					b.Must(fmt.Errorf("%s took %v to respond", m.Name, d))
				}
				if err == nil && m == b.l.Nodes[0] && (status == http.StatusInsufficientStorage || status == http.StatusServiceUnavailable) {
					answer = detail
				}
			})
		}
		b.Wait(&g)
		if strings.Contains(answer, full[0].Name) && strings.Contains(answer, full[1].Name) {
			b.got.faults++
			b.within(time.Since(began), 5*time.Second, "the time to an error that names the full disks")
			return
		}
		b.Sleep(ctx, 100*time.Millisecond)
	}
	b.Must(fmt.Errorf("no error named %s and %s, whose disks are full; the last one was %q", full[0].Name, full[1].Name, answer))
}

// outputDiskFull is F46: a job goes on printing while the disk of its output is full, and its end
// is recorded.
func outputDiskFull(ctx context.Context, b *bed, _ times) {
	_, others := b.l.Leader(ctx)
	worker := others[0]
	id := b.jobs.SubmitVia(ctx, b.l.FailoverClient(worker), worker.Name, 6, 5, "4000") // no room that happens to be left holds that
	b.jobs.WaitRunning(ctx, id)
	b.nodes.supervise(ctx, systemd(), func() {
		b.l.WithFullDisks(others[:1], func(free func()) {
			b.jobs.WaitProcessGone(ctx, workload.EndTimeout, b.jobs.History().Newest(id).PID)
			if last := b.jobs.History().Newest(id); !last.Last {
				b.Must(fmt.Errorf("experiment %d did not run to completion while the disk with its output was full", id))
			}
			free()
			began := time.Now()
			b.jobs.WaitEnded(ctx, id)
			b.got.add(time.Since(began))
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
}
