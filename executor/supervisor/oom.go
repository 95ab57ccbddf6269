package supervisor

import (
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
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
func hostOOMKills() int { return counter("/proc/vmstat", "oom_kill") }

// counter reads one "NAME NUMBER" line of a kernel's file, -1 if it is not there.
func counter(path, name string) int {
	data, err := os.ReadFile(path)
	if err != nil {
		return -1
	}
	for line := range strings.Lines(string(data)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if word != name {
			continue
		}
		if n, err := strconv.Atoi(rest); err == nil && n >= 0 {
			return n
		}
	}
	return -1
}
