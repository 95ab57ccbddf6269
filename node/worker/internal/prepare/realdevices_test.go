//go:build integration

package prepare

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// withFrameworks returns the variables of a run in the environment with the real frameworks. For
// DeepSpeed without CUDA, LOCAL_SIZE is the machine's number of devices.
func withFrameworks(t *testing.T) map[string]string {
	t.Helper()
	return map[string]string{
		"PATH": filepath.Join(needs.Frameworks(t), "bin") + ":" + os.Getenv("PATH"), "HOME": t.TempDir(), "OMP_NUM_THREADS": "1",
		"GLOO_SOCKET_IFNAME": "lo", "YOLO_OFFLINE": "true", "DS_ACCELERATOR": "cpu", "LOCAL_SIZE": "8",
	}
}

func TestRealUltralyticsStaysOnItsGPUs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "choose.py"), `
import os, subprocess, sys, types, torch
from ultralytics.utils.torch_utils import select_device

def visible():
    return [gpu for gpu in os.environ["CUDA_VISIBLE_DEVICES"].split(",") if gpu]

torch.cuda.is_available, torch.cuda.device_count = lambda: bool(visible()), lambda: len(visible())
torch.cuda.get_device_properties = lambda _: types.SimpleNamespace(name="simulated", total_memory=1 << 30)
for device in sys.argv[1:]:
    select_device(device, verbose=False)
    print(device, "is", *visible())
if len(sys.argv) > 2:  # the trainer reads the variable back, and its ranks select that value
    subprocess.run([sys.executable, "choose.py", os.environ["CUDA_VISIBLE_DEVICES"]], check=True)
`)
	for gpus, want := range map[string]string{
		"1,2":               "0 is 2\n1 is 1\ncuda is 2\ncpu is\n0,1 is 1 2\n1,2 is 1 2\n",
		"GPU-aaaa,GPU-bbbb": "0,1 is GPU-aaaa GPU-bbbb\nGPU-aaaa,GPU-bbbb is GPU-aaaa GPU-bbbb\n",
	} {
		out := output(t, attemptOn(t, gpus, dir, "python choose.py 0 1 cuda cpu 0,1", withFrameworks(t)))
		if !strings.Contains(out, want) || strings.Count(out, "cvlab: ") != 1 {
			t.Errorf("on %s:\n%s", gpus, out)
		}
	}
}

func TestRealDeepSpeedStaysOnItsGPUs(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "show.sh"), `echo "rank $RANK on $CUDA_VISIBLE_DEVICES."`)
	for flags, want := range map[string]string{
		"": "rank 1 on 4,6.", "--num_gpus 2": "rank 1 on 4,6.", "--num_gpus 1": "rank 0 on 4.", "--include localhost:1": "rank 0 on 6.",
	} {
		script := "deepspeed " + flags + " --no_python --no_local_rank sh show.sh"
		out := output(t, attemptOn(t, "4,6", dir, script, withFrameworks(t)))
		if !strings.Contains(out, want) || strings.Count(out, "cvlab: the program set") != min(len(flags), 1) {
			t.Errorf("%s: want %q in:\n%s", script, want, out)
		}
	}
}

// ranksProgram fails if its group has a rank of another run. It ends once both runs have a group,
// so that their stores exist at the same time.
const ranksProgram = `
import os, sys, time, torch, torch.distributed as dist

def train(rank=None, port=None):
    if rank is None:
        dist.init_process_group("gloo")
    elif sys.argv[1] == "tcp":
        dist.init_process_group("gloo", f"tcp://127.0.0.1:{port}", rank=rank, world_size=2)
    else:
        os.environ.update(MASTER_ADDR="localhost", MASTER_PORT=port)
        dist.init_process_group("gloo", rank=rank, world_size=2)
    run = int(os.environ["RUN"])
    total = torch.tensor(run)
    dist.all_reduce(total)
    assert total == 2 * run
    open(f"met-{run}", "w").close()
    while not os.path.exists(f"met-{3 - run}"):
        time.sleep(0.05)
    dist.barrier()
    dist.destroy_process_group()
    print("trained")

if __name__ == "__main__":
    train() if "RANK" in os.environ else torch.multiprocessing.spawn(train, (sys.argv[2],), 2)
`

func TestRealLaunchersShareAMachine(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"MASTER_PORT": "python ranks.py env $PORT",
		"tcp":         "python ranks.py tcp $PORT",
		"torchrun":    "torchrun --nproc_per_node 2 --master_port $PORT ranks.py",
		"c10d":        "torchrun --nproc_per_node 2 --rdzv_backend c10d --rdzv_endpoint localhost:$PORT --local_addr 127.0.0.1 ranks.py",
		"any port":    "torchrun --nproc_per_node 2 --standalone --local_addr 127.0.0.1 ranks.py",
		"accelerate":  "accelerate launch --num_processes 2 --main_process_port $PORT ranks.py",
		"DeepSpeed":   "deepspeed --num_gpus 2 ranks.py",
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			env := withFrameworks(t)
			write(t, filepath.Join(dir, "ranks.py"), ranksProgram)
			env["PORT"] = unusedPort(t)
			var runs [2]*exec.Cmd
			var logs [2]bytes.Buffer
			for i, gpus := range []string{"0,1", "2,3"} {
				env["RUN"] = strconv.Itoa(i + 1)
				// A run that fails must not keep the other waiting.
				runs[i] = attemptOn(t, gpus, dir, `trap 'touch met-$RUN' EXIT; `+script, env)
				runs[i].Stdout, runs[i].Stderr = &logs[i], &logs[i]
				must(t, runs[i].Start())
			}
			for i, run := range runs {
				if err := run.Wait(); err != nil || strings.Count(logs[i].String(), "trained") != 2 || strings.Contains(logs[i].String(), "cvlab: cannot") {
					t.Errorf("run %d: %v\n%s", i+1, err, &logs[i])
				}
			}
		})
	}
}

func TestRealCompiledOptimizersAreObserved(t *testing.T) {
	t.Parallel()
	python := filepath.Join(needs.Frameworks(t), "bin", "python")
	checkHooks(t, python, "observed.py")
	checkHooks(t, python, "compiled.py")
}
