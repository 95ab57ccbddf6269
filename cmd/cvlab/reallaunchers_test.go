//go:build integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/ui/api"
)

// launcherFiles is a project that uses each launcher.
var launcherFiles = map[string]string{
	"ranks.py": `import os, torch
from accelerate import Accelerator
a = Accelerator()
total = int(a.reduce(torch.ones(1, device=a.device)))
a.print("ranks", total, "of", a.num_processes, "on", os.environ["CUDA_VISIBLE_DEVICES"])
a.wait_for_everyone()
a.end_training()  # or Gloo's threads may abort the exit: pytorch/pytorch#179291
`,
	"desktop.yaml": "compute_environment: LOCAL_MACHINE\ndistributed_type: MULTI_GPU\ngpu_ids: 4,5,6,7\nmachine_rank: 0\nmixed_precision: 'no'\nnum_machines: 1\nnum_processes: 4\nuse_cpu: false\n",
	"job.sh":       "python -m accelerate.commands.launch --config_file desktop.yaml ranks.py\n",
	"tasks.py": `import os, submitit
executor = submitit.AutoExecutor(folder="tasks")
executor.update_parameters(gpus_per_node=1, timeout_min=10)
print("task on", executor.submit(os.getenv, "CUDA_VISIBLE_DEVICES").result())
`,
	"app.yaml": "model: {lr: 1}\nlayers: []\n",
	"app.py": `import hydra
@hydra.main(version_base=None, config_path=".", config_name="app")
def main(cfg):
    print("job", cfg)
main()
`,
}

func TestRealLaunchers(t *testing.T) {
	frameworks := needs.Frameworks(t)
	dir := t.TempDir()
	for name, text := range launcherFiles {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	l := newLab(t, 2, "--sim-gpus", "2")
	m := l.machines[0]
	run := func(t *testing.T, args string) string {
		t.Helper()
		out, errs, code := m.cvlabWithin(10*time.Minute, append([]string{"run", "--follow", "--code", dir, "--python", frameworks}, strings.Fields(args)...)...)
		if code != 0 {
			t.Fatalf("exit code %d\n%s%s", code, out, errs)
		}
		return out + errs
	}
	for _, c := range []struct{ name, args, want string }{
		{"accelerate on two machines", "--machines 2 --gpus 1 -- accelerate launch ranks.py", "ranks 2 of 2"},
		{"accelerate in a script with a config", "--machines 2 --gpus 2 -- bash job.sh", "ranks 4 of 4 on 0,1"},
		{"accelerate on the second GPU", "--device m1:1 -- bash job.sh", "ranks 1 of 1 on 1"},
		{"submitit on the second GPU", "--device m1:1 -- python tasks.py", "task on 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if out := run(t, c.args); !strings.Contains(out, c.want) {
				t.Errorf("%q is missing:\n%s", c.want, out)
			}
		})
	}
	t.Run("Hydra's values", func(t *testing.T) {
		first := m.added(t, "--code", dir, "--python", frameworks, "--", "python", "app.py", "+trainer.max_epochs=7")
		l.ended(m, first, fsm.Completed)
		m.must("rerun", first, "--name", "hydra", "--set", "model.lr=1e-3", "--set", "trainer.max_epochs=9")
		if out := m.must("logs", "-f", "hydra"); !strings.Contains(out, "{'lr': 0.001}, 'layers': [], 'trainer': {'max_epochs': 9}") {
			t.Error(out)
		}
		if got := receivedText(t, m, "hydra"); got != "model.lr=0.001 trainer.max_epochs=9 layers=[]" {
			t.Error(got)
		}
	})
	t.Run("Hydra", func(t *testing.T) {
		const command = "-- python app.py -m model.lr=range(0.1,0.3,0.1) layers=[1,2],[3] +tag=choice('a,b')"
		own, swept := run(t, command), run(t, "--hydra-sweep "+command)
		if !strings.Contains(own, "--hydra-sweep") || strings.Count(own, "\njob {") != 4 || strings.Count(swept, "==> run") != 4 {
			t.Fatalf("Hydra's own run:\n%s\nthe sweep:\n%s", own, swept)
		}
		for line := range strings.Lines(own) {
			if strings.HasPrefix(line, "job {") && !strings.Contains(swept, line) {
				t.Errorf("the sweep lacks %s%s", line, swept)
			}
		}
	})
	t.Run("no GPU on a named machine", func(t *testing.T) {
		id := l.submit(m, api.AddRequest{Command: []string{"sh", "-c", `test -z "$CVLAB_GPU_UUIDS"`}, Device: "m2", GPUs: new(0)})
		l.waitStatus(m, id, fsm.Completed)
	})
}
