package sbatch

import (
	"strings"

	"github.com/deveronica/cvlab/fsm/message"
)

// maxMemory bounds sizes, so that their products with counts cannot overflow.
const maxMemory = 1 << 46

// setMemory parses SIZE[K|M|G|T], in MiB by default. As in Slurm, all units are binary, with or
// without a B. The three memory options exclude each other, so the last one applies.
func (j *Job) setMemory(field *uint64, value string) result {
	digits := strings.TrimRight(strings.ToUpper(value), "KMGTIB")
	shift, known := map[string]int{
		"": 20, "K": 10, "KB": 10, "KIB": 10, "M": 20, "MB": 20, "MIB": 20, "G": 30, "GB": 30, "GIB": 30, "T": 40, "TB": 40, "TIB": 40,
	}[strings.TrimPrefix(strings.ToUpper(value), digits)]
	n, ok := number(digits, maxIndex)
	if !ok || !known || uint64(n) > maxMemory>>shift {
		return check(false, message.New("sbatch.hint_memory"))
	}
	j.Memory = 0
	j.MemoryPerGPU = 0
	j.MemoryPerCPU = 0
	*field = uint64(n) << shift
	if n == 0 {
		return result{ignored: true, hint: message.New("sbatch.hint_all_memory")}
	}
	return result{}
}

// tasksOnNode returns the number of tasks on the fullest machine of an allocation.
func (j *Job) tasksOnNode(nodes, gpus int) int {
	return divideUp(max(nodes, j.TaskCount(nodes, gpus)), nodes)
}

// CPUsOnNode returns the cores that the job reserves on each of nodes machines with gpus GPUs, or 0
// if it requests none.
func (j *Job) CPUsOnNode(nodes, gpus int) int {
	return max(j.CPUsPerTask*j.tasksOnNode(nodes, gpus), j.CPUsPerGPU*gpus)
}

// MemoryOnNode returns the bytes that the job reserves on each machine, or 0 if it requests none.
// cpus is the number of reserved cores; without any, each task counts as one.
func (j *Job) MemoryOnNode(nodes, gpus, cpus int) uint64 {
	if cpus == 0 {
		cpus = j.tasksOnNode(nodes, gpus)
	}
	return j.Memory + j.MemoryPerGPU*uint64(gpus) + j.MemoryPerCPU*uint64(min(cpus, maxCount))
}
