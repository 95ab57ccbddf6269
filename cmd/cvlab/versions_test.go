//go:build full

package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// terminate stops the node as its service manager would. Its experiments keep running.
func (m *machine) terminate() {
	m.lab.must(m.Daemon().Process.Signal(syscall.SIGTERM))
	<-m.Daemon().Ended
}

// sameReplicas waits until all machines have the same state at the same log index.
func (l *lab) sameReplicas() {
	l.t.Helper()
	l.eventually(30*time.Second, "equal replicas", func() bool {
		var first api.Replica
		for i, m := range l.machines {
			r, err := m.client().Replica(l.t.Context())
			if err != nil {
				return false
			}
			if i == 0 {
				first = r
			}
			if r.Index != first.Index || r.Digest != first.Digest {
				return false
			}
		}
		return true
	})
}

func (l *lab) waitVersion(version int) {
	l.t.Helper()
	for _, m := range l.machines {
		l.eventually(30*time.Second, "the state's version on "+m.Name, func() bool {
			s, err := m.client().Cluster(l.t.Context())
			return err == nil && s.StateVersion == version
		})
	}
}

// raiseVersion raises the state to the newest version, unless it has that version already.
func (m *machine) raiseVersion() {
	l := m.lab
	l.t.Helper()
	s, err := m.client().Cluster(l.t.Context())
	l.must(err)
	if s.StateVersion < fsm.Newest {
		m.must("cluster", "raise")
	}
	l.waitVersion(fsm.Newest)
}

// A cluster of a release below the floor cannot be upgraded one machine at a time. Once all have
// stopped, no data is lost and no job is disturbed.
func TestUpgradeFromTheFirstRelease(t *testing.T) {
	t.Parallel()
	released := releasedProgram(t, firstRelease)
	l := newLabWith(t, []string{programVariable + released}, 3, "--sim-gpus", "1")
	first := l.machines[0]
	done := l.submit(first, api.AddRequest{Command: []string{"true"}, Name: "done"})
	failed := l.submit(first, api.AddRequest{Command: []string{"sh", "-c", "echo no such data; exit 3"}, Name: "failed"})
	held := l.submit(first, api.AddRequest{Command: []string{"true"}, Name: "held", Hold: true})
	l.waitStatus(first, done, fsm.Completed)
	l.waitStatus(first, failed, fsm.Failed)
	running := l.submit(first, api.AddRequest{Command: l.job("3000", 0), Name: "running"})
	l.eventually(30*time.Second, "the job to run", func() bool { return len(l.witnessed(running)) == 1 })
	l.sameReplicas()

	early := l.machines[2]
	early.terminate()
	l.env = nil // the current binary
	early.start("up")
	<-early.Daemon().Ended
	if log := early.LogTail(10); !strings.Contains(log, "Stop cvlab on all machines") {
		t.Errorf("a machine that was upgraded alone does not say what to do:\n%s", log)
	}
	l.submit(first, api.AddRequest{Command: []string{"true"}, Name: "meanwhile", Hold: true})

	first.terminate()
	l.machines[1].terminate()
	first.start("up")
	l.eventually(30*time.Second, "the first machine to say what it waits for", func() bool {
		return strings.Contains(first.LogTail(10), "Start it on the other machines")
	})
	if _, errs, code := first.cvlab("queue"); code == 0 || !strings.Contains(errs, "Start it on the other machines") {
		t.Errorf("before the raise, queue exits with %d and says %q", code, errs)
	}
	l.machines[1].start("up")
	early.start("up")
	l.waitVersion(fsm.Floor)
	for id, want := range map[uint64]string{failed: "no such data", held: "held at submission"} {
		if got := l.get(first, id); got.Message != want {
			t.Errorf("%s says %q, want %q", got.Name, got.Message, want)
		}
	}
	l.sameReplicas()

	// The way back is to restore the backup with the release.
	backups, _ := filepath.Glob(filepath.Join(l.dir, "*", "raft", "version-1.backup"))
	if len(backups) == 0 {
		t.Fatal("no machine has a backup")
	}
	execute(t, l.dir, released, "restore", backups[0], "--data", filepath.Join(l.dir, "restored"))

	first.raiseVersion()
	l.sameReplicas()
	later := l.submit(first, api.AddRequest{Command: []string{"true"}, Name: "later", Hold: true})
	if got := l.get(first, later); got.Message != "Held at submission" || got.Codes["message"].Code() != "state.held_at_submission" {
		t.Errorf("a new message is %q with the codes %v", got.Message, got.Codes)
	}

	// A machine that still has the released binary stops, and its log explains what to do.
	behind := l.machines[2]
	behind.terminate()
	l.env = []string{programVariable + released}
	behind.start("up")
	select {
	case <-behind.Daemon().Ended:
	case <-t.Context().Done():
	}
	if text, err := os.ReadFile(behind.Dir + ".log"); err != nil || (!strings.Contains(string(text), "upgrade it and start it again") && !strings.Contains(string(text), "newer version of cvlab")) {
		t.Errorf("the machine left behind does not say what to do: %v", err)
	}
	l.env = nil
	behind.restart()
	l.sameReplicas()

	l.letGo()
	l.waitStatus(first, running, fsm.Completed)
	if lines := l.witnessed(running); len(lines) != 2 {
		t.Errorf("the job that ran through the upgrade says %v: it was touched", lines)
	}
}

// During an upgrade, a node with the released binary can read the output of a run on a node with
// the current binary, and can resume the run from its checkpoint.
func TestAnOlderMachineReadsWhatANewerOneWrites(t *testing.T) {
	t.Parallel()
	l := newLabWith(t, []string{programVariable + releasedProgram(t, lastRelease)}, 2, "--cpu-slots", "1")
	older, newer := l.machines[0], l.machines[1]
	newer.terminate()
	l.env = nil // the current binary
	newer.start("up")
	newer.waitLed()
	newer.must("machine", "drain", older.Name)
	id := l.submit(newer, api.AddRequest{Device: "cpu", Command: []string{"sh", "-c", `if [ -n "$CVLAB_RESUME_FROM" ]; then cat "$CVLAB_RESUME_FROM"; exit; fi
		echo "first line"; echo result > result.txt; echo weights > "$CVLAB_CKPT_DIR/.new"; mv "$CVLAB_CKPT_DIR/.new" "$CVLAB_CKPT_DIR/e1"; exec sleep 1000`}})
	l.published(newer, id, 1)
	if got := older.must("logs", word(id)); !strings.Contains(got, "first line") {
		t.Errorf("the older machine has the output %q", got)
	}
	if got := older.must("files", word(id)); !strings.Contains(got, "result.txt") {
		t.Errorf("the older machine lists %s", got)
	}
	newer.must("machine", "resume", older.Name)
	newer.must("machine", "drain", newer.Name, "--now")
	l.waitStatus(older, id, fsm.Completed)
	if got := older.must("logs", word(id)); !strings.Contains(got, "weights") {
		t.Errorf("the attempt on the older machine did not go on from the checkpoint: %q", got)
	}
}

// From this version on, machines are upgraded one at a time, the leader last. Every submission
// during the upgrade is accepted.
func TestRollingUpgrade(t *testing.T) {
	needs.Machine(t)
	t.Parallel()
	next := nextProgram(t)
	l := newLab(t, 3, "--sim-gpus", "1")
	running := l.submit(l.machines[0], api.AddRequest{Command: l.job("3000", 0), Name: "running"})
	l.eventually(30*time.Second, "the job to run", func() bool { return len(l.witnessed(running)) == 1 })

	var load sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer load.Wait()
	defer stop()
	var taken atomic.Int64
	for _, m := range l.machines {
		load.Go(func() { l.submitAlways(ctx, m, &taken) })
	}
	leader, others := l.leader()
	for _, m := range append(others, leader) {
		before := taken.Load()
		l.eventually(30*time.Second, "submissions to go on", func() bool { return taken.Load() > before+10 })
		m.terminate()
		l.env = []string{programVariable + next}
		m.start("up")
		m.waitLed()
	}
	stop()
	load.Wait()
	l.sameReplicas()
	counts, err := leader.client().Queue(t.Context(), api.QueueQuery{})
	l.must(err)
	total := 0
	for _, n := range counts.Counts {
		total += n
	}
	if want := int(taken.Load()) + 1; total != want {
		t.Errorf("%d experiments are there, %d were acknowledged", total, want)
	}

	// The new rule takes effect on all nodes when the version is raised.
	if got := l.get(leader, l.submit(leader, api.AddRequest{Command: []string{"true"}, Hold: true})); len(got.Tags) != 0 {
		t.Errorf("before the raise a new experiment has the tags %v", got.Tags)
	}
	leader.must("cluster", "raise")
	l.waitVersion(fsm.Newest + 1)
	if got := l.get(others[0], l.submit(others[0], api.AddRequest{Command: []string{"true"}, Hold: true})); len(got.Tags) != 1 || got.Tags[0] != "next" {
		t.Errorf("after the raise a new experiment has the tags %v", got.Tags)
	}
	l.sameReplicas()

	// The previous binary can no longer follow the log, and explains how to fix that.
	behind := others[0]
	behind.terminate()
	l.env = nil
	behind.start("up")
	<-behind.Daemon().Ended
	if text, err := os.ReadFile(behind.Dir + ".log"); err != nil || !strings.Contains(string(text), "install their version here") {
		t.Errorf("the older program does not say what to do: %v", err)
	}
	l.letGo()
	l.waitStatus(leader, running, fsm.Completed)
	if lines := l.witnessed(running); len(lines) != 2 {
		t.Errorf("the job that ran through the upgrade says %v: it was touched", lines)
	}
}

// submitAlways submits held experiments through one machine until ctx is done, and requires each to
// be acknowledged. It logs the longest latency, which is caused by that machine's own restart.
func (l *lab) submitAlways(ctx context.Context, m *machine, taken *atomic.Int64) {
	client := m.client()
	longest := time.Duration(0)
	for ctx.Err() == nil {
		begun := time.Now()
		_, err := client.Add(l.t.Context(), api.AddRequest{Command: []string{"true"}, Hold: true})
		if err != nil {
			l.t.Errorf("a submission through %s was lost: %v", m.Name, err)
			return
		}
		taken.Add(1)
		longest = max(longest, time.Since(begun))
	}
	l.t.Logf("the longest submission through %s took %v", m.Name, longest.Round(time.Millisecond))
}
