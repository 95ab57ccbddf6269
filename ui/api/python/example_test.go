package python

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// printedScript returns the plain PyTorch example as it is shown to users.
func printedScript(t *testing.T, p place) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, "cvlab_run.py"))
	if err != nil {
		t.Fatal(err)
	}
	_, after, found := strings.Cut(string(text), "\nPlain PyTorch")
	_, after, found2 := strings.Cut(after, "\n\n")
	if !found || !found2 {
		t.Fatal("the printed file has no example for plain PyTorch")
	}
	var script strings.Builder
	for line := range strings.Lines(after) {
		code, indented := strings.CutPrefix(line, "    ")
		if !indented && strings.TrimSpace(line) != "" {
			break
		}
		script.WriteString(code)
	}
	return script.String()
}

// sameWeights is a script that checks whether two checkpoints hold bit-identical models.
const sameWeights = `
import os, torch
a, b = (torch.load(os.environ[name])["parts"] for name in ("ONE", "TWO"))
assert a["model"].keys() == b["model"].keys() and all(torch.equal(a["model"][k], b["model"][k]) for k in a["model"]), "the weights differ"
`

// The printed example, when killed at any point and resumed from its checkpoint, finishes with the
// same weights as an uninterrupted run.
func TestPrintedExampleResumes(t *testing.T) {
	needs.Slow(t)
	interpreter := python(t, "torch")
	whole := newPlace(t)
	script := printedScript(t, whole)
	whole.run(interpreter, script)

	killed := newPlace(t)
	cmd := killed.command(interpreter, script)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	waiting.Go(func() { ended <- cmd.Wait() })
	last := filepath.Join(killed.dir, "ckpt", "last.pt")
	for over := false; !over; {
		select {
		case err := <-ended:
			t.Fatalf("it ended before its first checkpoint was seen: %v", err)
		case <-time.After(time.Millisecond):
			_, err := os.Stat(last)
			over = err == nil
		}
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err == nil {
		t.Error("it ended by itself")
	}
	from := filepath.Join(t.TempDir(), "last.pt")
	if err := os.Rename(last, from); err != nil {
		t.Fatal(err)
	}
	if out := killed.run(interpreter, script, "CVLAB_RESUME_FROM="+from); !strings.Contains(out, "goes on at epoch ") || strings.Contains(out, "at epoch 0 ") {
		t.Errorf("the second attempt says:\n%s", out)
	}
	killed.run(interpreter, sameWeights, "ONE="+filepath.Join(whole.dir, "ckpt", "last.pt"), "TWO="+last)
}
