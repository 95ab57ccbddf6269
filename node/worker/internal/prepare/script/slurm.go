package script

import (
	"cmp"
	_ "embed"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/fsm/sbatch"
	"github.com/deveronica/cvlab/fsm/spec"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// The Slurm commands are bash scripts, so that they also work in containers.
var (
	//go:embed slurm/batch.sh
	batchScript string
	//go:embed slurm/srun.sh
	srunScript string
	//go:embed slurm/scontrol.sh
	scontrolScript string
	//go:embed slurm/hostname.sh
	hostnameScript string
)

// seedScript replaces BASH_ENV for the job script only.
const seedScript = `[ ! -r "$CVLAB_SLURM_BASH_ENV" ] || . "$CVLAB_SLURM_BASH_ENV"
BASH_ENV=$CVLAB_SLURM_BASH_ENV RANDOM=%d
`

// requeueFile is the file in the script directory that "scontrol requeue" creates.
const requeueFile = "requeue"

// Requeued reports whether an attempt has called "scontrol requeue".
func (h *Hook) Requeued(experiment uint64, attempt int) bool {
	return fsutil.Lexists(filepath.Join(h.scriptDir(experiment, attempt), requeueFile))
}

// NoticeOf returns the signal that a job script requests with --signal, or nil.
func NoticeOf(s *fsm.Spec) *supervisor.Notice {
	if signal := sbatch.Parse(s.Script).Signal; s.Sbatch && signal != nil {
		return &supervisor.Notice{Signal: signal.Name, Before: signal.Before, Main: signal.Batch}
	}
	return nil
}

// addSlurm provides a job with srun, scontrol and the variables of a Slurm batch job.
func (h *Hook) addSlurm(o hook.Request, meeting *hook.Rendezvous, res *hook.Result, files *scriptFiles) error {
	a, err := allocationOf(h.Replica.View(), o, meeting)
	if err != nil {
		return err
	}
	given := hook.EnvMap(o.Job.Env)
	env := map[string]string{}
	for name := range given {
		// A program that finds RANK would ignore SLURM_PROCID.
		misleads := strings.HasPrefix(name, "SLURM_") || slices.Contains([]string{"RANK", "LOCAL_RANK", "WORLD_SIZE"}, name)
		if _, asked := o.Spec.Env[name]; misleads && !asked {
			res.Unset = append(res.Unset, name)
		}
	}
	for name, value := range a.variables() {
		if _, asked := o.Spec.Env[name]; !asked {
			env[name] = value
		}
	}
	env["CVLAB_SLURM_DIR"] = files.dir
	env["SLURM_JOB_USER"] = cmp.Or(given["USER"], o.Experiment.User)
	if len(a.hosts) > 1 {
		env["CVLAB_SLURM_PORT"] = strconv.Itoa(meeting.Port)
		files.add("bin/hostname", hostnameScript)
		// Every machine runs the script, and all must get the same "--rdzv_id $RANDOM".
		files.add("seed.sh", fmt.Sprintf(seedScript, o.Attempt.Token.Index%(1<<31)))
	}
	files.add("bin/srun", srunScript)
	files.add("bin/scontrol", scontrolScript)
	res.Env = env
	res.Argv = append([]string{"sh", files.add("batch.sh", batchScript)}, res.Argv...)
	return nil
}

// allocation is an attempt in Slurm's terms.
type allocation struct {
	job      *sbatch.Job
	id       uint64
	name     string
	restarts int
	// hosts are the addresses of the machines, since their names may not resolve.
	hosts      []string
	rank, gpus int
	// task is the array index, or "" outside an array. arrayID is the array's first experiment.
	task    string
	arrayID uint64
}

func allocationOf(v fsm.View, o hook.Request, meeting *hook.Rendezvous) (a allocation, err error) {
	a = allocation{job: sbatch.Parse(o.Spec.Script), id: o.Attempt.Experiment, gpus: len(o.Attempt.GPUs), arrayID: o.Experiment.Batch, hosts: []string{"localhost"}}
	a.name = cmp.Or(o.Spec.Name, "sbatch")
	if o.Spec.Name == "" && o.Spec.Script != "" {
		a.name = filepath.Base(o.Spec.Command[0])
	}
	for earlier := range v.Attempts(a.id) {
		if earlier.Number < o.Attempt.Number && !earlier.StartedAt.IsZero() {
			a.restarts++
		}
	}
	if len(o.Attempt.Gang) > 0 {
		a.hosts = nil
		a.rank = meeting.Rank
	}
	for _, part := range o.Attempt.Gang {
		n := v.Node(part.Node)
		if n == nil {
			return a, fmt.Errorf("node %s of this multi-machine run is unknown to this machine", part.Node)
		}
		host, _, err := net.SplitHostPort(n.Mesh)
		if err != nil {
			return a, fmt.Errorf("find the address of node %s: %w", n.Name, err)
		}
		a.hosts = append(a.hosts, host)
	}
	a.task, err = spec.ArrayTask(&o.Spec, o.Experiment.Ordinal)
	return a, err
}

// variables returns the variables that Slurm sets for a batch script. As in Slurm, those for tasks
// exist only if the script specifies tasks: Lightning starts its own processes otherwise.
func (a allocation) variables() map[string]string {
	nodes := len(a.hosts)
	list := strings.Join(a.hosts, ",")
	env := map[string]string{
		"SLURM_JOB_NAME": a.name, "SLURM_CLUSTER_NAME": "cvlab", "SLURM_JOB_PARTITION": "cvlab",
		"SLURM_JOB_NODELIST": list, "SLURM_NODELIST": list, "SLURMD_NODENAME": a.hosts[0], "SLURM_LAUNCH_NODE_IPADDR": a.hosts[0],
		"SLURM_NODEID": strconv.Itoa(a.rank), "SLURM_PROCID": "0", "SLURM_LOCALID": "0",
	}
	set := func(n int, names ...string) {
		for _, name := range names {
			if n > 0 {
				env[name] = strconv.Itoa(n)
			}
		}
	}
	tasks := a.job.TaskCount(nodes, a.gpus)
	perNode := (max(nodes, tasks) + nodes - 1) / nodes
	set(int(a.id), "SLURM_JOB_ID", "SLURM_JOBID")
	set(nodes, "SLURM_JOB_NUM_NODES", "SLURM_NNODES")
	set(tasks, "SLURM_NTASKS", "SLURM_NPROCS")
	set(a.job.CPUsPerTask, "SLURM_CPUS_PER_TASK")
	set(perNode*max(1, a.job.CPUsPerTask), "SLURM_CPUS_ON_NODE")
	set(a.gpus, "SLURM_GPUS_ON_NODE", "SLURM_GPUS_PER_NODE")
	set(a.gpus*nodes, "SLURM_GPUS")
	set(a.restarts, "SLURM_RESTART_COUNT")
	if tasks > 0 {
		set(perNode, "SLURM_NTASKS_PER_NODE")
	}
	if a.gpus > 0 {
		set(a.job.GPUsPerTask, "SLURM_GPUS_PER_TASK")
	}
	if a.job.SharedGPUs {
		env["SLURM_GPU_BIND"] = "none"
	}
	for name, n := range map[string]int{"SLURM_TASKS_PER_NODE": perNode, "SLURM_JOB_CPUS_PER_NODE": perNode * max(1, a.job.CPUsPerTask)} {
		set(n, name)
		if nodes > 1 {
			env[name] += fmt.Sprintf("(x%d)", nodes)
		}
	}
	if a.task == "" {
		return env
	}
	env["SLURM_ARRAY_TASK_ID"] = a.task
	set(int(a.arrayID), "SLURM_ARRAY_JOB_ID")
	if all := a.job.Array; len(all) > 0 {
		env["SLURM_ARRAY_TASK_MIN"], env["SLURM_ARRAY_TASK_MAX"] = strconv.Itoa(all[0]), strconv.Itoa(all[len(all)-1])
		set(len(all), "SLURM_ARRAY_TASK_COUNT")
		set(max(1, all[min(1, len(all)-1)]-all[0]), "SLURM_ARRAY_TASK_STEP")
	}
	return env
}
