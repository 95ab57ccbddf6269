package doctor

import (
	"os"
	"strconv"

	"github.com/deveronica/cvlab/executor/cgroup"
)

// examineResources reports how CPU and memory are divided by the node with a PID or, for 0,
// by a node that this process would start. A service often has other rights than a shell.
func examineResources(pid int) Finding {
	if pid > 0 {
		return judgeResources(cgroup.Detect(pid))
	}
	f := judgeResources(cgroup.Detect(os.Getpid()))
	f.Detail += " (for a node started from this shell)"
	return f
}

func isRunning(pid int) bool {
	_, err := os.Stat("/proc/" + strconv.Itoa(pid))
	return err == nil
}

// judgeResources never reports a failure, because experiments run in every mode.
func judgeResources(s cgroup.Support) Finding {
	mode := string(s.Mode)
	if s.Systemd() {
		mode += ", delegated by systemd"
	}
	cpu, memory := "CPU is divided by weight", "the kernel enforces memory limits"
	if !s.CPU {
		cpu = "CPU is not divided, so an experiment with many processes slows the others"
	}
	if !s.Memory {
		memory = "the node enforces memory limits by polling /proc"
	}
	return Finding{Check: "CPU and memory", OK: true, Detail: mode + ": " + cpu + "; " + memory, Fix: s.Advice}
}
