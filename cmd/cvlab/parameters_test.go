//go:build full

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/cmd/cvlab/internal/cli/display"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

const parsingScript = `import argparse, os, signal, time
p = argparse.ArgumentParser()
p.add_argument("--lr", type=float)
p.add_argument("-b", "--batch-size", type=int, default=8)
p.add_argument("--amp", type=bool, default=False)
p.add_argument("--max-iters", type=int, default=40)
p.add_argument("--tag", default=os.environ.get("PASSPHRASE"))
p.add_argument("--started", default=time.time())
a = p.parse_args()
p.parse_args([])
print("got", a.lr, a.batch_size)
print("iter 5: loss 0.5\niter 10: loss 0.4", flush=True)
if a.amp:
    signal.pause()
`

// receivedText returns the recorded parameters of an experiment after it has ended.
func receivedText(t *testing.T, m *machine, id string) string {
	t.Helper()
	m.cvlab("wait", id)
	return display.Params(detailOf(t, m, id).Received)
}

func detailOf(t *testing.T, m *machine, id string) (d api.Detail) {
	t.Helper()
	if err := json.Unmarshal([]byte(m.must("show", id, "--json")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// What is shown as a run's parameters is what its program received.
func storyParameters(t *testing.T, l *lab, m *machine) {
	python := needs.Python(t, "argparse")
	dir := t.TempDir()
	l.must(os.WriteFile(filepath.Join(dir, "train.py"), []byte(parsingScript), 0o644))
	run := []string{"--project", "received", "--gpus", "0", "--code", dir, "--env", "PASSPHRASE=not-for-others"}
	first := m.added(t, append(run, "--", python, "train.py", "--lr", "1e-2")...)
	if got := receivedText(t, m, first); !strings.HasPrefix(got, "lr=0.01 batch_size=8 amp=false max_iters=40 tag=hidden_value started=") {
		t.Errorf("received %s", got)
	}

	m.expect(t, 0, say("rerun %s --name changed --set lr=0.1 --set batch_size=64 --set momentum=0.9", first), "the command does not use momentum")
	m.expect(t, 0, say("logs -f changed"), "got 0.1 64")
	m.must("wait", "changed")
	if d := detailOf(t, m, "changed"); !strings.HasSuffix(d.CommandLine, "train.py --batch-size 64 --lr 0.1") || len(d.Mismatches) != 1 || d.Mismatches[0].Received != nil {
		t.Errorf("%s: %+v", d.CommandLine, d.Mismatches)
	}
	diff := strings.Join(strings.Fields(m.must("diff", first, "changed")), " ")
	if !strings.Contains(diff, "lr 0.01 0.1") || !strings.Contains(diff, "batch_size 8 64") || strings.Contains(diff, "momentum") || strings.Contains(diff, "started") {
		t.Errorf("the difference is %s", diff)
	}
	var table api.MeanTable
	l.must(json.Unmarshal([]byte(m.must("table", "received", "--json")), &table))
	if keys := strings.Join(table.Keys, " "); keys != "lr batch_size" {
		t.Errorf("the runs differ in %s", keys)
	}

	nas := t.TempDir()
	m.must("project", "export", "received", "-o", nas)
	m.must("delete", first, "--yes")
	back := regexp.MustCompile(`imported as run (\d+)`).FindStringSubmatch(m.must("project", "import", exportedFile(t, nas, first, "."), "--project", "back"))
	if got := receivedText(t, m, back[1]); !strings.HasPrefix(got, "lr=0.01 batch_size=8") {
		t.Errorf("after an export and an import, it has received %s", got)
	}

	// For argparse, bool("False") is true.
	wrong := m.added(t, append(run, "--", python, "train.py", "--amp", "False")...)
	l.eventually(30*time.Second, "progress at step 10 of the default 40", func() bool {
		p := detailOf(t, m, wrong).Progress
		return p != nil && p.Fraction == 0.25
	})
	m.must("cancel", wrong)
	l.ended(m, wrong, fsm.Cancelled)
	m.expect(t, 0, []string{"show", wrong}, "amp was submitted as False, but the program received true")

	l.must(os.WriteFile(filepath.Join(dir, "read.sh"), []byte("cat $CVLAB_CONFIG\n"), 0o644))
	reader := m.added(t, append(run, "--set", "depth=[1, 2]", "--", "sh", "read.sh")...)
	m.must("wait", "--sweep", reader)
	if d := detailOf(t, m, reader); display.Params(d.Params) != "depth=1" || len(d.Mismatches) > 0 {
		t.Errorf("a program that reads its config: %+v, %+v", d.Params, d.Mismatches)
	}
}
