package health

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"

	"github.com/deveronica/cvlab/executor"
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
		parent, exists := parentOf(pid)
		if !exists {
			break
		}
		for token, life := range o {
			if life.Supervisor.PID == parent {
				return token, true
			}
		}
		line, pid = append(line, pid), parent
	}
	for _, pid := range line {
		mark := variableOf(pid, supervisor.MarkVariable)
		for token, life := range o {
			if mark != "" && mark == supervisor.Mark(life.Nonce) {
				return token, true
			}
		}
	}
	return fsm.Token{}, len(line) > 0
}

func parentOf(pid int) (parent int, exists bool) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	// The process name may contain any byte.
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if err != nil || len(fields) < 2 {
		return 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, err == nil
}

// inContainer reports whether a process runs in a container of Docker or containerd.
func inContainer(pid int) bool {
	groups, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	own, _ := os.ReadFile("/proc/self/cgroup")
	return otherContainer(groups, own)
}

// otherContainer reports whether a process's control groups are those of a container, and not the
// node's own, which may be in a container too.
func otherContainer(groups, own []byte) bool {
	return !bytes.Equal(groups, own) && (bytes.Contains(groups, []byte("docker")) || bytes.Contains(groups, []byte("containerd")))
}

// variableOf returns a variable from a process's initial environment, or "" if it is unset or
// unreadable.
func variableOf(pid int, name string) string {
	env, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
	if err != nil {
		return ""
	}
	for entry := range bytes.SplitSeq(env, []byte{0}) {
		if value, is := bytes.CutPrefix(entry, []byte(name+"=")); is {
			return string(value)
		}
	}
	return ""
}
