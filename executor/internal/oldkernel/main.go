// Oldkernel runs a program as if on an older Linux. It rejects the system calls that were added
// later, and for 4.18 it hides cgroup v2, which distributions with that kernel do not use. cvlab's
// behavior on such a machine can thus be tested on any other:
//
//	go test -exec 'oldkernel 4.18' ./executor/...
//
// It works for any user. Only root can hide the cgroups, but other users usually cannot create them
// anyway.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "oldkernel:", err)
		os.Exit(2)
	}
}

func run(args []string) error {
	if len(args) < 2 || refusals()[args[0]] == nil {
		return errors.New("usage: oldkernel 4.18|5.4 PROGRAM [ARGUMENT…]")
	}
	program, err := exec.LookPath(args[1])
	if err != nil {
		return err
	}
	runtime.LockOSThread() // namespaces and filters are per thread
	if os.Geteuid() == 0 && args[0] == "4.18" {
		if err := hideGroups(); err != nil {
			return fmt.Errorf("hide the control groups: %w", err)
		}
	}
	if err := install(refusals()[args[0]]); err != nil {
		return fmt.Errorf("block system calls: %w", err)
	}
	return unix.Exec(program, args[1:], os.Environ())
}

// refusal makes system calls fail: all from a given number on, or one call with a given argument.
type refusal struct {
	call     uint32
	newer    bool   // also all calls with a higher number
	argument int    // index of the argument to test, if any
	mask     uint32 // reject if any of these bits is set; 0: always
	equal    uint32 // or if the argument equals this
	errno    unix.Errno
}

// refusals returns the rules for each simulated Linux version. From 424 on, system calls have the
// same numbers on all architectures, in the order in which they were added.
func refusals() map[string][]refusal {
	return map[string][]refusal{
		"4.18": {
			{call: 424, newer: true, errno: unix.ENOSYS},
			{call: unix.SYS_WAITID, equal: unix.P_PIDFD, errno: unix.EINVAL},
		},
		"5.4": {
			// It exists, but cannot start a process in a cgroup.
			{call: unix.SYS_CLONE3, newer: true, errno: unix.ENOSYS},
			{call: unix.SYS_PIDFD_OPEN, argument: 1, mask: unix.PIDFD_NONBLOCK, errno: unix.EINVAL},
		},
	}
}

// Offsets in struct seccomp_data, in which the kernel passes a call to the filter.
const (
	offsetCall      = 0
	offsetArguments = 16 // 8 bytes each, low half first
)

func install(list []refusal) error {
	var code []unix.SockFilter
	step := func(op uint16, k uint32) { code = append(code, unix.SockFilter{Code: op, K: k}) }
	// unless skips the next n instructions if the test fails.
	unless := func(op uint16, k uint32, n uint8) {
		code = append(code, unix.SockFilter{Code: unix.BPF_JMP | op | unix.BPF_K, Jf: n, K: k})
	}
	const load = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	for _, r := range list {
		refuse := unix.SECCOMP_RET_ERRNO | uint32(r.errno)
		step(load, offsetCall)
		switch {
		case r.newer:
			unless(unix.BPF_JGE, r.call, 1)
		case r.mask != 0:
			unless(unix.BPF_JEQ, r.call, 3)
			step(load, offsetArguments+8*uint32(r.argument))
			unless(unix.BPF_JSET, r.mask, 1)
		default:
			unless(unix.BPF_JEQ, r.call, 3)
			step(load, offsetArguments+8*uint32(r.argument))
			unless(unix.BPF_JEQ, r.equal, 1)
		}
		step(unix.BPF_RET|unix.BPF_K, refuse)
	}
	step(unix.BPF_RET|unix.BPF_K, unix.SECCOMP_RET_ALLOW)
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	filter := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	return unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&filter)), 0, 0)
}

// hideGroups unmounts cgroup v2 for this process and its children.
func hideGroups() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return err
	}
	mounts, err := proc.Thread.Mounts()
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if m.Type == "cgroup2" {
			if err := unix.Unmount(m.Point, unix.MNT_DETACH); err != nil {
				return err
			}
		}
	}
	return nil
}
