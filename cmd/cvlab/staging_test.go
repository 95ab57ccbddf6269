package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/needs"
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
	log, err := os.ReadFile(m.dir + ".log")
	if used := strings.Count(string(log), "using a staged copy"); used != 2 {
		t.Errorf("%d staged copies were used (%v), want the files and the checkpoint", used, err)
	}
}
