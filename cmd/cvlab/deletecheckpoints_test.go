//go:build full

package main

import (
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A guessed best checkpoint lets the others be deleted only after a person has seen the list.
func TestAGuessedBestCheckpointNeedsAConfirmation(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "1")
	ana := l.machines[0].member(l.tokenOf("ana"))
	const script = `for n in 1 2 3; do echo "epoch $n/3 val_acc=0.$((n % 3))"; echo $n > epoch_$n.pt; done`
	ana.must("run", "--gpus", "0", "--follow", "--", "sh", "-c", script)

	wantOutput(t, ana, exitFailed, say("delete 1 --checkpoints --yes"), "only guessed", "leave out --yes")
	wantDialog(t, ana, "y", 0, say("delete 1 --checkpoints"), "is a guess", "Deleted")
	files := ana.must("files", "1")
	if strings.Count(files, ".pt") != 1 || !strings.Contains(files, "epoch_2.pt") {
		t.Errorf("the run has these files:\n%s", files)
	}
}

// A save that takes longer than its epoch ends just before the next evaluation is printed.
func TestASlowSaveBelongsToItsOwnEpoch(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	ana := l.machines[0].member(l.tokenOf("ana"))
	const script = `n=0; for acc; do echo "epoch $n val_acc=$acc"; sleep 0.5; echo $n > epoch_$n.pt; n=$((n + 1)); done`
	for name, c := range map[string]struct{ scores, want string }{
		"last":   {"0.1 0.2 0.3", "epoch_2.pt"},
		"middle": {"0.1 0.3 0.2", "epoch_1.pt"},
	} {
		ana.must(append([]string{"run", "--name", name, "--gpus", "0", "--follow", "--", "sh", "-c", script, "sh"}, strings.Fields(c.scores)...)...)
		wantOutput(t, ana, 0, []string{"get", name + ":best", "-o", t.TempDir()}, "/"+c.want)
	}
}
