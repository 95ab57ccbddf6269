//go:build full

package browser

import (
	"fmt"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

const dailyTraining = `import argparse, os
parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float)
lr = parser.parse_args().lr
os.mkdir("checkpoints")
for epoch, acc in (1, 0.7), (2, 0.9), (3, 0.8):
    print(f"epoch {epoch}/3 val_acc={acc}")
    with open(f"checkpoints/epoch_{epoch}.pt", "w") as f:
        f.write(f"epoch {epoch} lr {lr}")
`

// A user submits, fails, fixes, reruns, compares and downloads.
func TestDailyLoopInABrowser(t *testing.T) {
	python := needs.Python(t, "argparse")
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	// A browser cannot ship code, so it starts from an experiment that has some.
	if _, err := m.Client().Add(t.Context(), api.AddRequest{Command: []string{"true"}, Hold: true, Code: ship(t, m, "train.py", dailyTraining)}); err != nil {
		t.Fatal(err)
	}
	x := openNode(l, m, "/execute?from=1")
	submit := func(id uint64, lr, option string, want fsm.Status) {
		t.Helper()
		x.read(fmt.Sprintf("cvlab rerun %d --current", id-1), ".origin")
		x.read("command", ".cm-content")
		x.clearConfig()
		x.paste(fmt.Sprintf("lr: %s\ncvlab:\n  gpus: 0\n  command: %s train.py %s {lr}\n", lr, python, option))
		x.read("train.py "+option+" "+lr, ".plan .command")
		x.press("Ctrl+Enter")
		x.read(fmt.Sprintf("#%d queued", id), ".toasts")
		m.WaitStatus(id, want)
		x.goTo(fmt.Sprint("/runs/", id))
	}

	submit(2, "0.25", "--rate", fsm.Failed)
	x.read("unrecognized arguments", ".failure")
	x.read("the same code and environment", ".run-fix")
	x.read("cvlab rerun 2 --current", ".run-fix")
	x.picture("run-a-fix")
	x.click(".run-fix a", "Edit the command or config")
	submit(3, "0.75", "--lr", fsm.Completed)

	x.goTo("/compare?id=2,3")
	for _, text := range []string{"lr", "0.25", "0.75"} {
		x.read(text, "main")
	}

	x.goTo("/runs/3?tab=files")
	x.read("Download best checkpoint (a guess)", ".best-checkpoint")
	x.read("best (a guess)", `[data-path="code/checkpoints/epoch_2.pt"]`)
	x.accessible()
	x.picture("best-checkpoint")
	const download = `fetch(document.querySelector(".best-checkpoint a[download]").href).then((r) => r.text()).then((text) => { window.downloaded = text; }), true`
	eval[bool](x, download)
	x.until(`window.downloaded === "epoch 2 lr 0.75"`)
}
