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
	"github.com/deveronica/cvlab/fsm/spec/kitinfo"
	"github.com/deveronica/cvlab/node"
	"github.com/deveronica/cvlab/node/nodetest"
	"github.com/deveronica/cvlab/node/worker"
	"github.com/deveronica/cvlab/ui/api"
)

// starterConfigs returns the configs that the Execute page offers and the tutorial's config,
// completed as the page completes them.
func starterConfigs(t *testing.T, kit *kitinfo.Inventory) map[string]string {
	t.Helper()
	source, err := os.ReadFile("../../ui/src/pages/execute/templates.ts")
	if err != nil {
		t.Fatal(err)
	}
	configs := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)id: \"(\\w+)\".*?config: `(.*?)`").FindAllStringSubmatch(string(source), -1) {
		configs["starter "+m[1]] = m[2]
	}
	if len(configs) != 5 {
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

// upstream returns the inventory of cvlab-kit at 88e8974, limited to the parts that the starter
// configs need.
func upstream() *kitinfo.Inventory {
	return &kitinfo.Inventory{
		Agents: map[string]kitinfo.Agent{"supervised": {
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

// The starter configs contain everything that the kit requires.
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

// atFault lists the configs in cvlab-kit's repository, as of 88e8974, that fail because of the
// config itself or the kit's code, with their error messages.
var atFault = map[string]string{
	// The classification agent uses self.create.train.
	"config/example.yaml": "No base class found for component category 'train'",

	// Missing agents. Curriculum_mstar exists but imports a missing one.
	"config/detection/irg_sfda.yaml":           "No module named 'cvlabkit.agent.irg_sfda'",
	"config/detection/main.yaml":               "No module named 'cvlabkit.agent.main'",
	"config/detection/voc.yaml":                "No module named 'cvlabkit.agent.basic'",
	"config/flow/paper_figure_generation.yaml": "No module named 'cvlabkit.agent.adaptive_augmentation_flow'",
	"config/mstar_baseline.yaml":               "No module named 'cvlabkit.agent.basic'",
	"config/mstar_curriculum_fisher.yaml":      "No module named 'cvlabkit.agent.basic'",
	"config/templates/generated_basic.yaml":    "No module named 'cvlabkit.agent.basic'",

	// The agents fixmatch, adaptive_augmentation_fixmatch and generative_augmentation_fixmatch use
	// a variable that they never set.
	"config/ssl/adaptive_augmentation.yaml":   "name 'num_classes' is not defined",
	"config/ssl/final_0_fixmatch.yaml":        "name 'num_classes' is not defined",
	"config/ssl/final_1_adaptive_aug.yaml":    "name 'num_classes' is not defined",
	"config/ssl/fixmatch.yaml":                "name 'num_classes' is not defined",
	"config/ssl/generative_augmentation.yaml": "name 'num_classes' is not defined",

	// These resume from the model trained by config/flow/pretrain_flow_generator.yaml.
	"config/ssl/fixmatch_flow_randaugment.yaml":      "Flow checkpoint not found",
	"config/ssl/paper_fixmatch_pretrained_flow.yaml": "Flow checkpoint not found",

	"config/rectified_flow_example.yaml": "not valid YAML", // PyYAML also rejects it
}

// brief shortens an epoch of any of the configs to a few seconds.
var brief = []string{"epochs=1", "steps_per_epoch=1", "batch_size=2", "num_workers=0", "size=32", "num_labeled=20"}

// Given a checkout of cvlab-kit, a node trains every config in the repository and every starter
// config: one epoch of the first combination, on a small dataset. The preview never predicts a
// failure for a config that trains, and it predicts which configs produce curves.
func TestEveryConfigOfTheKitTrains(t *testing.T) {
	python, kit := realKit(t)
	smallData(t, python, kit)
	configs := starterConfigs(t, worker.Kit{Dir: kit}.Inventory())
	// These run a command instead of cvlab-kit.
	delete(configs, "starter sample")
	delete(configs, "starter search")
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

// notInstalled matches Python's import error for packages other than the kit's own.
var notInstalled = regexp.MustCompile(`No module named '((?:[^c']|c[^v])[^']*)'`)

// wantTruePreview compares the preview of a config with its completed run.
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

// smallData creates MSTAR and CIFAR-10 datasets with a few images each, at the paths that the kit's
// configs use.
func smallData(t *testing.T, python, kit string) {
	t.Helper()
	mstar := filepath.Join(kit, "data", "mstar")
	pictures(t, mstar, 10)
	for _, split := range []string{"TRAIN", "TEST"} { // some configs use lowercase
		if err := os.Symlink(split, filepath.Join(mstar, strings.ToLower(split))); err != nil {
			t.Fatal(err)
		}
	}
	for _, root := range []string{"data", "data/cifar10"} {
		if out, err := exec.Command(python, "../worker/internal/prepare/testdata/kit/smallcifar.py", filepath.Join(kit, root)).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	// torchvision verifies the files against the checksums of the real ones, and one loss would
	// download VGG weights.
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
