//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/clitest"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A working tree that was shipped through one machine runs on another, as it was when it was shipped, also after the first has died. What it
// left is fetched from whoever has it.
func TestShippedCodeRunsAnywhere(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 3, "--sim-gpus", "1")
	leads, others := l.leader()
	taker, runner := others[0], others[1]
	dir := clitest.GitTree(t)
	script := "#!/bin/sh\nset -e\ncat train.py new.py; readlink latest.py mnt; [ ! -e deleted.py ]; [ ! -e model.pt ]; [ -d data ]\necho $1 >> train.py; mkdir out; echo done > out/result.txt\n"
	l.must(os.WriteFile(filepath.Join(dir, "run.sh"), []byte(script), 0o755))
	const want = "print(2)\nx\ntrain.py\n/mnt/data\n"
	if got := taker.must("run", "--code", dir, "--device", runner.Name, "--set", "word=[one, two]", "--json", "--", "./run.sh", "{word}"); !strings.Contains(got, `"id": 2`) {
		t.Fatalf("submitted: %s", got)
	}
	for _, id := range []string{"1", "2"} {
		if got := taker.must("logs", "-f", id); got != want {
			t.Errorf("experiment %s printed %q, want %q", id, got, want)
		}
	}
	// Only what the run has made is left of its copy.
	files := leads.must("files", "2")
	if !strings.Contains(files, "code/out/result.txt") || !strings.Contains(files, "code/train.py") || strings.Contains(files, "new.py") {
		t.Errorf("left behind:\n%s", files)
	}

	taker.kill()
	l.must(os.RemoveAll(dir))
	leads.must("rerun", "2", "--set", "word=three", "--local-data", "none") // its data is gone too
	if got := leads.must("logs", "-f", "3"); got != want {
		t.Errorf("after the machine died that took the code: %q", got)
	}
	diff := leads.must("diff", "2", "3")
	if !strings.Contains(diff, "word") || !strings.Contains(diff, `"three"`) || strings.Contains(diff, "code version") {
		t.Errorf("the difference is\n%s", diff)
	}
	into := t.TempDir()
	leads.must("get", "2", "code", "-o", into)
	if got := contents(l, into); got["code/out/result.txt"] != "done\n" || got["code/train.py"] != "print(2)\ntwo\n" {
		t.Errorf("fetched %v", got)
	}
}
