package sbatch

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestOptions(t *testing.T) {
	for line, want := range map[string]Job{
		`-J "my run" -N2 -n 8 # two machines`:   {Name: "my run", Nodes: 2, Tasks: 8},
		`--job-name='실험 #1' --nodes 2-4`:        {Name: "실험 #1", Nodes: 2},
		"--tasks-per-node=4\t-c 8":              {TasksPerNode: 4, CPUsPerTask: 8},
		"--cpus-per-gpu 4 --mem=32gb":           {CPUsPerGPU: 4, Memory: 32 << 30},
		"--mem=1T --mem-per-cpu=500":            {MemoryPerCPU: 500 << 20},
		"--signal=B:usr1@90":                    {Signal: &Signal{Name: "SIGUSR1", Before: 90 * time.Second, Batch: true}},
		"--signal 15":                           {Signal: &Signal{Name: "SIGTERM", Before: time.Minute}},
		"--mem-per-gpu 16G":                     {MemoryPerGPU: 16 << 30},
		"--gres=gpu":                            {HasGPUs: true, GPUsPerNode: 1},
		"--gres gpu:a100:4":                     {HasGPUs: true, GPUsPerNode: 4, GPUType: "a100"},
		"--gres=gpu:2080ti":                     {HasGPUs: true, GPUsPerNode: 1, GPUType: "2080ti"},
		"--gres=gpu:0":                          {HasGPUs: true},
		"-G v100:2":                             {HasGPUs: true, GPUs: 2, GPUType: "v100"},
		"--gpus-per-task=1 --gpu-bind=none":     {HasGPUs: true, GPUsPerTask: 1, SharedGPUs: true},
		"--no-requeue -N 2":                     {Resumable: new(false), Nodes: 2},
		"--comment=resumable":                   {Resumable: new(true)},
		"-t 90":                                 {TimeLimit: 90 * time.Minute},
		"-t 1:30":                               {TimeLimit: 90 * time.Second},
		"--time=48:00:01":                       {TimeLimit: 48*time.Hour + time.Second},
		"--time=2-12":                           {TimeLimit: 60 * time.Hour},
		"--time=1-0:30":                         {TimeLimit: 24*time.Hour + 30*time.Minute},
		"--time=0-01:02:03":                     {TimeLimit: time.Hour + 2*time.Minute + 3*time.Second},
		"-t 5 --time=UNLIMITED":                 {},
		"-a 9,0-6:3,3%2":                        {Array: []int{0, 3, 6, 9}, ArrayLimit: 2},
		"-d afterok:1:2,afternotok:3,4":         {AfterOK: []uint64{1, 2}, AfterNotOK: []uint64{3}, AfterAny: []uint64{4}},
		"--depend=afterany:7 --job first\\ try": {AfterAny: []uint64{7}, Name: "first try"},
	} {
		got := Parse("\ufeff#!/bin/bash\r\n\r\n# comment\r\n#SBATCH " + line + "\r\n")
		if diff := cmp.Diff(&want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", line, diff)
		}
	}
}

func TestInvalidOptionsNameTheirLine(t *testing.T) {
	for _, line := range []string{
		"--nodes=two", "-N 0", "--nodes", "--time=1h", "-t 1:2:3:4", "-t 400-0", "--gres=gpu:a100:x", "--gpus=$N", "--gpus=-1", "--array=5-1", "-a 0-9:0",
		"-a 0-2000000000", "-a 1%x", "-d afterok:$ID", "-d aftercorr:1", "-d afterok:1?afterok:2", `-J "open`, "hetjob",
		"--mem", "--mem=G", "--mem=$MEM", "--mem=8GG", "--mem-per-cpu=999999T", "--cpus-per-gpu=0",
	} {
		if errs := Parse("#!/bin/sh\n#SBATCH " + line).Errors; len(errs) != 1 || errs[0].Line != 2 || errs[0].Hint.IsZero() {
			t.Errorf("%s: %v", line, errs)
		}
	}
}

func TestIgnoredOptionsAreListed(t *testing.T) {
	j := Parse("#!/bin/sh\n#SBATCH -p gpu --exclusive -N 2\n##SBATCH -N 3\n #SBATCH -N 4\n#SBATCH --gres=gpu:2,tmp:10G\ntrain\n#SBATCH -N 5\n")
	var got []string
	for _, n := range j.Ignored {
		got = append(got, fmt.Sprint(n.Line, " ", n.Option))
	}
	if want := []string{"2 -p gpu", "2 --exclusive", "4 -N 4", "5 --gres=gpu:2,tmp:10G", "7 -N 5"}; !slices.Equal(got, want) || j.Nodes != 2 || j.GPUsPerNode != 2 {
		t.Errorf("ignored %q, job %+v", got, j)
	}
}

func TestAllocation(t *testing.T) {
	for line, want := range map[string][3]int{ // machines, GPUs on each, tasks
		"-N 2 -G 8":                    {2, 4, 0},
		"-n 8 --ntasks-per-node=4":     {2, 0, 8},
		"-N 2 -n 4 --gpus-per-task=2":  {2, 4, 4},
		"-G 8 --gpus-per-node=2":       {4, 2, 0},
		"-G 4 --ntasks-per-gpu=1":      {1, 4, 4},
		"-N 3 --ntasks-per-node=2 -G6": {3, 2, 6},
	} {
		j := Parse("#SBATCH " + line)
		if got := [3]int{j.NodeCount(), j.GPUsOnNode(), j.TaskCount(j.NodeCount(), j.GPUsOnNode())}; got != want {
			t.Errorf("%s: %v, want %v", line, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("#!/bin/sh\n#SBATCH -N2 --gres=gpu:a:2 -a 1-9:2%3 -t 1-2:3 -d afterok:1 -J 'a b' # c\nsrun x\n#SBATCH -n 1\n")
	f.Fuzz(func(t *testing.T, script string) {
		j := Parse(script)
		if len(j.Array) > MaxArray || !slices.IsSorted(j.Array) || j.TimeLimit < 0 || j.NodeCount() < 1 || j.GPUsOnNode() < 0 || j.TaskCount(2, 2) < 0 {
			t.Errorf("%+v", j)
		}
		for _, n := range slices.Concat(j.Errors, j.Ignored) {
			if n.Line < 1 {
				t.Errorf("a note has no line: %+v", n)
			}
		}
	})
}
