package supervisor

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// BootID gives the kernel's identifier of this boot.
func BootID() (string, error) {
	data, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("read boot id: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// MarkVariable is the variable with the mark, for whoever starts processes of a job that do not inherit its environment.
const MarkVariable = markVar

// Mark is put into the environment of every process of the job. It is made from the nonce but does not give it away, so
// that what a lost supervisor left behind can be told from everything else on the machine.
func Mark(nonce string) string {
	sum := sha256.Sum256([]byte("cvlab mark " + nonce))
	return hex.EncodeToString(sum[:12])
}

// stat is the part of /proc/PID/stat that matters here.
type stat struct {
	Proc
	state  byte
	parent int
	name   string // of its program, at most 15 bytes
	ticks  uint64 // of processor time that it used, 100 a second
	total  uint64 // the same with the children that it has waited for
	// stack is where its stack begins: the same for a process and what it forked, another one for each program that is started.
	stack uint64
}

func readStat(pid int) (stat, error) {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return stat{}, err
	}
	// The second field is the program's name, which may hold blanks and parentheses.
	open, end := bytes.IndexByte(data, '('), bytes.LastIndexByte(data, ')')
	fields := strings.Fields(string(data[end+1:]))
	if open < 0 || end < open || len(fields) < 26 {
		return stat{}, fmt.Errorf("read process %d: short stat", pid)
	}
	s := stat{Proc: Proc{PID: pid}, state: fields[0][0], name: string(data[open+1 : end])}
	if s.parent, err = strconv.Atoi(fields[1]); err != nil {
		return stat{}, fmt.Errorf("read process %d: %w", pid, err)
	}
	number := func(field int) uint64 { // as proc(5) counts them
		n, numberErr := strconv.ParseUint(fields[field-3], 10, 64)
		err = errors.Join(err, numberErr)
		return n
	}
	s.ticks = number(14) + number(15)
	s.total = s.ticks + number(16) + number(17)
	s.Start, s.stack = number(22), number(28)
	if err != nil {
		return stat{}, fmt.Errorf("read process %d: %w", pid, err)
	}
	return s, nil
}

// allProcs lists every process now, without zombies.
func allProcs() []stat {
	d, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer d.Close()
	names, _ := d.Readdirnames(-1)
	var all []stat
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if s, err := readStat(pid); err == nil && s.state != 'Z' && s.state != 'X' {
			all = append(all, s)
		}
	}
	return all
}

// descendants lists the processes below root, nearest first, without root.
func descendants(root int) []stat {
	below := make(map[int][]stat)
	for _, s := range allProcs() {
		below[s.parent] = append(below[s.parent], s)
	}
	list := slices.Clone(below[root])
	for i := 0; i < len(list); i++ {
		list = append(list, below[list[i].PID]...)
	}
	return list
}

// hasEnv says whether the process was started with this KEY=VALUE. False if that cannot be read.
func hasEnv(pid int, entry string) bool { return slices.Contains(wordsOf(pid, "environ"), entry) }

// wordsOf reads one of the lists that the kernel has of a process, cmdline or environ; nil if that cannot be read.
func wordsOf(pid int, list string) []string {
	data, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + list)
	if err != nil {
		return nil
	}
	return strings.Split(strings.TrimRight(string(data), "\x00"), "\x00")
}
