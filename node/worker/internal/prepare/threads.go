package prepare

import (
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/fsm"
	"github.com/deveronica/cvlab/node/worker/internal/prepare/hook"
)

// ompThreads sizes the thread pools of OpenMP, and of most libraries whose own variable is unset.
const ompThreads = "OMP_NUM_THREADS"

// ranksLauncher matches commands that start one process per GPU.
var ranksLauncher = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\b(?:torchrun|torch\.distributed\.(?:run|launch)|accelerate launch|mpirun|mpiexec)\b|(?m:(?:^|[\s/])deepspeed\s)`)
})

// applyShare sizes the job's thread pools for its share of the machine, and returns its limits.
func (p *Preparer) applyShare(env map[string]string, o hook.Request) cgroup.Limits {
	if p.cfg.Share == nil {
		return cgroup.Limits{}
	}
	cpus := p.cfg.Share(&o.Attempt, &o.Spec).CPUs
	defaultThreads(env, &o.Spec, cpus, len(o.Attempt.GPUs))
	return cgroup.Limits{CPUs: cpus, Memory: int64(o.Spec.Memory)}
}

// defaultThreads sets the thread counts that env lacks. Libraries otherwise start one thread per
// core of the whole machine in every process.
func defaultThreads(env map[string]string, s *fsm.Spec, cpus float64, gpus int) {
	if env[ompThreads] != "" { // the other libraries follow it
		return
	}
	command := strings.Join(s.Command, " ") + "\n" + s.Shell + "\n" + s.Script
	if gpus > 1 && (s.Launcher == torchrun || ranksLauncher().MatchString(command)) {
		cpus /= float64(gpus)
	}
	threads := max(1, int(cpus+0.01)) // a share of 3 may have been computed as 2.999…
	env[ompThreads] = strconv.Itoa(threads)
	if strings.Contains(command, ompThreads+"=") { // the others would override the command's value
		return
	}
	// NumExpr rejects more than 64 threads.
	for name, n := range map[string]int{"MKL_NUM_THREADS": threads, "OPENBLAS_NUM_THREADS": threads, "NUMEXPR_NUM_THREADS": min(threads, 64)} {
		if env[name] == "" {
			env[name] = strconv.Itoa(n)
		}
	}
}
