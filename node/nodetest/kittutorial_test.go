//go:build integration

package nodetest_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// The configs of cvlab-kit's tutorial train as printed, for one epoch on a small dataset. They are
// submitted by a member to a machine without a kit, like the tutorial's central server.
func TestTheKitsTutorialTrains(t *testing.T) {
	python, kit := realKit(t)
	smallData(t, python, kit)
	// Importing the prepared cifar10 module disables torchvision's checksums.
	const unchecked = "import cvlabkit.component.dataset.cifar10\nfrom .to_tensor import ToTensor\nclass Unchecked(ToTensor): pass\n"
	if err := os.WriteFile(kit+"/cvlabkit/component/transform/unchecked.py", []byte(unchecked), 0o644); err != nil {
		t.Fatal(err)
	}
	before := listing(t, kit)
	lab := nodetest.Start(t, 2, func(i int, o *node.Options) {
		if o.Kit = (worker.Kit{}); i == 1 {
			o.Kit = worker.Kit{Dir: kit, Command: []string{python, "{kit}/main.py"}}
			o.SimulatedGPUs = 4
		}
	})
	server := lab.Nodes[0]
	deadline := time.Now().Add(5 * time.Minute)
	for p := (api.Preview{}); p.Filled == nil; time.Sleep(200 * time.Millisecond) { // until the kit is announced
		var err error
		if p, err = server.Client().Preview(t.Context(), api.AddRequest{Config: "model: resnet18\n"}); err != nil || time.Now().After(deadline) {
			t.Fatalf("no machine offers the kit: %v", err)
		}
	}
	member := newPerson(t, server, "ana")
	read := func(name string) string {
		text, err := os.ReadFile("../../fsm/spec/testdata/fill/" + name + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		return strings.Replace(string(text), "epochs: 100", "epochs: 1", 1)
	}
	for _, c := range []struct{ name, config, output string }{
		{"one GPU", read("tutorial"), "Epoch 1 Validation"},
		{"four GPUs", read("four-gpus"), "using torchvision.models.resnet.resnet50"},
		{"REST", "\nproject: urgent_experiment\nmodel: resnet18(num_classes=10)\noptimizer: adam(lr=0.001)\nloss: cross_entropy\n    ", "Epoch 1 Validation"},
		{"libraries", "model: squeezenet1_1(num_classes=10)\noptimizer: rmsprop(lr=0.001)\nloss: multi_margin\ndataset: {train: CIFAR10(split=train), val: CIFAR10(split=test)}\ntransform: unchecked\n", "using torchvision.datasets.cifar.CIFAR10"},
	} {
		t.Run(c.name, func(t *testing.T) {
			added, err := member.Add(t.Context(), api.AddRequest{Config: c.config, Ask: api.AskMistakes})
			if err != nil || len(added.Filled) == 0 {
				t.Fatalf("%+v, %v", added, err)
			}
			id := added.Experiments[0].ID
			if d := finished(t, server, id); d.Status != fsm.Completed || !strings.Contains(server.Output(id), c.output) {
				t.Fatalf("%s: %s\n%s", d.Status, d.Message, server.Output(id))
			}
			if got, err := member.Metrics(t.Context(), id, 0, 100, "train_loss", "accuracy"); err != nil || len(got.Series) != 2 {
				t.Errorf("curves: %+v, %v", got, err)
			}
			if at, err := member.Locate(t.Context(), fmt.Sprint(id, ":best")); err != nil || !strings.HasSuffix(at.Path, "/best.pt") {
				t.Errorf("the best checkpoint is %+v, %v", at, err)
			}
		})
	}
	if after := listing(t, kit); after != before {
		t.Errorf("the checkout has changed:\n%s\nwas\n%s", after, before)
	}
}
