//go:build integration

package main

import (
	"strings"
	"testing"
	"time"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

const slurmGroupProgram = `
import os, torch, torch.distributed as dist
if "RANK" in os.environ:
    dist.init_process_group("gloo")
else:
    dist.init_process_group("gloo", rank=int(os.environ["SLURM_PROCID"]), world_size=int(os.environ["SLURM_NTASKS"]))
total = torch.tensor(dist.get_rank() + 1)
dist.all_reduce(total)
print(f"{os.environ['RECIPE']}: sum {total.item()} of {dist.get_world_size()}")
dist.destroy_process_group()
`

// slurmLightningProgram trains until it has been requeued and has resumed.
const slurmLightningProgram = `
import time, torch, lightning as L

class Model(L.LightningModule):
    def __init__(self):
        super().__init__()
        self.net = torch.nn.Linear(2, 1)

    def on_train_start(self):
        t = self.trainer
        self.resumed = t.global_step > 0
        print(f"{type(t.strategy.cluster_environment).__name__} rank {t.global_rank} of {t.world_size} resumed {self.resumed}")

    def training_step(self, batch, index):
        if self.global_step == 3:
            print("training")
        self.trainer.should_stop = self.resumed
        return self.net(batch).square().mean()

    def on_train_batch_end(self, *_):
        time.sleep(0.2)

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.01)

trainer = L.Trainer(accelerator="cpu", devices=1, num_nodes=2, strategy="ddp", max_epochs=-1, logger=False, enable_checkpointing=False, enable_progress_bar=False)
trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(4000, 2)))
`

func TestRealSlurmRecipesFormOneGroup(t *testing.T) {
	frameworks := needs.Frameworks(t)
	l := newLab(t, 2, "--cpu-slots", "1")
	sh := projectShell(t, l, map[string]string{"group.py": slurmGroupProgram, "job.sh": `#!/bin/bash -e
#SBATCH --nodes=2 --ntasks-per-node=2 --time=15
export MASTER_ADDR=$(hostname) MASTER_PORT=$(shuf -i 20000-30000 -n 1)
RECIPE=procid srun python group.py
head=$(scontrol show hostnames "$SLURM_JOB_NODELIST" | head -1)
address=$(srun --nodes=1 --ntasks=1 -w "$head" hostname --ip-address)
RECIPE=torchrun srun --ntasks-per-node=1 torchrun --nnodes 2 --nproc_per_node 1 --rdzv_id $RANDOM --rdzv_backend c10d --rdzv_endpoint "$address:$1" group.py
`})
	_, port, _ := strings.Cut(freePort(t), ":")
	sh("CONDA_PREFIX="+frameworks+" cvlab run --no-snapshot -f --sbatch job.sh "+port, "procid: sum 10 of 4", "torchrun: sum 3 of 2")
}

func TestRealLightningRequeuesUnderSrun(t *testing.T) {
	frameworks := needs.Frameworks(t)
	l := newLab(t, 2, "--cpu-slots", "1")
	m := l.machines[0]
	sh := projectShell(t, l, map[string]string{"train.py": slurmLightningProgram, "job.sh": "#!/bin/bash\n#SBATCH -N 2 --ntasks-per-node=1 --signal=SIGUSR1@90\nsrun python train.py\n"})
	sh("CONDA_PREFIX=" + frameworks + " cvlab run --no-snapshot --sbatch job.sh")
	l.eventually(10*time.Minute, "the training", func() bool {
		out, _, _ := m.cvlab("logs", "1")
		return strings.Contains(out, "training\n") || l.get(m, 1).Status.Ended()
	})
	sh("cvlab machine drain m2 --now --yes")
	l.eventually(3*time.Minute, "the requeue", func() bool { return l.get(m, 1).Status != "running" })
	sh("cvlab logs 1", "SLURMEnvironment rank 0 of 2 resumed False", "Handling auto-requeue signal", "requeing job 1")
	sh("cvlab machine resume m2; cvlab wait 1 --timeout 10m; cvlab logs 1; cvlab logs 1 --rank 1", "rank 0 of 2 resumed True", "rank 1 of 2 resumed True")
}
