//go:build full

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/processes"
	"github.com/deveronica/cvlab/executor/testlib/needs"
	"github.com/deveronica/cvlab/fsm"
)

// projectShell returns a function that runs shell commands in a new directory with the given files,
// on the lab's first machine. It fails the test unless they succeed and print all wanted texts.
func projectShell(t *testing.T, l *lab, files map[string]string) func(commands string, want ...string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		l.must(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		l.must(os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	return func(commands string, want ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", commands)
		cmd.Dir = dir
		cmd.Env = append(processes.Environment(), "CVLAB_DATA_DIR="+l.machines[0].Dir, "LAB="+l.dir, "PATH="+filepath.Dir(testProgram.path)+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		if err != nil || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(string(out), text) }) {
			t.Errorf("%s: %v; want %q in:\n%s", commands, err, want, out)
		}
		return string(out)
	}
}

func TestScriptsRunAsInATerminal(t *testing.T) {
	t.Parallel()
	l := newLab(t, 1, "--cpu-slots", "2")
	sh := projectShell(t, l, map[string]string{
		"job.sh":     "\ufeff#!/bin/bash\r\n#SBATCH -N 9\r\nsource ./settings\r\n./inner.sh\r\n",
		"settings":   "export SIZE=3\r\n",
		"inner.sh":   "#!/bin/sh\ntrainer \"<$SIZE>\" \"[$SLURM_JOB_ID$(command -v scontrol)]\"\n",
		"conda.sh":   "conda activate other\n",
		"list":       "a\nb\n",
		".gitignore": "",
	})
	sh(`mkdir -p $LAB/venv/bin $LAB/conda/{conda-meta,condabin,bin,etc/profile.d}; touch $LAB/venv/pyvenv.cfg
		printf '#!/bin/sh\necho trained "$@" in "${VIRTUAL_ENV##*/}+${CONDA_PREFIX##*/}"\n' > $LAB/venv/bin/trainer; chmod +x $LAB/venv/bin/trainer
		echo 'conda() { echo "conda got $*"; }' > $LAB/conda/etc/profile.d/conda.sh`)
	const active = "export VIRTUAL_ENV=$LAB/venv CONDA_PREFIX=$LAB/conda; "
	sh(active+`cvlab run -f -- env A=1 ./job.sh; grep -q $'\r' job.sh; test ! -x job.sh`,
		"trained <3> [] in venv+conda", "on machines that have it", "converted Windows line endings", "cvlab run --sbatch ./job.sh")
	sh(active+"cvlab run -f -- bash conda.sh", "conda got activate other")
	sh(`VIRTUAL_ENV=/on/my/laptop cvlab run -f -- sh -c 'echo "ran in [$VIRTUAL_ENV]"'`, "ran in []", "m1 does not have the environment /on/my/laptop")
	sh(`cp settings $LAB/shared.sh; printf 'echo "<$SIZE>"\r\n' >> $LAB/shared.sh; cvlab run -f --no-code -- bash $LAB/shared.sh`, "<3>\n")

	sh(`printf 'echo "got $1"\r\n' | cvlab run -f -- bash -s -- this`, "got this\n")
	sh(`printf '#!/bin/sh\necho "loss: $((1+1))"\n' | cvlab run -f -`, "loss: 2")
	sh(`echo 'cvlab: {command: echo from a config}' | cvlab run -f -`, "from a config")
	sh(`cat list | while read -r x; do cvlab run -f -- sh -c "echo item-$x"; done`, "item-a", "item-b")
}

func TestSlurmJobScripts(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	l := newLab(t, 2, "--sim-gpus", "2")
	sh := projectShell(t, l, map[string]string{
		"gang.sh": `#!/bin/bash
#SBATCH -J pair --nodes=2 --ntasks-per-node 2 --gpus-per-task=1
#SBATCH --partition=gpu
cd "$SLURM_SUBMIT_DIR" && test -e gang.sh || exit
hosts=($(scontrol show hostnames "$SLURM_JOB_NODELIST"))
echo "$SLURM_JOB_NAME $1 hosts=${#hosts[@]} random=$RANDOM"
srun -u sh -c 'echo "task $SLURM_PROCID/$SLURM_NTASKS local $SLURM_LOCALID node $SLURM_NODEID gpu $CUDA_VISIBLE_DEVICES of $CVLAB_VISIBLE_DEVICES"'
srun -N1 -n1 echo only once
`,
		"array.sh": "#SBATCH --array=1-5:2%1\necho \"task $SLURM_ARRAY_TASK_ID of $SLURM_ARRAY_TASK_COUNT in $SLURM_ARRAY_JOB_ID\"\n",
		"steps.sh": `#!/bin/bash
scontrol show hostnames 'gpu[08-10],x' | xargs
srun -n 3 -l sh -c 'echo hello; exit $SLURM_PROCID'; echo "highest $?"
srun -n 2 -K sh -c '[ $SLURM_PROCID = 0 ] || exit 5; exec sleep 600'; echo "killed $?"
mkfifo "$SLURM_TMPDIR/ready"; exec 5<>"$SLURM_TMPDIR/ready"
srun -n 2 sh -c 'trap "echo saved $SLURM_PROCID; exit" USR1; echo >&5; while :; do sleep 0.1; done' &
read -ru 5; read -ru 5; kill -USR1 $!; wait $!
`,
		"requeue.sh": "#!/bin/sh\n[ -n \"$SLURM_RESTART_COUNT\" ] || { scontrol requeue $SLURM_JOB_ID; sleep 600; }\necho \"restart $SLURM_RESTART_COUNT\"\n",
	})
	first := sh("cvlab run -f --sbatch gang.sh -- --fast", "line 3: #SBATCH --partition=gpu is ignored", "pair --fast hosts=2",
		"task 0/4 local 0 node 0 gpu 0 of 0\n", "task 1/4 local 1 node 0 gpu 1 of 1\n", "only once")
	second := sh("cvlab logs 1 --rank 1", "task 2/4 local 0 node 1", "task 3/4 local 1 node 1", regexp.MustCompile(`random=\d+\n`).FindString(first))
	if strings.Contains(second, "only once") {
		t.Errorf("a step for one machine ran on both:\n%s", second)
	}
	sh("cat array.sh | cvlab run -f --sbatch -", "task 1 of 3 in 2", "task 3 of 3 in 2", "task 5 of 3 in 2")
	sh("cvlab rerun 3; cvlab logs -f 5", "task 3 of 3")
	sh(`printf '#SBATCH -d afterok:2\ntrue\n' | cvlab run --sbatch --hold`)
	if after := l.get(l.machines[0], 6).Spec.After; !slices.Equal(after, []uint64{2, 3, 4}) {
		t.Errorf("a dependency on an array waits for %v", after)
	}
	sh("cvlab run --sbatch requeue.sh")
	sh("cvlab run -f --sbatch steps.sh", "gpu08 gpu09 gpu10 x", "2: hello", "highest 2", "killed 5", "saved 0", "saved 1")
	l.waitStatus(l.machines[0], 7, fsm.Completed)
	sh("cvlab logs 7", "restart 1")
}

func TestTableNamesTrainingsOnOtherMachines(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	sh := projectShell(t, newLab(t, 2, "--cpu-slots", "1"), map[string]string{
		"train.py": "for epoch in 1, 2, 3:\n    print(f'epoch {epoch} val_acc: 0.{epoch}')\n",
		"job.sh":   "#!/bin/bash\n#SBATCH --nodes=2\nsrun " + needs.Python(t, "sys") + " train.py\n",
	})
	const warning = "the results cover only the first"
	sh("cvlab run -f --project p --sbatch job.sh", warning)
	sh("cvlab table p", warning)
}

func TestTableAveragesArrayTasks(t *testing.T) {
	needs.Slow(t)
	t.Parallel()
	job := "#!/bin/bash\n#SBATCH --array=0-3\nexport i=$SLURM_ARRAY_TASK_ID\n" + needs.Python(t, "argparse") + " train.py "
	sh := projectShell(t, newLab(t, 1, "--cpu-slots", "4"), map[string]string{
		"train.py": `import argparse, os
p = argparse.ArgumentParser()
for name in "lr", "seed", "fold", "out", "log-file":
    p.add_argument("--" + name)
p.parse_args()
for epoch in 1, 2, 3:
    print(f"epoch {epoch} val_acc: 0.{epoch}{os.environ['i']}")
`,
		"seed.sh":    job + "--seed $SLURM_ARRAY_TASK_ID --out runs/$i\n",
		"fold.sh":    job + "--fold $i --log-file fold$i.log\n",
		"grid.sh":    job + "--lr $((i / 2)) --seed $((i % 2)) --out runs/$i --log-file $i.log\n",
		"unknown.sh": job + "--seed 1 --out runs/$i\n",
	})
	for name, means := range map[string][]string{
		"seed":    {"0.315 ±"},
		"fold":    {"0.315 ±"},
		"grid":    {"0.305 ±", "0.325 ±"},
		"unknown": {"array_task", "0.33"},
	} {
		sh("cvlab run -f --project " + name + " --sbatch " + name + ".sh")
		t.Log(sh("cvlab table "+name, means...))
	}
}
