//go:build full

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

func TestARetryStartsFromStagedFiles(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--sim-gpus", "1")
	m := l.machines[0]
	m.must("run", "--no-code", "--retries", "1", "--", "sh", "-c", fmt.Sprintf(`
		if [ $CVLAB_ATTEMPT = 1 ]; then truncate -s %d large; echo 7 > step; mv step "$CVLAB_CKPT_DIR"; exit 1; fi
		[ -s large ] && grep 7 "$CVLAB_RESUME_FROM"`, fsm.MinStaged))
	l.waitStatus(m, 1, fsm.Completed)
	log, err := os.ReadFile(m.Dir + ".log")
	if used := strings.Count(string(log), "using a staged copy"); used != 2 {
		t.Errorf("%d staged copies were used (%v), want the files and the checkpoint", used, err)
	}
}

func TestAGangStartsFromStagedFiles(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, "--sim-gpus", "1")
	// Rank 0 fails once rank 1 has written its shard.
	l.machines[0].must("run", "--no-code", "--retries", "1", "--machines", "2", "--", "sh", "-c", fmt.Sprintf(`
		if [ $CVLAB_ATTEMPT = 2 ]; then [ -s shard0 ] && [ -s shard$NODE_RANK ]; exit; fi
		truncate -s %d shard$NODE_RANK
		if [ $NODE_RANK = 1 ]; then touch %[2]s/written; exit; fi
		until [ -e %[2]s/written ]; do sleep 0.1; done; exit 1`, fsm.MinStaged, l.witness))
	l.waitStatus(l.machines[0], 1, fsm.Completed)
	// Rank 1 needs both shards, and both again for CVLAB_PREVIOUS_DIR.
	for rank, want := range []int{1, 4} {
		log, err := os.ReadFile(l.machines[rank].Dir + ".log")
		if used := strings.Count(string(log), "using a staged copy"); used != want {
			t.Errorf("rank %d used %d staged copies (%v), want %d", rank, used, err, want)
		}
	}
}
