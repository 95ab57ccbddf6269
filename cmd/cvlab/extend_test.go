//go:build full

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// trainsFourEpochs logs epochs from 1 and names checkpoints from 0. The accuracy peaks in the
// second epoch, at 0.8 plus the first argument in hundredths. The run with 4 reaches the highest
// value and fails.
const trainsFourEpochs = `out=outputs/09-15-0$1; mkdir -p $out
e=0
for acc in 6 8 7 5; do
  echo "{\"epoch\": $((e + 1)), \"val_acc\": 0.$acc$1}" >> $out/log.txt
  echo "width $1 epoch $((e + 1))" > $out/epoch=$e.ckpt
  e=$((e + 1))
done
echo done > loaded.txt
test $1 != 4
`

func TestExtendASearchAndUseItsBestCheckpoint(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	m := newLab(t, 1).machines[0]
	says := func(out string, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(out, part) {
				t.Errorf("%q is missing in:\n%s", part, out)
			}
		}
	}
	output := func(want int, args ...string) string {
		t.Helper()
		out, errs, code := m.cvlab(args...)
		if min(code, 1) != want {
			t.Fatalf("cvlab %v: exit code %d\n%s%s", args, code, out, errs)
		}
		return out + errs
	}
	code := t.TempDir()
	if err := os.WriteFile(filepath.Join(code, "train.sh"), []byte(trainsFourEpochs), 0o600); err != nil {
		t.Fatal(err)
	}
	m.must("run", "--code", code, "--hold", "--search", "trials=2", "--search", "seed=1", "--search", "ranges.width=[1, 2, 3, 4]", "--", "sh", "train.sh", "{width}")
	says(output(0, "run", "--dry-run", "--file", "m=sweep:1:best", "--", "true"), "when all runs of its sweep have finished")
	m.must("run", "--file", "m=1/loaded.txt", "--", "grep", "done", "m") // waits for run 1
	says(output(1, "rerun", "1", "--search", "trials=3"), "cvlab search 1 --extend 1")
	says(output(1, "search", "3", "--extend", "1"), "not part of a search")
	says(output(1, "search", "1", "--extend", "3"), "only 4 combinations", "--extend 2")
	for range 2 {
		says(m.must("search", "2", "--extend", "1", "--key", "once"), "run 4 added to search 1")
	}
	m.must("release", "1-2")
	m.cvlab("wait", "--sweep", "1") // fails if one of these trials has width 4
	says(m.must("search", "4", "--extend", "1"), "run 5 added")
	output(1, "wait", "--sweep", "1")
	m.must("wait", "3")
	says(m.must("search", "5"), "1: 3 completed, 1 failed", "4 trials")
	says(m.must("queue", "--sweep", "1", "--json"), `"id": 5`)
	says(m.must("sweep", "1"), "4 runs")
	says(output(1, "search", "1", "--extend", "1"), "every combination")

	says(output(1, "get", "1.2:best"), "has no training 2")
	says(output(1, "run", "--file", "m=#1.2:last", "--", "true"), "has no training 2")
	says(output(0, "run", "--file", "m=sweep:1:best", "--follow", "--", "cat", "m"),
		"code/outputs/09-15-03/epoch=1.ckpt", "best run of sweep 1, with val_acc 0.83", "reached 0.84, but failed", "width 3 epoch 2")
	says(m.must("show", "6"), "saved at epoch 2")
	m.must("project", "set", "default", "--metric", "val_acc", "--goal", "min")
	says(output(0, "rerun", "6"), "09-15-03/epoch=1.ckpt")
	says(output(0, "run", "--file", "m=5/outputs/*/epoch=3.ckpt", "--follow", "--", "cat", "m"), "the only match", "epoch 4")
	says(output(0, "rerun", "6", "--file", "m=5/epoch=0.ckpt"), "the only match")
	says(output(1, "run", "--file", "m=5/*.ckpt", "--", "true"), "matches 4 files", "epoch=2.ckpt")
	says(output(1, "run", "--file", "m=5/best.ckpt", "--", "true"), "has no file best.ckpt", "epoch=2.ckpt")
}
