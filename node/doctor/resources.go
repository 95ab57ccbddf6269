package doctor

import (
	"os"

	"github.com/deveronica/cvlab/executor/cgroup"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/fsm/message"
)

// examineResources reports how CPU and memory are divided by the node with a PID or, for 0,
// by a node that this process would start. A service often has other rights than a shell.
func examineResources(pid int) Finding {
	if pid > 0 {
		return judgeResources(cgroup.Detect(pid))
	}
	f := judgeResources(cgroup.Detect(os.Getpid()))
	f.Detail = f.Codes.Say("detail", message.New("doctor.from_shell", "detail", f.Codes["detail"]))
	return f
}

func isRunning(pid int) bool {
	_, exists := proc.Of(pid).UID()
	return exists
}

// judgeResources never reports a failure, because experiments run in every mode.
func judgeResources(s cgroup.Support) Finding {
	mode := string(s.Mode)
	if s.Systemd() {
		mode += ", delegated by systemd"
	}
	cpu, memory := message.New("doctor.cpu_divided"), message.New("doctor.memory_enforced")
	if !s.CPU {
		cpu = message.New("doctor.cpu_undivided")
	}
	if !s.Memory {
		memory = message.New("doctor.memory_polled")
	}
	f := passed("CPU and memory", message.New("doctor.resources", "mode", mode, "cpu", cpu, "memory", memory))
	f.Fix = s.Advice
	return f
}
