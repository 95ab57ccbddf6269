package proc

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Tick is the unit of time in a Stat, on all architectures.
const Tick = 10 * time.Millisecond

// ID identifies a process during one boot, although PIDs are reused. Supervisors store it.
type ID struct {
	PID   int    `json:"pid"`
	Start uint64 `json:"start"` // in ticks since boot
}

// Dir returns the directory of the process that now has the PID.
func (id ID) Dir() Dir { return Of(id.PID) }

// Stat describes a process.
type Stat struct {
	ID
	Parent     int
	Name       string // of its program, at most 15 bytes
	State      byte   // such as 'R' for running, or 'Z' for a zombie
	Ticks      uint64 // CPU time
	TotalTicks uint64 // CPU time, including that of the children that it has waited for
	Resident   uint64 // in pages
	Stack      uint64 // where its stack begins, which a fork keeps and an exec changes
	CodeEnd    uint64 // where its executable's code ends
}

// SameImage reports whether no exec lies between two states of a process, or between a parent and
// its child. Without random addresses, the stacks of two programs may coincide.
func (s Stat) SameImage(o Stat) bool { return s.Stack == o.Stack && s.CodeEnd == o.CodeEnd }

// Exited reports whether the process only waits to be reaped.
func (s Stat) Exited() bool { return s.State == 'Z' || s.State == 'X' }

// Stat reads a process's stat file.
func (d Dir) Stat() (Stat, error) {
	data, err := os.ReadFile(d.Path("stat"))
	if err != nil {
		return Stat{}, err
	}
	return parseStat(string(data))
}

func parseStat(text string) (Stat, error) {
	// The program's name may contain spaces and parentheses.
	open := strings.Index(text, " (")
	end := strings.LastIndexByte(text, ')')
	fields := strings.Fields(text[end+1:])
	if open < 0 || end < open || len(fields) < 26 {
		return Stat{}, fmt.Errorf("incomplete process status %q", text)
	}
	pid, err := strconv.Atoi(text[:open])
	number := func(field int) uint64 { // numbered as in proc(5)
		n, numberErr := strconv.ParseUint(fields[field-3], 10, 64)
		err = errors.Join(err, numberErr)
		return n
	}
	s := Stat{ID: ID{pid, number(22)}, Parent: int(number(4)), Name: text[open+2 : end], State: fields[0][0]}
	s.Ticks = number(14) + number(15)
	s.TotalTicks = s.Ticks + number(16) + number(17)
	s.Resident = number(24)
	s.CodeEnd = number(27)
	s.Stack = number(28)
	if err != nil {
		return Stat{}, fmt.Errorf("read process %d: %w", pid, err)
	}
	return s, nil
}

// PIDs lists the machine's processes, including zombies, in ascending order.
func PIDs() (pids []int) {
	d, err := os.Open(string(Root))
	if err != nil {
		return nil
	}
	defer d.Close()
	names, _ := d.Readdirnames(-1)
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// All lists the processes that have not exited.
func All() (all []Stat) {
	for _, pid := range PIDs() {
		if s, err := Of(pid).Stat(); err == nil && !s.Exited() {
			all = append(all, s)
		}
	}
	return all
}

// Descendants lists the processes of All below root, nearest first.
func Descendants(root int) []Stat {
	children := map[int][]Stat{}
	for _, s := range All() {
		children[s.Parent] = append(children[s.Parent], s)
	}
	list := slices.Clone(children[root])
	for i := 0; i < len(list); i++ {
		list = append(list, children[list[i].PID]...)
	}
	return list
}
