package supervisor

import (
	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// oomKills gives what is to be noted about processes that were killed because memory was full: those of the job, where its
// cgroup counts them; else those of the whole machine, which count gives, if the job looks like one of them.
func (s *standing) oomKills(e Exit, group func() (int, bool), count func() int) (own, host int) {
	if n, ok := group(); ok && !leavesGroup(s.rec) {
		return n, 0
	}
	killed := e.Signal == int(unix.SIGKILL) || e.Code == 128+int(unix.SIGKILL) // itself, or a child as its shell tells it
	if e.Reason != ReasonExited || !killed || s.oomBefore < 0 {
		return 0, 0
	}
	return 0, max(0, count()-s.oomBefore)
}

// hostOOMKills gives the kernel's count since the boot, -1 if it has none (Linux before 4.13).
func hostOOMKills() int {
	if n, ok := proc.Root.Numbers("vmstat")["oom_kill"]; ok {
		return int(n)
	}
	return -1
}
