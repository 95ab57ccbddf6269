package browser

import (
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/ui/api"
)

func TestContinueAFinishedRun(t *testing.T) {
	l := newLab(t)
	m := nodetest.Start(t, 1).Nodes[0]
	const script = `n=$(cat last.pt 2>/dev/null || echo 0)
while [ $n -lt $2 ]; do n=$((n + 1)); echo "epoch $n val_acc=0.$n"; echo $n > last.pt; done
`
	_, err := m.Client().Add(t.Context(), api.AddRequest{
		Command: []string{"sh", "train.sh", "--epochs", "3"}, Code: ship(t, m, "train.sh", script),
	})
	if err != nil {
		t.Fatal(err)
	}
	m.WaitStatus(1, fsm.Completed)

	x := openNode(l, m, "/runs/1")
	x.click(".acts button", "Continue")
	x.read("Continue #1", ".origin")
	x.read("sh train.sh --epochs 3", ".plan .command")
	x.walk("/execute?from=1&continue=1&set=epochs%3D4")
	x.read("sh train.sh --epochs 4", ".plan .command")
	x.picture("continue")
	x.click(".submit .main")
	x.read("#2 queued", ".toasts")
	m.WaitStatus(2, fsm.Completed)
	if got := m.Output(2); got != "epoch 4 val_acc=0.4\n" {
		t.Errorf("the new run printed %q", got)
	}
	x.walk("/runs/2")
	x.read("Continues #1", ".overview")
	x.picture("continued")
}
