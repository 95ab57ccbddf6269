package gpu

import (
	"context"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
	"time"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// people finds out whose a process is. Names of users are remembered, since looking one up may ask a server.
type people struct {
	proc  proc.Dir // where procfs is mounted
	names map[uint32]string
}

func newPeople() *people {
	return &people{proc: proc.Root, names: map[uint32]string{}}
}

// describe fills in name and owner of a process; a process that has ended or cannot be seen stays without.
func (p *people) describe(pid int, memory uint64) Process {
	out := Process{PID: pid, MemoryUsed: memory}
	dir := p.proc.Of(pid)
	if uid, exists := dir.UID(); exists {
		out.User = p.name(uint32(uid))
		// The owner can choose the name freely.
		out.Name = strings.ToValidUTF8(strings.TrimRight(dir.Read("comm"), "\n"), "?")
	}
	return out
}

func (p *people) name(uid uint32) string {
	if name, ok := p.names[uid]; ok {
		return name
	}
	number := strconv.FormatUint(uint64(uid), 10)
	name := number
	if u, err := user.LookupId(number); err == nil {
		name = u.Username
	} else if known := namedElsewhere(number); known != "" {
		name = known
	}
	p.names[uid] = name
	return name
}

// namedElsewhere asks the system for an account that is not in /etc/passwd, such as one of LDAP: a program without cgo reads that file only.
func namedElsewhere(number string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	line, err := exec.CommandContext(ctx, "getent", "passwd", number).Output()
	if err != nil {
		return ""
	}
	name, _, _ := strings.Cut(string(line), ":")
	return name
}
