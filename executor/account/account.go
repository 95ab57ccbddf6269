// Package account acts as the people whose experiments run here: it finds their Unix accounts, looks at files with their rights, and starts
// processes that have these rights and no more.
//
// All of it needs root. A nil *Account is the account of this process itself, and changes nothing.
package account

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Account is the rights of a process: what the kernel knows of a person.
type Account struct {
	UID    uint32   `json:"uid"`
	GID    uint32   `json:"gid"`
	Groups []uint32 `json:"groups,omitempty"` // all further ones
	Umask  uint32   `json:"umask"`
	// MayGain lets setuid programs give it more rights, as some container programs need.
	MayGain bool `json:"may_gain,omitempty"`
}

// Validate refuses root, whoever asks for it.
func (a *Account) Validate() error {
	if a != nil && (a.UID == 0 || a.GID == 0 || a.UID == ^uint32(0) || a.GID == ^uint32(0) || a.Umask > 0o777) {
		return fmt.Errorf("an experiment may not run as user %d, group %d", a.UID, a.GID)
	}
	return nil
}

// Do runs f with the person's rights to files. A home on a file server that trusts no root opens only so. f must not start goroutines or
// processes: they would have root's rights.
//
// The rights belong to a thread of its own, which ends with f.
func (a *Account) Do(f func()) error {
	if a == nil {
		f()
		return nil
	}
	var err error
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread() // for good: the runtime ends the thread with the goroutine
		if err = a.borrow(); err == nil {
			f()
		}
	})
	done.Wait()
	return err
}

// borrow gives the calling thread the person's rights to files. The package syscall would change all threads of the process.
func (a *Account) borrow() error {
	groups := append([]uint32{a.GID}, a.Groups...)
	if _, _, no := syscall.RawSyscall(syscall.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0); no != 0 {
		return fmt.Errorf("act as user %d: %w", a.UID, no)
	}
	// These two calls fail in silence, and tell afterwards what holds.
	_, gerr := unix.SetfsgidRetGid(int(a.GID))
	_, uerr := unix.SetfsuidRetUid(int(a.UID))
	gid, _ := unix.SetfsgidRetGid(-1)
	uid, _ := unix.SetfsuidRetUid(-1)
	if uint32(uid) != a.UID || uint32(gid) != a.GID {
		return errors.Join(fmt.Errorf("act as user %d: not permitted on this machine", a.UID), gerr, uerr)
	}
	return nil
}

// Credential is how a new process gets the rights of the account; nil keeps those of this one.
func (a *Account) Credential() *syscall.Credential {
	if a == nil {
		return nil
	}
	return &syscall.Credential{Uid: a.UID, Gid: a.GID, Groups: append([]uint32{a.GID}, a.Groups...)}
}

// Confine has all processes that the calling thread starts from now on begin without capabilities, without root's keys, and unable to gain
// rights. The goroutine must have locked its thread, and never give it back.
func (a *Account) Confine() error {
	if a == nil {
		return nil
	}
	_, _ = unix.KeyctlJoinSessionKeyring("") // some kernels have no keys
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0); err != nil {
		return fmt.Errorf("drop capabilities: %w", err)
	}
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var sets [2]unix.CapUserData
	if err := unix.Capget(&head, &sets[0]); err != nil {
		return fmt.Errorf("drop capabilities: %w", err)
	}
	sets[0].Inheritable, sets[1].Inheritable = 0, 0
	if err := unix.Capset(&head, &sets[0]); err != nil {
		return fmt.Errorf("drop capabilities: %w", err)
	}
	if a.MayGain {
		return nil
	}
	for c := uintptr(0); unix.Prctl(unix.PR_CAPBSET_READ, c, 0, 0, 0) == nil; c++ {
		// Some containers do not let root do this. What follows keeps the set out of reach all the same.
		_ = unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("forbid new privileges: %w", err)
	}
	return nil
}

// Start starts a command as the person.
func (a *Account) Start(c *exec.Cmd) error {
	if a == nil {
		return c.Start()
	}
	if c.SysProcAttr == nil {
		c.SysProcAttr = new(syscall.SysProcAttr)
	}
	c.SysProcAttr.Credential = a.Credential()
	var err error
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread() // for good, as in Do
		if err = a.Confine(); err == nil {
			err = c.Start()
		}
	})
	done.Wait()
	return err
}

// Run runs a command as the person, and waits for its end.
func (a *Account) Run(c *exec.Cmd) error {
	if err := a.Start(c); err != nil {
		return err
	}
	return c.Wait()
}
