//go:build full

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/internal/harness/lab"
	"github.com/deveronica/cvlab/cmd/internal/harness/lab/labtest"
	"github.com/deveronica/cvlab/cmd/internal/harness/workload"
	"github.com/deveronica/cvlab/executor/lib/backoff"
	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/ui/api"
)

func testBench(t *testing.T) *bench {
	t.Helper()
	return &bench{labtest.Harness(t), newReport()}
}

// TestNothingIsLeftRunning interrupts a measurement while a long job runs, as Ctrl-C does.
func TestNothingIsLeftRunning(t *testing.T) {
	needs.Slow(t)
	b := testBench(t)
	ctx, interrupt := context.WithCancel(t.Context())
	file := filepath.Join(b.Dir, "mark")
	err := b.withLab(ctx, 1, nil, func(ctx context.Context, l *lab.Cluster) {
		_, err := l.Client(l.Nodes[0]).Add(ctx, api.AddRequest{Command: []string{b.Self, "stamp", file, "10m"}})
		l.Must(err)
		l.Until(ctx, workload.StartTimeout, "the job to run", func() bool { return len(labtest.Processes(t, file)) > 0 })
		if pids := processes.Supervisors(b.Dir); len(pids) != 1 {
			l.Must(fmt.Errorf("want one supervisor, have %v", pids))
		}
		interrupt()
		l.Must(backoff.Sleep(ctx, time.Minute))
	})
	if err == nil || ctx.Err() == nil {
		t.Fatalf("the measurement was not interrupted: %v", err)
	}
	if left := labtest.Processes(t, b.Dir); len(left) > 0 {
		t.Errorf("left running: %v", left)
	}
}

// TestAKilledLeaderIsMeasuredAndReplaced runs one failover from end to end.
func TestAKilledLeaderIsMeasuredAndReplaced(t *testing.T) {
	needs.Machine(t)
	b := testBench(t)
	if err := (failoverPart{b: b, n: 1}).measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	rows := b.r.finish()
	if len(rows) != 4 {
		t.Fatalf("want four figures, have %+v", rows)
	}
	for _, r := range rows {
		if r.Summary.N != 1 || r.Summary.Min <= 0 {
			t.Errorf("%s: %+v", r.Name, r.Summary)
		}
	}
	if left := labtest.Processes(t, b.Dir); len(left) > 0 {
		t.Errorf("left running: %v", left)
	}
}

// TestOneDispatchIsMeasured runs one submission in each way.
func TestOneDispatchIsMeasured(t *testing.T) {
	needs.Machine(t)
	b := testBench(t)
	if err := (dispatchPart{b: b, n: 1, on: onFollower}).measure(t.Context()); err != nil {
		t.Fatal(err)
	}
	acknowledged, started := 0.0, 0.0
	for _, r := range b.r.finish() {
		switch r.Name {
		case "API, leader: to acknowledgement":
			acknowledged = r.Summary.Median
		case "API, leader: to process start":
			started = r.Summary.Median
		case "process start, jobs on the leader":
			t.Error("the jobs were sent to a follower")
		}
	}
	if acknowledged <= 0 || started <= 0 {
		t.Errorf("acknowledged after %v ms, started after %v ms", acknowledged, started)
	}
}

func TestPeersAreMeasuredInTurns(t *testing.T) {
	needs.Machine(t)
	b := testBench(t)
	var out bytes.Buffer
	err := errors.Join(submitPart{b: b, clients: []int{2}, length: 100 * time.Millisecond, rounds: 1}.measure(t.Context()),
		jobsPart{b: b, jobs: 12, rounds: 1}.measure(t.Context()), b.r.table(&out))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`bare raft [0-9.]+ \(`, `etcd [0-9.]+ \(|etcd is skipped`, `task-spooler [0-9.]+ \(|tsp is skipped`, `CPU time per job +ms +1 +[1-9]`, `not held: rate +1/s +1 +[1-9]`} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("nothing matches %q in\n%s", want, out.String())
		}
	}
}
