package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/ui/api"
)

// diskScenarios let disks hang, slow down and run full.
func diskScenarios() []scenario {
	faulty, small := kind{nodes: 3, disks: faultyDisks}, kind{nodes: 3, disks: smallDisks}
	return []scenario{
		{id: "F41", does: "leader's fsync hangs", figure: "hang to next acknowledged submit", on: faulty, run: leaderDiskHangs},
		{id: "F42", does: "follower's disk hangs, then works", figure: "mended to caught up", on: faulty, run: followerDiskHangs},
		{id: "F43", does: "each fsync takes 200 ms more, on one voter, then on all", figure: "slowest submit", on: faulty, run: slowDisks},
		{id: "F44", does: "leader's disk full, then freed", figure: "full to next acknowledged submit", on: small, run: leaderDiskFull},
		{id: "F45", does: "disks of two of three voters full, then freed", figure: "slowest answer", on: small, run: twoDisksFull},
		{id: "F46", does: "the disk of a job's output full, then freed", figure: "freed to exit recorded", on: small, run: outputDiskFull},
	}
}

// care is how somebody looks after nodes that end by themselves, as systemd does.
type care struct {
	pause   time.Duration // before the node is started again
	setting string        // hidden, for the node that is started again
}

// systemd is what the unit that cvlab installs does.
func systemd() care { return care{pause: time.Second} }

// inCare looks after the nodes while f runs. It gives how often a node was started again.
func (b *bed) inCare(ctx context.Context, how care, f func()) (restarts int) {
	caring, stop := context.WithCancel(ctx)
	var g sync.WaitGroup
	for _, m := range b.l.nodes {
		g.Go(func() {
			for caring.Err() == nil {
				if m.ended() {
					_ = backoff.Sleep(caring, how.pause) // its end ends the loop, after the node was started
					b.rebirth(m, how.setting)
					b.mu.Lock()
					restarts++
					b.mu.Unlock()
				}
				_ = backoff.Sleep(caring, 20*time.Millisecond)
			}
		})
	}
	g.Go(func() { defer stop(); f() })
	b.wait(&g)
	return restarts
}

// wholeAgain waits until all nodes are well, also when some end by themselves and come back meanwhile.
func (b *bed) wholeAgain(ctx context.Context, limit time.Duration) time.Duration {
	began := time.Now()
	b.until(ctx, limit*b.slack, "all nodes to be whole again", func() bool { return b.l.whole(ctx) })
	return time.Since(began)
}

// leaderDiskHangs is F41.
func leaderDiskHangs(ctx context.Context, b *bed, _ times) {
	b.aJobEverywhere(ctx)
	leads, others := b.l.leader(ctx)
	disk := b.l.o.disks.of(leads)
	b.inCare(ctx, systemd(), func() {
		disk.fault(faults{hang: true})
		defer disk.fault(faults{})
		d := b.gap(ctx, b.l.client(others[0], others[1]))
		b.got.add(d)
		b.within(d, 5*time.Second, "the time to a new leader's acknowledgement")
		b.pause(ctx, b.outage(30*time.Second)-d)
		disk.fault(faults{})
		b.wholeAgain(ctx, healLimit)
	})
}

// outage is how long a fault of the matrix lasts: as written in the long form, a third of it in the short one.
func (b *bed) outage(d time.Duration) time.Duration {
	if b.end.IsZero() {
		return d / 3
	}
	return d
}

// followerDiskHangs is F42. The leader is not touched.
func followerDiskHangs(ctx context.Context, b *bed, _ times) {
	leads, others := b.l.leader(ctx)
	disk := b.l.o.disks.of(others[0])
	b.inCare(ctx, systemd(), func() {
		disk.fault(faults{hang: true})
		defer disk.fault(faults{})
		during, stop := context.WithTimeout(ctx, b.outage(30*time.Second))
		defer stop()
		b.write(ctx, during, leads)
		disk.fault(faults{})
		b.got.add(b.wholeAgain(ctx, 5*time.Second))
	})
	if now, _ := b.l.leader(ctx); now != leads {
		b.must(fmt.Errorf("%s does not lead any more, its own disk was well", leads.name))
	}
}

// slowDisks is F43.
func slowDisks(ctx context.Context, b *bed, _ times) {
	for _, all := range []bool{false, true} {
		leads, others := b.l.leader(ctx)
		slow := others[:1]
		if all {
			slow = b.l.nodes
		}
		cut := func() error {
			for _, m := range slow {
				b.l.o.disks.of(m).fault(faults{slow: 200 * time.Millisecond})
			}
			return nil
		}
		heal := func() error { b.l.o.disks.mend(); return nil }
		b.troubled(ctx, trouble{cut: cut, heal: heal, ask: leads, length: b.outage(24 * time.Second), changes: 1, slowest: 1500 * time.Millisecond})
		b.l.waitWhole(ctx)
	}
}

// filled fills the disks of some nodes while f runs. What it gives f frees them earlier.
func (b *bed) filled(nodes []*member, f func(free func())) {
	var fillers []string
	for _, m := range nodes {
		filler, err := b.l.o.disks.of(m).fill()
		b.must(err)
		defer os.Remove(filler) // also after an error
		fillers = append(fillers, filler)
	}
	f(func() {
		for _, filler := range fillers {
			b.mustf(os.Remove(filler), "free a disk")
		}
	})
}

// leaderDiskFull is F44.
func leaderDiskFull(ctx context.Context, b *bed, _ times) {
	b.aJobEverywhere(ctx)
	leads, others := b.l.leader(ctx)
	restarts := b.inCare(ctx, systemd(), func() {
		c := b.l.client(others[0], others[1], leads)
		b.filled([]*member{leads}, func(free func()) {
			began := time.Now()
			// An idle leader may not notice; submissions make it write until its disk gives way.
			b.until(ctx, submitMost, "another node to lead", func() bool {
				b.submit(ctx, c, held())
				now, _ := b.l.led(ctx, others)
				return now != nil && now != leads
			})
			b.got.add(time.Since(began))
			b.within(b.got.worst, 5*time.Second, "the time to another leader's acknowledgement")
			b.pause(ctx, 3*time.Second)
			free()
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
	if restarts > 3 {
		b.must(fmt.Errorf("a node ended by itself %d times while a disk was full", restarts))
	}
}

// twoDisksFull is F45: a write gets an answer that says whose disks are full.
func twoDisksFull(ctx context.Context, b *bed, _ times) {
	b.aJobEverywhere(ctx)
	c := b.everyone(b.l.nodes[0])
	for range 20 {
		b.submit(ctx, c, held())
	}
	full := b.l.nodes[1:]
	b.inCare(ctx, systemd(), func() {
		b.filled(full, func(free func()) {
			b.namedRefusal(ctx, full)
			free()
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
}

// namedRefusal submits until a refusal by the node whose disk is well names the nodes whose disks are full. Nothing may
// hang meanwhile, whoever is asked.
func (b *bed) namedRefusal(ctx context.Context, full []*member) {
	began := time.Now()
	limit := 5 * time.Second * b.slack
	answer := ""
	for time.Since(began) < limit+answerLimit {
		var mu sync.Mutex
		var g sync.WaitGroup
		for _, m := range b.l.nodes {
			g.Go(func() {
				asked := time.Now()
				status, detail, err := b.post(ctx, m)
				d := time.Since(asked)
				mu.Lock()
				defer mu.Unlock()
				b.got.worst = max(b.got.worst, d)
				if !b.untimed && d > answerLimit+time.Second*b.slack {
					b.must(fmt.Errorf("%s took %v to answer", m.name, d))
				}
				if err == nil && m == b.l.nodes[0] && (status == http.StatusInsufficientStorage || status == http.StatusServiceUnavailable) {
					answer = detail
				}
			})
		}
		b.wait(&g)
		if strings.Contains(answer, full[0].name) && strings.Contains(answer, full[1].name) {
			b.got.faults++
			b.within(time.Since(began), 5*time.Second, "the time to a refusal that names the full disks")
			return
		}
		b.pause(ctx, 100*time.Millisecond)
	}
	b.must(fmt.Errorf("no refusal named %s and %s, whose disks are full; the last one was %q", full[0].name, full[1].name, answer))
}

// post submits once, without repeats, and gives the answer as it came. An acknowledgement counts.
func (b *bed) post(ctx context.Context, m *member) (status int, detail string, err error) {
	client, _ := b.newClient()
	r := b.keyed(held())
	called, id := time.Now(), uint64(0)
	defer func() {
		b.ops.record(client, wish{opSubmit, r.Key}, called, reply{unknown: id == 0, known: known{id: id}})
	}()
	body, err := json.Marshal(r)
	b.must(err)
	status, detail, err = b.ask(ctx, m, http.MethodPost, "/api/queue/add", body)
	var added api.Added
	if err == nil && status == http.StatusCreated && json.Unmarshal([]byte(detail), &added) == nil {
		id, err = b.acknowledge(r.Key, added)
	}
	return status, detail, err
}

// outputDiskFull is F46: a job goes on printing while the disk of its output is full, and its end is recorded.
func outputDiskFull(ctx context.Context, b *bed, _ times) {
	_, others := b.l.leader(ctx)
	worker := others[0]
	id := b.jobBy(ctx, b.everyone(worker), worker.name, 6, 5, "4000") // no room that happens to be left holds that
	b.seen(ctx, id)
	b.inCare(ctx, systemd(), func() {
		b.filled(others[:1], func(free func()) {
			b.gone(ctx, jobsLimit, b.history().newest(id).pid)
			if last := b.history().newest(id); !last.last {
				b.must(fmt.Errorf("experiment %d did not go on to its end while the disk of its output was full", id))
			}
			free()
			began := time.Now()
			b.waitEnded(ctx, id)
			b.got.add(time.Since(began))
			b.wholeAgain(ctx, 30*time.Second)
		})
	})
}
