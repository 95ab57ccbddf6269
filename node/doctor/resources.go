package doctor

import (
	"os"
	"strconv"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/node/datadir"
)

// examineResources reports how CPU and memory are divided by the node that runs on dataDir, or else
// by a node that this process would start. A service often has other rights than a shell.
func examineResources(dataDir string) Finding {
	if r, err := datadir.ReadRunning(dataDir); err == nil && r.PID > 0 && isRunning(r.PID) {
		return judgeResources(cgroup.Detect(r.PID))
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
