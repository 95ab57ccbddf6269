//go:build integration

package nodetest_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// starterConfigs are those that the page Execute offers, and the tutorial's, completed as the page does it.
func starterConfigs(t *testing.T, kit *spec.Inventory) map[string]string {
	t.Helper()
	source, err := os.ReadFile("../../ui/src/pages/execute-templates.ts")
	if err != nil {
		t.Fatal(err)
	}
	configs := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)id: \"(\\w+)\".*?config: `(.*?)`").FindAllStringSubmatch(string(source), -1) {
		configs["starter "+m[1]] = m[2]
	}
	if len(configs) != 4 {
		t.Fatalf("found %d templates", len(configs))
	}
	for _, name := range []string{"tutorial", "four-gpus"} {
		text, err := os.ReadFile("../../fsm/spec/testdata/fill/" + name + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		p := spec.Fill(string(text), nil, kit)
		if p == nil {
			t.Fatalf("%s: nothing is proposed", name)
		}
		configs["starter "+name] = p.Config
	}
	return configs
}

// upstream is what cvlab-kit had at 88e8974, as far as the starter configs need it.
func upstream() *spec.Inventory {
	return &spec.Inventory{
		Agents: map[string]spec.Agent{"supervised": {
			Needs: []string{"dataloader.train", "dataloader.val", "dataset.train", "dataset.val", "loss", "metric", "model", "optimizer", "sampler", "transform.train", "transform.val"},
			May:   []string{"logger"},
		}},
		Components: map[string][]string{
			"dataloader": {"basic"}, "dataset": {"cifar10", "mstar"}, "logger": {"csv", "wandb"}, "loss": {"cross_entropy", "kl_div"}, "metric": {"accuracy", "f1"},
			"model": {"resnet18", "resnext", "wideresnet"}, "optimizer": {"adam", "adamw", "sgd"}, "sampler": {"subset_random"},
			"transform": {"compose", "normalize", "random_crop", "random_flip", "resize", "to_tensor"},
		},
	}
}

// What the product itself offers as a beginning lacks nothing that the kit asks for.
func TestStarterConfigsAreWhole(t *testing.T) {
	for name, config := range starterConfigs(t, upstream()) {
		r, err := spec.Make(spec.Request{Config: config}, upstream())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, w := range r.Warnings {
			if strings.HasPrefix(w.Message.Code(), "kit.") {
				t.Errorf("%s: it warns: %s", name, w)
			}
		}
	}
}

// atFault are the configs of cvlab-kit's repository, as of 88e8974, that fail by themselves or by the kit's code, and what they end with.
var atFault = map[string]string{
	"config/example.yaml": "No base class found for component category 'train'", // the agent classification asks for self.create.train

	// Agents that are not there. Curriculum_mstar is, and imports one that is not.
	"config/detection/irg_sfda.yaml":           "No module named 'cvlabkit.agent.irg_sfda'",
	"config/detection/main.yaml":               "No module named 'cvlabkit.agent.main'",
	"config/detection/voc.yaml":                "No module named 'cvlabkit.agent.basic'",
	"config/flow/paper_figure_generation.yaml": "No module named 'cvlabkit.agent.adaptive_augmentation_flow'",
	"config/mstar_baseline.yaml":               "No module named 'cvlabkit.agent.basic'",
	"config/mstar_curriculum_fisher.yaml":      "No module named 'cvlabkit.agent.basic'",
	"config/templates/generated_basic.yaml":    "No module named 'cvlabkit.agent.basic'",

	// The agents fixmatch, adaptive_augmentation_fixmatch and generative_augmentation_fixmatch use a variable that they never set.
	"config/ssl/adaptive_augmentation.yaml":   "name 'num_classes' is not defined",
	"config/ssl/final_0_fixmatch.yaml":        "name 'num_classes' is not defined",
	"config/ssl/final_1_adaptive_aug.yaml":    "name 'num_classes' is not defined",
	"config/ssl/fixmatch.yaml":                "name 'num_classes' is not defined",
	"config/ssl/generative_augmentation.yaml": "name 'num_classes' is not defined",

	// They go on from what config/flow/pretrain_flow_generator.yaml has trained.
	"config/ssl/fixmatch_flow_randaugment.yaml":      "Flow checkpoint not found",
	"config/ssl/paper_fixmatch_pretrained_flow.yaml": "Flow checkpoint not found",

	"config/rectified_flow_example.yaml": "not valid YAML", // PyYAML refuses it as well
}

// brief makes an epoch of any of them a matter of seconds.
var brief = []string{"epochs=1", "steps_per_epoch=1", "batch_size=2", "num_workers=0", "size=32", "num_labeled=20"}

// With a checkout of cvlab-kit at hand, a node trains every config that its repository has, and every one that cvlab offers as a beginning: one epoch
// of the first combination, on small data. The preview says of none that trains that it could not, and knows which will have curves.
func TestEveryConfigOfTheKitTrains(t *testing.T) {
	python, kit := realKit(t)
	smallData(t, python, kit)
	configs := starterConfigs(t, worker.Kit{Dir: kit}.Inventory())
	delete(configs, "starter sample") // it has a command instead of cvlab-kit
	if err := filepath.WalkDir(filepath.Join(kit, "config"), func(path string, _ fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".yaml" {
			text, err := os.ReadFile(path)
			configs[strings.TrimPrefix(path, kit+"/")] = string(text)
			return err
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	m := nodetest.Start(t, 1, func(_ int, o *node.Options) {
		o.Kit = worker.Kit{Dir: kit, Command: []string{python, "{kit}/main.py"}}
	}).Nodes[0]
	begun := map[string]uint64{}
	for name, config := range configs {
		added, err := m.Client().Add(t.Context(), api.AddRequest{Config: config, Device: "cpu", Set: brief, Hold: true})
		if err != nil {
			if reason, known := atFault[name]; !known || !strings.Contains(err.Error(), reason) {
				t.Errorf("%s is refused: %v", name, err)
			}
			continue
		}
		begun[name] = added.Experiments[0].ID
		if _, err := m.Client().Bulk(t.Context(), api.BulkRequest{Action: "release", IDs: []uint64{begun[name]}}); err != nil {
			t.Fatal(err)
		}
	}
	for name, id := range begun {
		t.Run(name, func(t *testing.T) {
			d := finished(t, m, id)
			reason, known := atFault[name]
			switch lacks := notInstalled.FindStringSubmatch(m.Output(id)); {
			case d.Status != fsm.Completed && lacks != nil:
				t.Skipf("this machine's Python has no %s", lacks[1])
			case known && (d.Status == fsm.Completed || !strings.Contains(d.Message, reason)):
				t.Errorf("it ended otherwise than with %q: %s, %s", reason, d.Status, d.Message)
			case known:
			case d.Status != fsm.Completed:
				t.Errorf("%s: %s\n%s", d.Status, d.Message, m.Output(id))
			default:
				wantTruePreview(t, m, configs[name], id)
			}
		})
	}
}

// notInstalled matches what Python says of packages that are not the kit's own.
var notInstalled = regexp.MustCompile(`No module named '((?:[^c']|c[^v])[^']*)'`)

// wantTruePreview compares what is said before a submission with a training that has completed.
func wantTruePreview(t *testing.T, m *nodetest.Node, config string, id uint64) {
	t.Helper()
	p, err := m.Client().Preview(t.Context(), api.AddRequest{Config: config})
	if err != nil {
		t.Fatal(err)
	}
	curves := true
	for _, w := range p.Warnings {
		code := w.Codes["message"].Code()
		curves = curves && code != "config.no_csv_logger"
		if strings.HasPrefix(code, "kit.") {
			t.Errorf("it trains, and the preview warns: %s", w.Message)
		}
	}
	if p.Mistake != nil {
		t.Errorf("it trains, and the preview says: %s", p.Mistake.Message)
	}
	got, err := m.Client().Metrics(t.Context(), id, 0, 100)
	if err != nil || len(got.Series) > 0 != curves {
		t.Errorf("curves: %d, %s, %v; the preview says that there are some: %v", len(got.Series), got.Error, err, curves)
	}
}

// smallData puts an MSTAR and a CIFAR-10 of a few pictures where the kit's configs look for them.
func smallData(t *testing.T, python, kit string) {
	t.Helper()
	mstar := filepath.Join(kit, "data", "mstar")
	pictures(t, mstar, 10)
	for _, split := range []string{"TRAIN", "TEST"} { // some configs write it in small letters
		if err := os.Symlink(split, filepath.Join(mstar, strings.ToLower(split))); err != nil {
			t.Fatal(err)
		}
	}
	for _, root := range []string{"data", "data/cifar10"} {
		if out, err := exec.Command(python, "../worker/internal/prepare/testdata/kit/smallcifar.py", filepath.Join(kit, root)).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	// torchvision compares the files with the sums of the real ones, and one loss would fetch the weights of a VGG.
	for file, change := range map[string][2]string{
		"dataset/cifar10.py": {"from torchvision", "import torchvision.datasets.cifar as _c\n_c.check_integrity = lambda *_: True\nfrom torchvision"},
		"loss/lpips.py":      {"vgg16(weights=vgg_weights)", "vgg16(weights=None)"},
	} {
		path := filepath.Join(kit, "cvlabkit", "component", file)
		text, err := os.ReadFile(path)
		if err == nil && !strings.Contains(string(text), change[0]) {
			t.Fatalf("%s has no %q any more", file, change[0])
		}
		if err == nil {
			err = os.WriteFile(path, []byte(strings.Replace(string(text), change[0], change[1], 1)), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
