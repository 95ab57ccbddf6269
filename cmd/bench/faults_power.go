package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/deveronica/cvlab/executor/lib/powerloss"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// powerScenarios are about machines that lose power together and do not all come back together.
func powerScenarios() []scenario {
	on := kind{series: "power", nodes: 3, short: true, disks: powerDisks}
	loaded := kind{series: "power under load", nodes: 3, disks: powerDisks}
	return []scenario{
		{id: "F16", does: "all lose power while jobs run", figure: "node back to attempt closed", on: loaded, run: powerCut},
		{id: "F79", does: "all lose power under load, and any two come back first", figure: "return to next acknowledged submit", on: loaded, run: powerCutsUnderLoad},
		{id: "F80", does: "all lose power once a checkpoint is copied, and its machine stays off", figure: "return until the copy is read", on: loaded, run: copiesSurvive},
		{id: "F77", does: "all lose power, a minority is back first, then the others", figure: "others' return to next acknowledged submit", on: on, run: minorityFirst},
		{id: "F78", does: "two of three lose power, `recover` on the third, then the two are back", figure: "return until all are one cluster", on: on, run: recoverThenPower},
	}
}

// powerCut is F16: nothing runs any more, and the machines say so by another boot ID.
func powerCut(ctx context.Context, b *bed, _ times) {
	b.requeues = true
	b.aJobEverywhere(ctx)
	b.powerOff(ctx, b.l.nodes...)
	h := b.history()
	for _, id := range b.witnesses {
		b.gone(ctx, 5*time.Second*b.slack, h.newest(id).pid)
	}
	back := time.Now()
	b.powerOn(b.l.nodes...)
	for _, id := range b.witnesses {
		b.requeuedOnce(ctx, id, fsm.ClassNodeLost, fsm.ClassSupervisorLost)
		d, err := b.detail(ctx, b.l.nodes[0], id)
		b.must(err)
		closed := d.Attempts[0].EndedAt.Sub(back)
		b.got.add(closed)
		b.within(closed, 10*time.Second, "the time until a returned node's attempt was closed")
	}
}

// powerCutsUnderLoad is F79. While clients submit and short jobs start and end, all machines lose
// power, with each kind of loss in turn. The leader comes back last, so an entry that only it had
// on disk would be missed.
func powerCutsUnderLoad(ctx context.Context, b *bed, t times) {
	b.requeues = true
	_, rnd := b.newClient()
	for cuts := 0; b.more(cuts, t.powerCuts); cuts++ {
		b.writing(ctx, func() {
			var jobs []uint64
			for range 3 {
				argv := []string{b.self, "witness", b.file, "0.3", "0"}
				jobs = append(jobs, b.submit(ctx, b.everyone(b.l.nodes[0]), api.AddRequest{Command: argv}))
			}
			b.pause(ctx, time.Duration(rnd.IntN(600))*time.Millisecond)
			leads, others := b.l.leader(ctx)
			before, err := b.l.see(ctx, leads)
			b.must(err)
			b.cutPower(ctx, powerloss.Loss(cuts%powerloss.Losses), b.l.nodes...)
			b.powerOn(others...)
			b.got.add(b.gap(ctx, b.everyone(others[0])))
			next, _ := b.l.leaderAmong(ctx, others)
			after, err := b.l.see(ctx, next)
			b.must(err)
			if after.Term <= before.Term {
				b.must(fmt.Errorf("%s leads term %d, although %s has led term %d", next.name, after.Term, leads.name, before.Term))
			}
			b.powerOn(leads)
			b.l.waitWholeBusy(ctx)
			b.waitEnded(ctx, jobs...) // G2 judges their attempts; their output was not synced
		})
	}
	b.within(b.got.worst, 5*time.Second, "the next submit after the power was back")
}

// copiesSurvive is F80. The power fails as soon as a checkpoint can be read without the machine
// that has published it. Afterwards it must still be readable without that machine.
func copiesSurvive(ctx context.Context, b *bed, _ times) {
	const name, text = "checkpoints/last.pt", "epoch 1\n"
	home, keepers := b.l.nodes[0], b.l.nodes[1:]
	script := `cd "$CVLAB_CKPT_DIR" && echo epoch 1 >.new && mv .new last.pt`
	id := b.submit(ctx, b.everyone(home), api.AddRequest{Command: []string{"sh", "-c", script}, Device: home.name})
	b.waitEnded(ctx, id)
	b.until(ctx, jobsLimit, "a copy of the checkpoint", func() bool {
		return slices.ContainsFunc(keepers, func(m *member) bool { return hasCopy(m, id, name) })
	})
	b.powerOff(ctx, b.l.nodes...)
	began := time.Now()
	b.powerOn(keepers...)
	b.until(ctx, jobsLimit, "the copy to be read", func() bool {
		b.pause(ctx, 50*time.Millisecond)
		status, body, err := b.get(ctx, keepers[0], fmt.Sprintf("/api/queue/%d/files/%s", id, name))
		return err == nil && status == http.StatusOK && body == text
	})
	b.got.add(time.Since(began))
	b.powerOn(home)
}

// hasCopy reports whether a record in the archive of m names a file of an experiment.
func hasCopy(m *member, id uint64, name string) bool {
	records, _ := filepath.Glob(filepath.Join(m.dir, "archive", "runs", "*", "record")) // the pattern is valid
	return slices.ContainsFunc(records, func(file string) bool {
		data, err := os.ReadFile(file)
		return err == nil && bytes.Contains(data, fmt.Appendf(nil, `"experiment":%d,`, id)) && bytes.Contains(data, []byte(name))
	})
}

// minorityFirst is F77. The one that is back says that it does not know the queue, or shows the queue of before; it never shows an empty one.
func minorityFirst(ctx context.Context, b *bed, _ times) {
	b.requeues = true
	id := b.runningJob(ctx, "", 1200, 0)
	b.powerOff(ctx, b.l.nodes...)
	first, rest := b.l.nodes[0], b.l.nodes[1:]
	b.powerOn(first)
	b.neverEmpty(ctx, first, id, 8*time.Second)
	b.powerOn(rest...)
	gap := b.gap(ctx, b.everyone(first))
	b.got.add(gap)
	b.within(gap, 5*time.Second, "the next submit after the power was back")
	b.requeuedOnce(ctx, id, fsm.ClassNodeLost, fsm.ClassSupervisorLost)
}

// neverEmpty asks a machine without a majority for so long: an answer has the experiment, and whoever cannot answer says so with a code that
// programs take for "try again", also to somebody who signs in.
func (b *bed) neverEmpty(ctx context.Context, m *member, id uint64, wait time.Duration) {
	answers := 0
	for end := time.Now().Add(wait); time.Now().Before(end); {
		status, body, err := b.get(ctx, m, fmt.Sprintf("/api/queue/%d", id))
		switch {
		case err != nil: // its port is not open yet
		case status == http.StatusOK, status == http.StatusServiceUnavailable:
			answers++
		default:
			b.must(fmt.Errorf("%s answers %d for an experiment that was acknowledged: %s", m.name, status, body))
		}
		if b.ready(ctx, m) {
			b.must(fmt.Errorf("%s says that it is ready, and is alone", m.name))
		}
		b.pause(ctx, 50*time.Millisecond)
	}
	if answers == 0 {
		b.must(fmt.Errorf("%s has not answered for %v", m.name, wait))
	}
}

// recoverThenPower is F78. The old majority would elect a leader and run the same queue beside the recovered cluster.
func recoverThenPower(ctx context.Context, b *bed, _ times) {
	b.requeues = true
	b.aJobEverywhere(ctx)
	stays, off := b.l.nodes[0], b.l.nodes[1:]
	b.l.waitWhole(ctx)
	b.powerOff(ctx, off...)
	b.must(stays.kill())
	out, err := exec.CommandContext(ctx, b.l.o.program, "recover", "--yes", "--data", stays.dir).CombinedOutput()
	b.mustf(err, "recover on %s: %s", stays.name, out)
	b.restart(stays)
	b.submit(ctx, b.l.client(stays), held())
	began := time.Now()
	b.powerOn(off...)
	b.l.waitWhole(ctx)
	b.got.add(time.Since(began))
}

// powerOff kills all processes of some machines, and discards all that they have not synced.
func (b *bed) powerOff(ctx context.Context, nodes ...*member) {
	b.cutPower(ctx, powerloss.AllUnsynced, nodes...)
}

// cutPower is powerOff with a choice of what is lost.
func (b *bed) cutPower(ctx context.Context, loss powerloss.Loss, nodes ...*member) {
	var cut sync.WaitGroup
	for _, m := range nodes {
		cut.Go(func() { b.must(m.kill()) })
	}
	b.wait(&cut)
	b.until(ctx, seenLimit, "all that ran there to be gone", func() bool {
		return !slices.ContainsFunc(nodes, func(m *member) bool {
			b.killSupervisors(m) // again each time: one may have been starting
			left, err := processes.Supervisors(m.dir)
			b.must(err)
			return len(left) > 0
		})
	})
	for _, m := range nodes {
		b.must(b.l.o.disks.of(m).power.Cut(loss))
	}
}

// powerOn starts machines as after a boot.
func (b *bed) powerOn(nodes ...*member) {
	for _, m := range nodes {
		m.bootID = fmt.Sprintf("00000000-0000-4000-8000-%012x", rand.Uint64N(1<<48))
		b.restart(m)
	}
}
