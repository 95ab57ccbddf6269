package health

import (
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor"
	"github.com/deveronica/cvlab/executor/lib/proc"
	"github.com/deveronica/cvlab/executor/supervisor"
	"github.com/deveronica/cvlab/fsm"
)

// Owners maps the attempts that run on this machine to the records that identify their processes.
type Owners map[fsm.Token]supervisor.Life

// ReadOwners reads the running attempts from the supervisors' records.
func ReadOwners(runner *executor.Runner) Owners {
	found := Owners{}
	for _, name := range runner.Running() {
		token, err := fsm.ParseToken(name)
		if err != nil {
			continue
		}
		if life, err := supervisor.ReadLife(filepath.Dir(runner.LogPath(name))); err == nil {
			found[token] = life
		}
	}
	return found
}

// maxAncestors bounds the walk up the process tree, in case PID reuse creates a cycle.
const maxAncestors = 256

// of returns the attempt that owns a process, or the zero token. visible is false if the process
// has exited or is not visible to this one.
//
// Ownership is determined by descent from a supervisor, because programs that set their process
// title, such as vLLM and Ray, overwrite their environment. Docker's processes descend from its
// daemon and are identified by the supervisor's mark, which other users cannot guess.
func (o Owners) of(pid int) (attempt fsm.Token, visible bool) {
	var line []int
	for len(line) < maxAncestors {
		s, err := proc.Of(pid).Stat()
		if err != nil {
			break
		}
		for token, life := range o {
			if life.Supervisor.PID == s.Parent {
				return token, true
			}
		}
		line = append(line, pid)
		pid = s.Parent
	}
	for _, pid := range line {
		mark := proc.Of(pid).Getenv(supervisor.MarkVariable)
		for token, life := range o {
			if mark != "" && mark == supervisor.Mark(life.Nonce) {
				return token, true
			}
		}
	}
	return fsm.Token{}, len(line) > 0
}

// inContainer reports whether a process runs in a container of Docker or containerd.
func inContainer(pid int) bool {
	return otherContainer(proc.Of(pid).Read("cgroup"), proc.Self.Read("cgroup"))
}

// otherContainer reports whether a process's control groups are those of a container, and not the
// node's own, which may be in a container too.
func otherContainer(groups, own string) bool {
	return groups != own && (strings.Contains(groups, "docker") || strings.Contains(groups, "containerd"))
}
