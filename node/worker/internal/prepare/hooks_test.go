package prepare

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/needs"
)

// A component that the kit lacks comes from PyTorch, with the config's arguments. The kit's own wins.
func TestMissingComponentsAreSupplied(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	python := needs.Python(t, "torch, torchvision, yaml")
	kit := t.TempDir()
	if err := os.CopyFS(kit, os.DirFS(filepath.Join("testdata", "standin"))); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(kit, "cvlabkit", "component", "model", "other.py"), "")
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), python, kit, `
from cvlabkit.core.creator import Components, Config
cfg = Config(model="resnet50(num_classes=7)", optimizer="rmsprop(centered=false)", lr=0.25, loss="smooth_l1(beta=0.5)")
create = Components(cfg)
model = create.model()
group = create.optimizer(model.parameters()).param_groups[0]
print("got", sum(p.numel() for p in model.parameters()), group["lr"], group["centered"], create.loss().beta)
cfg.update(optimizer="sgd", model="resnet51")
assert "component" in type(create.optimizer(model.parameters())).__init__.__code__.co_filename.split("/")
try:
    create.model()
except ModuleNotFoundError:
    print("no resnet51")
`, nil)
	if err != nil || !strings.Contains(out, "got 23522375 0.25 False 0.5\nno resnet51") {
		t.Errorf("%v\n%s", err, out)
	}
}

// The stubs have the functions that cvlab wraps. The nightly tests use the real packages.
func TestLaunchersStayOnTheirPlacement(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"torch.py":                      "class cuda:\n    is_available = lambda: True\n",
		"submitit/local/local.py":       "def start_controller(folder, cuda_devices=''):\n    return cuda_devices\n",
		"accelerate/commands/launch.py": "def launch_command(args):\n    return args\n",
		"accelerate/commands/config.py": "import types\ndefault_config_file = ''\n" +
			"def load_config_from_file(_):\n    return types.SimpleNamespace(gpu_ids='0,1,2,3', num_processes=4, num_machines=1)\n",
	} {
		write(t, filepath.Join(dir, name), text)
	}
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), needs.Python(t, "sys"), dir, `
import argparse, os
from accelerate.commands.launch import launch_command
from submitit.local.local import start_controller

class Arguments(argparse.Namespace):
    def __getattr__(self, name):
        return () if name == "nondefault" else None

os.environ["CUDA_VISIBLE_DEVICES"] = "5,7"
assert [start_controller("", cuda_devices=d) for d in ("", "0", "0,1", "0,1,2")] == ["", "5", "5,7", "5,7"]
a = launch_command(Arguments(config_file="mine.yaml"))
assert (a.num_processes, a.gpu_ids, os.environ["CUDA_VISIBLE_DEVICES"]) == (2, "all", "5,7"), a
os.environ.update(NNODES="3", NODE_RANK="2", MASTER_ADDR="192.0.2.1", MASTER_PORT="20001")
a = launch_command(Arguments(config_file="mine.yaml"))
assert (a.num_machines, a.num_processes, a.machine_rank, a.main_process_port, a.multi_gpu) == (3, 6, 2, 20001, True), a
`, nil)
	if err != nil || !strings.Contains(out, "submitit requests 3 GPUs, but this run has 2") {
		t.Errorf("%v\n%s", err, out)
	}
}
