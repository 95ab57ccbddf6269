package faults

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// powerScenarios returns the scenarios in which machines lose power together and do not all restart
// together.
func powerScenarios() []scenario {
	on := kind{series: "power", nodes: 3, short: true, disks: lab.PowerDisks}
	loaded := kind{series: "power under load", nodes: 3, disks: lab.PowerDisks}
	return []scenario{
		{id: "F16", does: "all machines lose power while jobs run", figure: "restart to attempt closed", on: loaded, run: powerCut},
		{id: "F79", does: "all machines lose power under load; two of them restart first", figure: "restart to next acknowledged submission", on: loaded, run: powerCutsUnderLoad},
		{id: "F80", does: "all machines lose power after a checkpoint is copied; its source stays off", figure: "restart to copy readable", on: loaded, run: copiesSurvive},
		{id: "F77", does: "all machines lose power; a minority restarts first", figure: "restart of the rest to next acknowledged submission", on: on, run: minorityFirst},
		{id: "F78", does: "two of three machines lose power and restart after `recover` on the third", figure: "restart to a single healthy cluster", on: on, run: recoverThenPower},
	}
}

// powerCut runs scenario F16: all processes are gone, which the machines signal with a new boot ID.
func powerCut(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	b.jobs.StartOnEveryNode(ctx)
	b.nodes.powerOff(ctx, b.l.Nodes...)
	h := b.jobs.History()
	for _, id := range b.jobs.Tracked() {
		b.jobs.WaitProcessGone(ctx, 5*time.Second*b.slack, h.Newest(id).PID)
	}
	back := time.Now()
	b.nodes.powerOn(b.l.Nodes...)
	for _, id := range b.jobs.Tracked() {
		b.jobs.WaitRequeuedOnce(ctx, id, fsm.ClassNodeLost, fsm.ClassSupervisorLost)
		d, err := b.l.Detail(ctx, b.l.Nodes[0], id)
		b.Must(err)
		closed := cmp.Or(d.Attempts[0].GivenUpAt, d.Attempts[0].EndedAt).Sub(back)
		b.got.add(closed)
		b.within(closed, 10*time.Second, "the time until a restarted node's attempt was closed")
	}
}

// powerCutsUnderLoad runs scenario F79. While clients submit and short jobs start and exit, all
// machines lose power, with each kind of data loss in turn. The leader restarts last, so an entry
// that was only on its disk would be detected as lost.
func powerCutsUnderLoad(ctx context.Context, b *bed, t times) {
	b.checker.requeues = true
	_, rnd := b.clients.NewClient()
	for cuts := 0; b.more(cuts, t.powerCuts); cuts++ {
		b.clients.WhileWriting(ctx, func() {
			var jobs []uint64
			for range 3 {
				argv := b.jobs.Command(0.3, 0)
				jobs = append(jobs, b.clients.Submit(ctx, b.l.FailoverClient(b.l.Nodes[0]), api.AddRequest{Command: argv}))
			}
			b.Sleep(ctx, time.Duration(rnd.IntN(600))*time.Millisecond)
			leads, others := b.l.Leader(ctx)
			before, err := b.l.Status(ctx, leads)
			b.Must(err)
			b.nodes.cutPower(ctx, powerloss.Loss(cuts%powerloss.Losses), b.l.Nodes...)
			b.nodes.powerOn(others...)
			b.got.add(b.clients.TimeToAck(ctx, b.l.FailoverClient(others[0])))
			next, _ := b.l.LeaderAmong(ctx, others)
			after, err := b.l.Status(ctx, next)
			b.Must(err)
			if after.Term <= before.Term {
				b.Must(fmt.Errorf("%s is the leader of term %d, although %s already led term %d", next.Name, after.Term, leads.Name, before.Term))
			}
			b.nodes.powerOn(leads)
			b.l.WaitHealthyBusy(ctx)
			b.jobs.WaitEnded(ctx, jobs...) // G2 checks their attempts; their output was not synced
		})
	}
	b.within(b.got.worst, 5*time.Second, "the time to the next acknowledgement after power returned")
}

// copiesSurvive runs scenario F80. The power fails as soon as a checkpoint is readable without the
// machine that published it. Afterwards it must still be readable without that machine.
func copiesSurvive(ctx context.Context, b *bed, _ times) {
	const name, text = "checkpoints/last.pt", "epoch 1\n"
	home, keepers := b.l.Nodes[0], b.l.Nodes[1:]
	script := `cd "$CVLAB_CKPT_DIR" && echo epoch 1 >.new && mv .new last.pt`
	id := b.clients.Submit(ctx, b.l.FailoverClient(home), api.AddRequest{Command: []string{"sh", "-c", script}, Device: home.Name})
	b.jobs.WaitEnded(ctx, id)
	b.Until(ctx, workload.EndTimeout, "a copy of the checkpoint", func() bool {
		return slices.ContainsFunc(keepers, func(m *lab.Node) bool { return hasCopy(m, id, name) })
	})
	b.nodes.powerOff(ctx, b.l.Nodes...)
	began := time.Now()
	b.nodes.powerOn(keepers...)
	b.Until(ctx, workload.EndTimeout, "the copy to be read", func() bool {
		b.Sleep(ctx, 50*time.Millisecond)
		status, body, err := b.l.Get(ctx, keepers[0], fmt.Sprintf("/api/queue/%d/files/%s", id, name))
		return err == nil && status == http.StatusOK && body == text
	})
	b.got.add(time.Since(began))
	b.nodes.powerOn(home)
}

// hasCopy reports whether a record in m's archive lists the named file of an experiment.
func hasCopy(m *lab.Node, id uint64, name string) bool {
	// The pattern is valid.
	records, _ := filepath.Glob(filepath.Join(m.Dir, "archive", "runs", "*", "record"))
	return slices.ContainsFunc(records, func(file string) bool {
		data, err := os.ReadFile(file)
		return err == nil && bytes.Contains(data, fmt.Appendf(nil, `"experiment":%d,`, id)) && bytes.Contains(data, []byte(name))
	})
}

// minorityFirst runs scenario F77. The first node to restart reports the queue as unavailable or
// returns the previous queue. It never returns an empty one.
func minorityFirst(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	id := b.jobs.Start(ctx, "", workload.UntilStopped, 0)
	b.nodes.powerOff(ctx, b.l.Nodes...)
	first, rest := b.l.Nodes[0], b.l.Nodes[1:]
	b.nodes.powerOn(first)
	b.neverEmpty(ctx, first, id, 8*time.Second)
	b.nodes.powerOn(rest...)
	gap := b.clients.TimeToAck(ctx, b.l.FailoverClient(first))
	b.got.add(gap)
	b.within(gap, 5*time.Second, "the time to the next acknowledgement after power returned")
	b.jobs.WaitRequeuedOnce(ctx, id, fsm.ClassNodeLost, fsm.ClassSupervisorLost)
}

// neverEmpty polls a machine without a quorum for the given duration. Each response must contain
// the experiment or have a status code that tells clients to retry. The same applies to sign-in
// requests.
func (b *bed) neverEmpty(ctx context.Context, m *lab.Node, id uint64, wait time.Duration) {
	answers := 0
	for end := time.Now().Add(wait); time.Now().Before(end); {
		status, body, err := b.l.Get(ctx, m, fmt.Sprintf("/api/queue/%d", id))
		switch {
		case err != nil: // its port is not open yet
		case status == http.StatusOK, status == http.StatusServiceUnavailable:
			answers++
		default:
			b.Must(fmt.Errorf("%s returned status %d for an acknowledged experiment: %s", m.Name, status, body))
		}
		if b.l.Ready(ctx, m) {
			b.Must(fmt.Errorf("%s reports that it is ready without a quorum", m.Name))
		}
		b.Sleep(ctx, 50*time.Millisecond)
	}
	if answers == 0 {
		b.Must(fmt.Errorf("%s has not responded for %v", m.Name, wait))
	}
}

// recoverThenPower runs scenario F78. The risk is that the old quorum elects a leader and runs the
// same queue alongside the recovered cluster.
func recoverThenPower(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	b.jobs.StartOnEveryNode(ctx)
	stays, off := b.l.Nodes[0], b.l.Nodes[1:]
	b.l.WaitHealthy(ctx)
	b.nodes.powerOff(ctx, off...)
	b.Must(stays.Kill())
	out, err := exec.CommandContext(ctx, b.l.Options.Program, "admin", "recover", "--yes", "--data", stays.Dir).CombinedOutput()
	b.Mustf(err, "recover on %s: %s", stays.Name, out)
	b.l.Restart(stays)
	b.clients.Submit(ctx, b.l.Client(stays), workload.Held())
	began := time.Now()
	b.nodes.powerOn(off...)
	b.l.WaitHealthy(ctx)
	b.got.add(time.Since(began))
}
