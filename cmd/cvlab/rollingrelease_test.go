//go:build full

package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
	"github.com/deveronica/cvlab/ui/api/client"
)

// A cluster of the last release is upgraded while users submit through every node and jobs run on
// every node. Whenever a node is down, the others must have the files of its latest run.
func TestRollingUpgradeFromTheLastRelease(t *testing.T) {
	t.Parallel()
	released := []string{programVariable + releasedProgram(t, lastRelease)}
	l := newLabWith(t, released, 3, "--sim-gpus", "2", "--cpu-slots", "1", "--mirror-copies", "2")
	l.waitVersion(fsm.Floor)
	var long []uint64
	for _, m := range l.machines {
		id := l.submit(m, api.AddRequest{Command: l.job("30000", 0), Device: m.Name})
		l.eventually(time.Minute, "a job to start", func() bool { return len(l.witnessed(id)) == 1 })
		long = append(long, id)
	}
	load := l.startLoad()
	var copied []attemptFiles
	restart := func(m *machine, stop func(), env []string) {
		t.Helper()
		var run attemptFiles
		load.paused(func() { run = m.runAndCopy() })
		copied = append(copied, run)
		stop()
		l.wantFiles(run)
		l.env = env
		m.start("up")
		m.waitLed()
		load.waitForProgress()
		load.paused(l.sameReplicas) // before replica repair can hide a difference
	}
	load.waitForProgress()

	// An upgraded node follows a leader that runs the release.
	leader, followers := l.leader()
	upgraded, last := followers[0], followers[1]
	restart(upgraded, upgraded.terminate, nil)
	// Only nodes that run the release have the copies of this node's run.
	restart(upgraded, upgraded.terminate, nil)
	restart(leader, leader.terminate, nil)
	// A node that runs the release follows an upgraded leader.
	for now, _ := l.leader(); now == last; now, _ = l.leader() {
		restart(last, last.terminate, released)
	}
	l.waitVersion(fsm.Floor)
	// Only upgraded nodes have the copies of this node's run.
	restart(last, last.kill, nil)

	last.raiseVersion()
	load.waitForProgress()
	load.stop()

	for _, run := range copied {
		l.wantFiles(run)
	}
	for _, id := range long {
		if got := l.get(last, id); got.Status != fsm.Running || got.Attempt != 1 {
			t.Errorf("experiment %d is %s in attempt %d after the upgrade", id, got.Status, got.Attempt)
		}
	}
	l.letGo()
	for _, id := range append(long, load.jobs...) {
		l.waitStatus(last, id, fsm.Completed)
		lines := l.witnessed(id)
		if len(lines) != 2 || strings.TrimPrefix(lines[0], "start") != strings.TrimPrefix(lines[1], "end") {
			t.Errorf("experiment %d recorded %v, want one process from start to end", id, lines)
		}
	}
	l.sameReplicas()
	for name, id := range load.acknowledged {
		if got := l.get(last, id).Name; got != name {
			t.Errorf("experiment %d is %q, and was acknowledged as %q", id, got, name)
		}
	}
	queue, err := last.client().Queue(t.Context(), api.QueueQuery{})
	l.must(err)
	total := 0
	for _, n := range queue.Counts {
		total += n
	}
	if want := len(long) + len(copied) + len(load.acknowledged); total != want {
		t.Errorf("%d experiments exist, %d were acknowledged", total, want)
	}
	t.Logf("%d submissions, of which %d ran", len(load.acknowledged), len(load.jobs))
}

// runAndCopy completes a run on m, and waits until all other machines report a copy.
func (m *machine) runAndCopy() attemptFiles {
	l := m.lab
	l.t.Helper()
	const script = `mkdir out; head -c 600000 /dev/urandom > out/weights; seq 1000 > out/train.log
		sha256sum out/*`
	id := l.submit(m, api.AddRequest{Command: []string{"sh", "-c", script}, Device: m.Name})
	l.waitStatus(m, id, fsm.Completed)
	output := m.must("logs", "--raw", word(id))
	run := attemptFiles{id, 1, map[string]string{".cvlab/out.log": sha256Hex(output)}}
	for line := range strings.Lines(output) {
		sum, path, _ := strings.Cut(strings.TrimSpace(line), "  ")
		run.Files[path] = sum
	}
	if len(run.Files) != 3 {
		l.t.Fatalf("experiment %d printed %q, want two digests", id, output)
	}
	l.eventually(time.Minute, "copies of the run on "+m.Name, func() bool {
		files, err := m.client().Files(l.t.Context(), client.FilesQuery{ID: id})
		return err == nil && files.Copies == len(l.machines)-1
	})
	return run
}

// wantFiles checks an attempt through every machine that is up.
func (l *lab) wantFiles(want attemptFiles) {
	l.t.Helper()
	for _, m := range l.machines {
		if !m.Exited() {
			m.wantFiles(want)
		}
	}
}

// submissionLoad submits through every machine of a lab. Each submitter has one short job in the
// queue at a time, and submits held experiments meanwhile, so the backlog stays small.
type submissionLoad struct {
	lab  *lab
	stop func()
	gate sync.RWMutex // read-locked during a submission

	mu           sync.Mutex
	acknowledged map[string]uint64 // IDs by name
	jobs         []uint64
	jobsThrough  map[*machine]int
}

func (l *lab) startLoad() *submissionLoad {
	load := &submissionLoad{lab: l, acknowledged: map[string]uint64{}, jobsThrough: map[*machine]int{}}
	token := l.tokenOf("ana")
	ctx, cancel := context.WithCancel(l.t.Context())
	var submitters sync.WaitGroup
	for _, m := range l.machines {
		submitters.Go(func() { load.submit(ctx, m, token) })
	}
	load.stop = func() { cancel(); submitters.Wait() }
	l.t.Cleanup(load.stop)
	return load
}

func (s *submissionLoad) submit(ctx context.Context, m *machine, token string) {
	l := s.lab
	client := m.clientOf(token, nil)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	var job uint64
	for i := 0; ctx.Err() == nil; i++ {
		r := api.AddRequest{Name: fmt.Sprint(m.Name, "-", i), Command: l.job("0", 0), Device: "cpu"}
		r.Hold = job != 0 && len(l.witnessed(job)) < 2
		s.gate.RLock()
		added, err := client.Add(l.t.Context(), r) // not ctx: every outcome must be known
		s.gate.RUnlock()
		if err != nil || len(added.Experiments) != 1 {
			l.t.Errorf("submission %s returned %d experiments: %v", r.Name, len(added.Experiments), err)
			return
		}
		s.mu.Lock()
		s.acknowledged[r.Name] = added.Experiments[0].ID
		if !r.Hold {
			job = added.Experiments[0].ID
			s.jobs = append(s.jobs, job)
			s.jobsThrough[m]++
		}
		s.mu.Unlock()
		<-tick.C
	}
}

// waitForProgress waits until more jobs have been submitted through every machine and have run.
func (s *submissionLoad) waitForProgress() {
	t := s.lab.t
	t.Helper()
	jobs := func(m *machine) int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.jobsThrough[m]
	}
	for _, m := range s.lab.machines {
		before := jobs(m)
		s.lab.eventually(time.Minute, "jobs through "+m.Name, func() bool {
			return t.Failed() || jobs(m) > before+2
		})
	}
	if t.Failed() {
		t.FailNow()
	}
}

// paused runs f while nothing is submitted.
func (s *submissionLoad) paused(f func()) {
	s.gate.Lock()
	defer s.gate.Unlock()
	f()
}
