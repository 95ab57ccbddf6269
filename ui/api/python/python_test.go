package python

import (
	"encoding/json"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// python gives a Python that can import what is named. CVLAB_TEST_PYTHON names one more to try.
func python(t *testing.T, modules ...string) string {
	t.Helper()
	all := strings.Join(append(modules, "json"), ", ")
	if name := os.Getenv("CVLAB_TEST_PYTHON"); name != "" && exec.Command(name, "-c", "import "+all).Run() == nil {
		return name
	}
	return needs.Python(t, all)
}

// place is a run directory with the printed file in it.
type place struct {
	t   *testing.T
	dir string
}

func newPlace(t *testing.T) place {
	t.Helper()
	p := place{t, t.TempDir()}
	p.write("cvlab_run.py", Run)
	return p
}

func (p place) write(name, text string) {
	p.t.Helper()
	if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644); err != nil {
		p.t.Fatal(err)
	}
}

// command runs a script as cvlab would.
func (p place) command(python, script string, env ...string) *exec.Cmd {
	p.write("train.py", script)
	cmd := exec.CommandContext(p.t.Context(), python, "-u", "train.py")
	cmd.Dir = p.dir
	cmd.Env = append(os.Environ(), append([]string{"CVLAB_RUN_DIR=" + p.dir, "CVLAB_CKPT_DIR=" + filepath.Join(p.dir, "ckpt"), "CUDA_VISIBLE_DEVICES="}, env...)...)
	return cmd
}

func (p place) run(python, script string, env ...string) string {
	p.t.Helper()
	out, err := p.command(python, script, env...).CombinedOutput()
	if err != nil {
		p.t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

func (p place) checkpoints() []string {
	p.t.Helper()
	entries, err := os.ReadDir(filepath.Join(p.dir, "ckpt"))
	if err != nil {
		p.t.Fatal(err)
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// points reads metrics.jsonl: the values of one curve.
func (p place) points(key string) []float64 {
	p.t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, "metrics.jsonl"))
	if err != nil {
		p.t.Fatal(err)
	}
	var values []float64
	for line := range strings.Lines(string(text)) {
		var row map[string]any
		if err := json.Unmarshal([]byte(line), &row); err != nil {
			p.t.Fatalf("%q: %v", line, err)
		}
		switch v := row[key].(type) {
		case float64:
			values = append(values, v)
		case string: // NaN
			number, err := strconv.ParseFloat(v, 64)
			if err != nil {
				p.t.Fatalf("%q: %v", line, err)
			}
			values = append(values, number)
		}
	}
	return values
}

func TestPythonFileKeepsWhatIsWhole(t *testing.T) {
	interpreter, p := python(t), newPlace(t)
	const script = `
import cvlab_run, os
run = cvlab_run.Run(keep=2)
start = run.load(lambda path: int(open(path).read())) or 0
print("from", start)
for epoch in range(start, start + 4):
    def write(path):
        assert os.path.basename(path).startswith("."), path
        with open(path, "w") as f:
            f.write(str(epoch + 1))
    run.save(f"epoch{epoch + 1}.txt", write)
    run.log(epoch + 1, loss=1 / (epoch + 1), bad=float("nan"))
`
	if out := p.run(interpreter, script); out != "from 0\n" {
		t.Errorf("a fresh start says %q", out)
	}
	if got := p.checkpoints(); !slices.Equal(got, []string{"epoch3.txt", "epoch4.txt"}) {
		t.Errorf("checkpoints %q, want the newest two", got)
	}
	if got := p.points("loss"); !slices.Equal(got, []float64{1, 0.5, 1 / 3.0, 0.25}) || len(p.points("bad")) != 4 || !math.IsNaN(p.points("bad")[3]) {
		t.Errorf("loss %v, bad %v", got, p.points("bad"))
	}
	if out := p.run(interpreter, script, "CVLAB_RESUME_FROM="+filepath.Join(p.dir, "ckpt", "epoch4.txt")); out != "from 4\n" {
		t.Errorf("the next attempt says %q", out)
	}
	before := p.points("loss")
	if p.run(interpreter, script, "RANK=1"); len(p.points("loss")) != len(before) || slices.Contains(p.checkpoints(), "epoch1.txt") {
		t.Error("rank 1 wrote files")
	}
}

// SIGUSR1 is how cvlab asks for a checkpoint before it moves a run.
func TestPythonFileAnswersTheSignal(t *testing.T) {
	interpreter, p := python(t), newPlace(t)
	cmd := p.command(interpreter, `
import cvlab_run, time
run = cvlab_run.Run()
print("ready")
while not run.asked():
    time.sleep(0.01)
run.save("asked", lambda path: __import__("os").mkdir(path))
assert not run.asked()
`)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadFull(out, make([]byte, len("ready\n"))); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if got := p.checkpoints(); !slices.Equal(got, []string{"asked"}) {
		t.Errorf("checkpoints %q", got)
	}
}

// trains has a script train two epochs, and then go on from what it published.
func trains(t *testing.T, module, checkpoint, script string) {
	t.Helper()
	const model = `
import os, sys, torch, cvlab_run
from torch.utils.data import DataLoader, TensorDataset
torch.manual_seed(1)
x = torch.rand(32, 4); y = x.sum(1, keepdim=True)
epochs = int(os.environ["EPOCHS"])
`
	interpreter, p := python(t, "torch", module), newPlace(t)
	if out := p.run(interpreter, model+script, "EPOCHS=2"); !strings.Contains(out, "epoch 1") || !strings.Contains(out, "epoch 2") {
		t.Errorf("the first attempt:\n%s", out)
	}
	if !slices.Contains(p.checkpoints(), checkpoint) || len(p.points("loss")) < 2 {
		t.Fatalf("checkpoints %q, loss %v", p.checkpoints(), p.points("loss"))
	}
	out := p.run(interpreter, model+script, "EPOCHS=3", "CVLAB_RESUME_FROM="+filepath.Join(p.dir, "ckpt", checkpoint))
	if strings.Contains(out, "epoch 1\n") || strings.Contains(out, "epoch 2\n") || !strings.Contains(out, "epoch 3") {
		t.Errorf("the second attempt does not go on with epoch 3:\n%s", out)
	}
}

func TestPythonFileWithTorch(t *testing.T) {
	needs.Slow(t)
	trains(t, "torch", "last.pt", `
layer = torch.nn.Linear(4, 1); optimizer = torch.optim.SGD(layer.parameters(), lr=0.1)
run = cvlab_run.Run()
state = run.load(torch.load) or {"epoch": 0, "layer": layer.state_dict()}
layer.load_state_dict(state["layer"])
for epoch in range(state["epoch"], epochs):
    print("epoch", epoch + 1)
    loss = torch.nn.functional.mse_loss(layer(x), y)
    optimizer.zero_grad(); loss.backward(); optimizer.step()
    run.log(epoch + 1, loss=loss)
    run.save("last.pt", lambda path: torch.save({"epoch": epoch + 1, "layer": layer.state_dict()}, path))
`)
}

// The callbacks do their part where the frameworks are not installed: stand-ins call them as the real trainers do.
func TestPythonFileCallbacks(t *testing.T) {
	interpreter, p := python(t), newPlace(t)
	p.write("pytorch_lightning.py", "class Callback: pass\n")
	p.write("transformers.py", "class TrainerCallback: pass\n")
	p.run(interpreter, `
import os, signal, types, cvlab_run

def save(path):
    open(path, "w").write("whole")

strategy = types.SimpleNamespace(reduce_boolean_decision=lambda mine, all: mine)
trainer = types.SimpleNamespace(world_size=2, strategy=strategy, current_epoch=0, callback_metrics={"loss": 0.5, "text": "x"}, save_checkpoint=save)
callback = cvlab_run.lightning()
callback.on_train_batch_end(trainer, None, None, None, 0)
assert not os.path.exists("ckpt/last.ckpt")
os.kill(os.getpid(), signal.SIGUSR1)
callback.on_train_batch_end(trainer, None, None, None, 1)
assert open("ckpt/last.ckpt").read() == "whole"
callback.on_train_epoch_end(trainer, None)

args, state = types.SimpleNamespace(output_dir="out"), types.SimpleNamespace(global_step=7)
control = types.SimpleNamespace(should_save=False)
callback = cvlab_run.hugging_face()
callback.on_step_end(args, state, control, model=None)
assert not control.should_save
os.kill(os.getpid(), signal.SIGUSR1)
callback.on_step_end(args, state, control, model=None)
assert control.should_save
os.makedirs("out/checkpoint-7/deep")
save("out/checkpoint-7/deep/model.bin")
callback.on_save(args, state, control, model=None)
callback.on_log(args, state, control, logs={"loss": 0.25, "epoch": 1.0}, model=None)
`)
	if got := p.checkpoints(); !slices.Equal(got, []string{"checkpoint-7", "last.ckpt"}) {
		t.Errorf("checkpoints %q", got)
	}
	if text, err := os.ReadFile(filepath.Join(p.dir, "ckpt", "checkpoint-7", "deep", "model.bin")); err != nil || string(text) != "whole" {
		t.Errorf("%q, %v", text, err)
	}
	if got := p.points("loss"); !slices.Equal(got, []float64{0.5, 0.25}) {
		t.Errorf("loss %v", got)
	}
}
