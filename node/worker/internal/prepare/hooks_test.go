//go:build full

package prepare

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// A component that the kit lacks comes from PyTorch, with the config's arguments. The kit's own
// wins.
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
		"torch.py": "class cuda:\n    is_available = lambda: True\n",
		"submitit/local/local.py": "import subprocess\ndef start_controller(folder, cuda_devices=''):\n" +
			"    return subprocess.check_output('printf %s $CUDA_VISIBLE_DEVICES', shell=True, text=True, env={'CUDA_VISIBLE_DEVICES': cuda_devices})\n",
		"accelerate/commands/launch.py": "def launch_command(args):\n    return args\n",
		"accelerate/commands/config.py": "import types\ndefault_config_file = ''\n" +
			"def load_config_from_file(_):\n    return types.SimpleNamespace(gpu_ids='0,1,2,3', num_processes=4, num_machines=1)\n",
	} {
		write(t, filepath.Join(dir, name), text)
	}
	write(t, filepath.Join(dir, "launch.py"), `
import argparse, os
from accelerate.commands.launch import launch_command
from submitit.local.local import start_controller

class Arguments(argparse.Namespace):
    def __getattr__(self, name):
        return () if name == "nondefault" else None

assert [start_controller("", cuda_devices=d) for d in ("", "0", "0,1", "0,1,2")] == ["", "5", "5,7", "5,7"]
a = launch_command(Arguments(config_file="mine.yaml"))
assert (a.num_processes, a.gpu_ids, os.environ["CUDA_VISIBLE_DEVICES"]) == (2, "all", "5,7"), a
os.environ.update(NNODES="3", NODE_RANK="2", MASTER_ADDR="192.0.2.1", MASTER_PORT="20001")
a = launch_command(Arguments(config_file="mine.yaml"))
assert (a.num_machines, a.num_processes, a.machine_rank, a.main_process_port, a.multi_gpu) == (3, 6, 2, 20001, True), a
`)
	if out := output(t, attemptOn(t, "5,7", dir, needs.Python(t, "sys")+" launch.py", nil)); !strings.Contains(out, "submitit runs its jobs on this machine") {
		t.Error(out)
	}
}

// The simulated torch.load has the default of PyTorch 2.6.
func TestWeightsOnlyIsRelaxedForOwnContent(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "torch/__init__.py"), `
import types
class Tensor: pass
ByteTensor = Other = type("Other", (), {})
nn, optim = types.SimpleNamespace(Module=Other), types.SimpleNamespace(Optimizer=Other)
from .serialization import load, save
`)
	write(t, filepath.Join(dir, "torch/serialization.py"), `
import pathlib, pickle
def save(obj, f):
    pathlib.Path(f).write_bytes(pickle.dumps(obj))
def load(f, *, weights_only=None):
    if weights_only is not False:
        raise pickle.UnpicklingError("Weights only load failed; see weights_only")
    return pickle.loads(pathlib.Path(f).read_bytes())
`)
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), needs.Python(t, "sys"), dir, `
import os, pickle, torch
from cvlab_hooks import checkpoints, process

def loads(name, **options):
    try:
        return torch.load(name, **options)["epoch"]
    except pickle.UnpicklingError:
        return "refused"

process.facts_path = os.path.abspath("facts")
state = {"optimizer": {"state": {}, "param_groups": []}}
torch.save({**state, "epoch": 1}, "copied")  # before any training, as a download would be
checkpoints.files.trained = True
torch.save({**state, "epoch": 2}, "own")
os.rename("own", "renamed")
open("own", "wb").write(pickle.dumps({**state, "epoch": 3}))
print(loads("renamed"), loads("renamed", weights_only=True), loads("own"), loads("copied"))

process.facts_path = "/nonexistent/facts"
torch.save(state, "saved")
print(os.path.exists("saved"))
`, nil)
	if err != nil || !strings.Contains(out, "2 refused refused refused\n") || !strings.Contains(out, "cannot record a checkpoint") || !strings.HasSuffix(out, "True\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// BenchmarkHooks reports what the hooks add to the start of a training, to each of its steps and
// batches, and to a checkpoint. It uses the Python of CVLAB_FRAMEWORKS if that is set.
func BenchmarkHooks(b *testing.B) {
	python := needs.Python(b, "torch")
	if dir := os.Getenv("CVLAB_FRAMEWORKS"); dir != "" {
		python = filepath.Join(dir, "bin", "python")
	}
	hooks, err := (&pythonHooks{dir: b.TempDir()}).writePython()
	if err != nil {
		b.Fatal(err)
	}
	script, err := filepath.Abs("testdata/overhead.py")
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		dir := b.TempDir()
		cmd := exec.CommandContext(b.Context(), python, "-B", script, hooks)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "OMP_NUM_THREADS=1", "CVLAB_VISIBLE_DEVICES=", "CVLAB_FACTS="+filepath.Join(dir, "facts"))
		out, err := cmd.Output()
		var figures map[string]float64
		if err := errors.Join(err, json.Unmarshal(out, &figures)); err != nil {
			b.Fatal(err)
		}
		for unit, value := range figures {
			b.ReportMetric(value, unit)
		}
	}
}

// Only the parsers of the program count, including its subcommands.
func TestParametersOfLaunchersAndLibrariesAreIgnored(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const parser = "import argparse\np = argparse.ArgumentParser()\np.add_argument('--foreign')\n"
	write(t, filepath.Join(dir, "deepspeed/run.py"), parser+"p.add_argument('rest', nargs='...')\np.parse_args()\n")
	write(t, filepath.Join(dir, "deepspeed/__init__.py"), "")
	write(t, filepath.Join(dir, "site-packages/library.py"), parser+"p.parse_known_args()\n")
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), needs.Python(t, "sys"), dir, `
import argparse, os, pathlib, sys
from cvlab_hooks import process
process.facts_path = os.path.abspath("facts")
sys.argv[1:] = "fit", "--data", "d"
sys.path.append(os.path.abspath("site-packages"))
import library, deepspeed.run
p = argparse.ArgumentParser()
p.set_defaults(function=print, limit=float("inf"))
p.add_subparsers(dest="mode").add_parser("fit").add_argument("--data", type=pathlib.Path)
p.parse_args()
print(open("facts").readlines()[-1])
`, nil)
	const want = `[{"key": "data", "value": "d", "options": "--data"}, {"key": "mode", "value": "fit", "options": ""}, {"key": "limit", "value": "inf", "options": ""}]`
	if err != nil || !strings.Contains(out, want) {
		t.Errorf("%v\n%s", err, out)
	}
}

// The fake writer buffers as tensorboardX does.
func TestEventsAreWrittenAtOnce(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "tensorboardX/__init__.py"), "")
	write(t, filepath.Join(dir, "tensorboardX/record_writer.py"), `
class RecordWriter:
    def __init__(self, path): self._writer = open(path, "wb")
    def write(self, data): self._writer.write(data)
    def flush(self): self._writer.flush()
`)
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), needs.Python(t, "sys"), dir, `
import os
from tensorboardX.record_writer import RecordWriter
os.mkdir("s3:")
for path in "events", "s3://events":
    writer = RecordWriter(path)
    writer.write(b"abc")
    print(os.path.getsize(path))
`, nil)
	if err != nil || out != "3\n0\n" {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestOnlyPathsAreSuggestedForACheckpoint(t *testing.T) {
	t.Parallel()
	out, err := pythonOfARun(t, barePreparer(t, Kit{}), needs.Python(t, "sys"), t.TempDir(), `
import argparse, os
from cvlab_hooks import facts, process
process.facts_path = os.path.abspath("facts")
p = argparse.ArgumentParser()
for name in "--checkpoint_key", "--checkpointing_steps", "--checkpoint-path", "-resume":
    p.add_argument(name)
p.parse_args()
print(*(fact["name"] for fact in facts.read("option")))
`, nil)
	if err != nil || out != "-resume --checkpoint-path\n" {
		t.Errorf("%v\n%s", err, out)
	}
}
