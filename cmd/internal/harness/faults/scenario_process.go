package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker"
)

// processScenarios end processes at the worst step, and supervisors.
func processScenarios() []scenario {
	on, other := kind{series: "steps", nodes: 3}, kind{series: "supervisors", nodes: 3}
	return []scenario{
		{id: "F02", does: "leader dies between append and replication, and between commit and response", figure: "slowest submission", on: on, run: dyingLeader},
		{id: "F09", does: "daemon dies at each step of an attempt, restarted after 0.3 s", figure: "death to exit recorded", on: on, run: dyingWorker},
		{id: "F06", does: "supervisor killed", figure: "kill to job process gone", on: other, run: killSupervisor},
		{id: "F08", does: "daemon and supervisor killed together", figure: "kill to job process gone", on: other, run: killBoth},
	}
}

func failpoint(step string, count int) string {
	return "CVLAB_TEST_FAILPOINT=" + step + ":" + strconv.Itoa(count)
}

// dyingLeader is F02. Every node dies as leader with its 6th change; each key is sent until it is
// acknowledged, and then once more.
func dyingLeader(ctx context.Context, b *bed, t times) {
	b.jobs.StartOnEveryNode(ctx)
	for _, step := range []string{cluster.StepAppended, cluster.StepCommitted} {
		for _, m := range b.l.Nodes {
			b.nodes.restartWith(m, failpoint(step, 6))
			if err := b.l.WaitForLeader(ctx, m); !m.Exited() {
				b.Must(err)
			}
		}
		var keys int
		send := func() { keys = b.sendTwice(ctx, t.keys/2) }
		deaths := b.nodes.supervise(ctx, care{pause: 100 * time.Millisecond, setting: failpoint(step, 6)}, send)
		if deaths < keys/10 {
			b.Must(fmt.Errorf("only %d leaders died when a change was %s", deaths, step))
		}
		for _, m := range b.l.Nodes {
			b.nodes.restartWith(m, "CVLAB_TEST_FAILPOINT=")
		}
		b.l.WaitHealthy(ctx)
	}
}

// sendTwice submits under n keys, each until it is acknowledged and then once more. It returns how
// many it has used, which is fewer if the time of a long form runs out.
func (b *bed) sendTwice(ctx context.Context, n int) (keys int) {
	least := min(n, shortForm().keys/2)
	c := b.l.FailoverClient(b.l.Nodes[0])
	client, _ := b.clients.NewClient()
	for ; keys < least || b.more(keys, n); keys++ {
		r := b.clients.WithKey(workload.Held())
		began := time.Now()
		for range 2 {
			b.clients.SubmitKeyed(ctx, client, c, r) // a second number for the key is an error
		}
		b.got.add(time.Since(began))
	}
	return keys
}

// dyingWorker is F09. The job runs once, or the attempt is replaced; never two, never none for a
// minute.
func dyingWorker(ctx context.Context, b *bed, _ times) {
	b.checker.requeues = true
	for i, step := range worker.Steps() {
		b.dieAt(ctx, b.l.Nodes[i%len(b.l.Nodes)], step, i)
	}
}

func (b *bed) dieAt(ctx context.Context, m *lab.Node, step string, code int) {
	// Armed when it is well: a replica that catches up passes through the past, where old attempts
	// are open.
	armed := filepath.Join(b.l.Options.Dir, b.id+"-armed-"+step)
	b.nodes.restartWith(m, failpoint(step, 1)+":"+armed)
	b.l.WaitHealthy(ctx)
	b.allClosed(ctx, m)
	b.Mustf(os.WriteFile(armed, nil, 0o600), "arm the failpoint")
	id := b.jobs.Submit(ctx, m.Name, 0.5, code)
	b.Until(ctx, workload.StartTimeout, fmt.Sprintf("%s to die when its attempt is %s", m.Name, step), m.Exited)
	died := time.Now()
	b.Sleep(ctx, 300*time.Millisecond)
	b.l.Restart(m)
	b.jobs.WaitEnded(ctx, id) // within a minute
	b.got.add(time.Since(died))
	if ran := b.jobs.History().Attempts(id); len(ran) != 1 {
		b.Must(fmt.Errorf("experiment %d ran %d times after %s died when its attempt was %s", id, len(ran), m.Name, step))
	}
}

// allClosed waits until a node has closed the records of all its attempts.
func (b *bed) allClosed(ctx context.Context, m *lab.Node) {
	b.Until(ctx, healLimit, "all records of "+m.Name+" to be closed", func() bool {
		dirs, err := filepath.Glob(filepath.Join(m.Dir, "attempts", "[0-9]*"))
		b.Must(err)
		return !slices.ContainsFunc(dirs, func(d string) bool { return !supervisor.Buried(d) })
	})
}

// killSupervisor is F06.
func killSupervisor(ctx context.Context, b *bed, _ times) { b.lose(ctx, false) }

// killBoth is F08.
func killBoth(ctx context.Context, b *bed, _ times) { b.lose(ctx, true) }

// lose kills the supervisor of a job, after its node's daemon or not, and wants the job gone and
// requeued once.
func (b *bed) lose(ctx context.Context, daemonToo bool) {
	b.checker.requeues = true
	_, others := b.l.Leader(ctx)
	m := others[0]
	id := b.jobs.Start(ctx, m.Name, workload.UntilStopped, 3)
	pid := b.jobs.History().Newest(id).PID
	if daemonToo {
		b.Must(m.Kill())
	}
	began := time.Now()
	b.nodes.killSupervisors(m)
	b.jobs.WaitProcessGone(ctx, 5*time.Second*b.slack, pid)
	b.got.add(time.Since(began))
	if m.Exited() {
		b.l.Restart(m)
	}
	b.jobs.WaitRequeuedOnce(ctx, id, fsm.ClassSupervisorLost)
}
