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

// Owners are the attempts that run on this machine, with what tells their processes from all others.
type Owners map[fsm.Token]supervisor.Life

// ReadOwners reads them from the supervisors' records.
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

// maxAncestors ends a walk that reused process IDs have turned into a circle.
const maxAncestors = 256

// of gives the attempt of a process, the zero token for none. visible is false when the process has ended or cannot be seen from here.
//
// Descent from a supervisor decides, because programs that set their title, such as vLLM and Ray, overwrite their environment. Docker's
// processes descend from its daemon, and are known by the supervisor's mark, which other people cannot guess.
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
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the name before may hold anything
	if err != nil || len(fields) < 2 {
		return 0, false
	}
	parent, err = strconv.Atoi(string(fields[1]))
	return parent, err == nil
}

// variableOf reads a variable of the environment with which a process began; "" if it has none or cannot be read.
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
