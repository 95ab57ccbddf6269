package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/cluster"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker"
)

// processScenarios end processes at the worst step, and supervisors.
func processScenarios() []scenario {
	on, other := kind{series: "steps", nodes: 3}, kind{series: "supervisors", nodes: 3}
	return []scenario{
		{id: "F02", does: "leader dies between append and replication, and between commit and answer", figure: "slowest submit", on: on, run: dyingLeader},
		{id: "F09", does: "daemon dies at each step of an attempt, back after 0.3 s", figure: "death to exit recorded", on: on, run: dyingWorker},
		{id: "F06", does: "supervisor killed", figure: "kill to no process", on: other, run: killSupervisor},
		{id: "F08", does: "daemon and supervisor killed together", figure: "kill to no process", on: other, run: killBoth},
	}
}

// rebirth starts a node again with a hidden setting, until the next restart only.
func (b *bed) rebirth(m *member, setting string) {
	if !m.ended() {
		b.must(m.kill())
	}
	if setting != "" {
		m.env = []string{setting}
		defer func() { m.env = nil }()
	}
	b.restart(m)
}

func failpoint(step string, count int) string {
	return "CVLAB_TEST_FAILPOINT=" + step + ":" + strconv.Itoa(count)
}

// dyingLeader is F02. Every node dies as leader with its 6th change; each key is sent until it is acknowledged, and then
// once more.
func dyingLeader(ctx context.Context, b *bed, t times) {
	b.aJobEverywhere(ctx)
	for _, step := range []string{cluster.StepAppended, cluster.StepCommitted} {
		for _, m := range b.l.nodes {
			b.rebirth(m, failpoint(step, 6))
			if err := b.l.waitLed(ctx, m); !m.ended() {
				b.must(err)
			}
		}
		deaths := b.inCare(ctx, care{pause: 100 * time.Millisecond, setting: failpoint(step, 6)}, func() { b.sendTwice(ctx, t.keys/2) })
		if deaths < t.keys/20 {
			b.must(fmt.Errorf("only %d leaders died when a change was %s", deaths, step))
		}
		for _, m := range b.l.nodes {
			b.rebirth(m, "CVLAB_TEST_FAILPOINT=")
		}
		b.l.waitWhole(ctx)
	}
}

// sendTwice submits under n keys, some at a time, each until it is acknowledged and then once more.
func (b *bed) sendTwice(ctx context.Context, n int) {
	c := b.everyone(b.l.nodes[0])
	client, _ := b.newClient()
	for range n {
		r := b.keyed(held())
		began := time.Now()
		for range 2 {
			b.insist(ctx, client, c, r) // a second number for the key is an error
		}
		b.got.add(time.Since(began))
	}
}

// dyingWorker is F09. The job runs once, or the attempt is replaced; never two, never none for a minute.
func dyingWorker(ctx context.Context, b *bed, _ times) {
	b.requeues = true
	for i, step := range worker.Steps() {
		b.dieAt(ctx, b.l.nodes[i%len(b.l.nodes)], step, i)
	}
}

func (b *bed) dieAt(ctx context.Context, m *member, step string, code int) {
	// Armed when it is well: a replica that catches up passes through the past, where old attempts are open.
	armed := b.file + "-armed-" + step
	b.rebirth(m, failpoint(step, 1)+":"+armed)
	b.l.waitWhole(ctx)
	b.allClosed(ctx, m)
	b.mustf(os.WriteFile(armed, nil, 0o600), "arm the failpoint")
	id := b.job(ctx, m.name, 0.5, code)
	b.until(ctx, seenLimit, fmt.Sprintf("%s to die when its attempt is %s", m.name, step), m.ended)
	died := time.Now()
	b.pause(ctx, 300*time.Millisecond)
	b.restart(m)
	b.waitEnded(ctx, id) // within a minute
	b.got.add(time.Since(died))
	if ran := b.history().attempts(id); len(ran) != 1 {
		b.must(fmt.Errorf("experiment %d ran %d times after %s died when its attempt was %s", id, len(ran), m.name, step))
	}
}

// allClosed waits until a node has closed the records of all its attempts.
func (b *bed) allClosed(ctx context.Context, m *member) {
	b.until(ctx, healLimit, "all records of "+m.name+" to be closed", func() bool {
		dirs, err := filepath.Glob(filepath.Join(m.dir, "attempts", "[0-9]*"))
		b.must(err)
		return !slices.ContainsFunc(dirs, func(d string) bool { return !supervisor.Buried(d) })
	})
}

// killSupervisor is F06.
func killSupervisor(ctx context.Context, b *bed, _ times) { b.lose(ctx, false) }

// killBoth is F08.
func killBoth(ctx context.Context, b *bed, _ times) { b.lose(ctx, true) }

// lose kills the supervisor of a job, after its node's daemon or not, and wants the job gone and requeued once.
func (b *bed) lose(ctx context.Context, daemonToo bool) {
	b.requeues = true
	_, others := b.l.leader(ctx)
	m := others[0]
	id := b.runningJob(ctx, m.name, 1200, 3)
	pid := b.history().newest(id).pid
	if daemonToo {
		b.must(m.kill())
	}
	began := time.Now()
	b.killSupervisors(m)
	b.gone(ctx, 5*time.Second*b.slack, pid)
	b.got.add(time.Since(began))
	if m.ended() {
		b.restart(m)
	}
	b.requeuedOnce(ctx, id, fsm.ClassSupervisorLost)
}

// killSupervisors kills all supervisors of a node.
func (b *bed) killSupervisors(m *member) {
	pids, err := processes.Supervisors(m.dir)
	b.must(err)
	for _, pid := range pids {
		b.must(processes.SignalSupervisor(pid, m.dir, unix.SIGKILL))
	}
}

// gone waits until a job's process is gone.
func (b *bed) gone(ctx context.Context, limit time.Duration, pid int) {
	b.until(ctx, limit, fmt.Sprintf("process %d of the job to be gone", pid), func() bool {
		return errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
	})
}

// requeuedOnce waits until a second attempt runs after a first one that ended as one of the classes.
func (b *bed) requeuedOnce(ctx context.Context, id uint64, classes ...fsm.Class) {
	b.until(ctx, jobsLimit, fmt.Sprintf("experiment %d to run again", id), func() bool {
		b.pause(ctx, 50*time.Millisecond)
		return b.history().newest(id).attempt >= 2
	})
	d, err := b.detail(ctx, b.l.nodes[0], id)
	b.must(err)
	if len(d.Attempts) != 2 || !slices.Contains(classes, d.Attempts[0].Class) {
		b.must(fmt.Errorf("experiment %d was to be requeued once, as one of %v:%s", id, classes, story(d)))
	}
}
