// Package account acts as the users whose experiments run on this machine. It looks up their Unix
// accounts, accesses files with their permissions, and starts processes with exactly their
// privileges.
//
// All of this requires root. A nil *Account represents this process's own account and changes
// nothing.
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

// Account holds a user's process credentials, as the kernel knows them.
type Account struct {
	UID    uint32   `json:"uid"`
	GID    uint32   `json:"gid"`
	Groups []uint32 `json:"groups,omitempty"` // supplementary groups
	Umask  uint32   `json:"umask"`
	// MayGain allows gaining privileges through setuid programs, which some container tools need.
	MayGain bool `json:"may_gain,omitempty"`
	// Passage, if set, applies to the account's file operations and processes.
	Passage *Passage `json:"passage,omitempty"`
}

// Validate rejects root, regardless of the requester.
func (a *Account) Validate() error {
	if a == nil {
		return nil
	}
	isRoot := a.UID == 0 || a.GID == 0
	isUnset := a.UID == ^uint32(0) || a.GID == ^uint32(0)
	if isRoot || isUnset || a.Umask > 0o777 {
		return fmt.Errorf("an experiment may not run as user %d, group %d", a.UID, a.GID)
	}
	return nil
}

// Do runs f with the user's file permissions, which is the only way to access a home directory on a
// file server that does not trust root. f must not start goroutines or processes, because they
// would have root's permissions.
//
// The permissions apply to a dedicated thread, which exits when f returns.
func (a *Account) Do(f func()) error {
	if a == nil {
		f()
		return nil
	}
	return a.onThread(func() error {
		err := a.borrow()
		if err == nil {
			f()
		}
		return err
	})
}

// onThread calls f on a dedicated thread that has entered the account's passage, and that exits
// afterwards.
func (a *Account) onThread(f func() error) error {
	var err error
	var done sync.WaitGroup
	done.Go(func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() {
			// The main thread never exits, and /proc/self describes it. Holding it forces another.
			defer runtime.UnlockOSThread()
			err = a.onThread(f)
		} else if err = a.enterPassage(); err == nil {
			err = f()
		}
	})
	done.Wait()
	return err
}

// borrow switches the calling thread to the user's file permissions. Package syscall would change
// all threads of the process.
func (a *Account) borrow() error {
	groups := append([]uint32{a.GID}, a.Groups...)
	if _, _, no := syscall.RawSyscall(syscall.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0); no != 0 {
		return fmt.Errorf("act as user %d: %w", a.UID, no)
	}
	// These two calls fail silently, so read the IDs back to verify them.
	_, gerr := unix.SetfsgidRetGid(int(a.GID))
	_, uerr := unix.SetfsuidRetUid(int(a.UID))
	gid, _ := unix.SetfsgidRetGid(-1)
	uid, _ := unix.SetfsuidRetUid(-1)
	if uint32(uid) != a.UID || uint32(gid) != a.GID {
		return errors.Join(fmt.Errorf("act as user %d: not permitted on this machine", a.UID), gerr, uerr)
	}
	return nil
}

// Credential returns the credential that starts a process as the account. It returns nil for a nil
// Account, so that the process inherits this one's.
func (a *Account) Credential() *syscall.Credential {
	if a == nil {
		return nil
	}
	return &syscall.Credential{Uid: a.UID, Gid: a.GID, Groups: append([]uint32{a.GID}, a.Groups...)}
}

// Confine makes all processes that the calling thread starts from now on run without capabilities,
// without root's keyring, and unable to gain privileges. The goroutine must have locked its thread
// and must never unlock it.
func (a *Account) Confine() error {
	if a == nil {
		return nil
	}
	if err := joinNewKeyring(); err != nil {
		return err
	}
	if err := DropCapabilities(); err != nil {
		return err
	}
	if a.MayGain {
		return nil
	}
	for c := uintptr(0); unix.Prctl(unix.PR_CAPBSET_READ, c, 0, 0, 0) == nil; c++ {
		// Some containers forbid this even for root. no_new_privs, set below, makes the bounding
		// set unusable anyway.
		_ = unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("forbid new privileges: %w", err)
	}
	return nil
}

// joinNewKeyring replaces the calling thread's session keyring with an empty, anonymous one.
func joinNewKeyring() error {
	// The name must be NULL, which unix.KeyctlJoinSessionKeyring cannot pass.
	_, err := unix.KeyctlInt(unix.KEYCTL_JOIN_SESSION_KEYRING, 0, 0, 0, 0)
	if err == nil {
		return nil
	}
	if _, denied := unix.KeyctlGetKeyringID(unix.KEY_SPEC_SESSION_KEYRING, false); denied != nil {
		return nil // the kernel or the container offers no keyrings, so none is shared
	}
	return fmt.Errorf("create a session keyring: %w; check the quotas in /proc/sys/kernel/keys", err)
}

// DropCapabilities clears the capabilities that the calling thread would pass on to a program.
func DropCapabilities() error {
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
	return nil
}

// Become confines the calling thread, which must be locked, and permanently switches the process to
// the account. It is for a process that is about to execute the user's program.
func (a *Account) Become() error {
	if a == nil {
		return nil
	}
	if err := a.Confine(); err != nil {
		return err
	}
	groups := []int{int(a.GID)}
	for _, gid := range a.Groups {
		groups = append(groups, int(gid))
	}
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(int(a.GID)), syscall.Setuid(int(a.UID))); err != nil {
		return fmt.Errorf("switch to user %d: %w", a.UID, err)
	}
	return nil
}

// Start starts a command as the user.
func (a *Account) Start(c *exec.Cmd) error {
	if a == nil {
		return c.Start()
	}
	if c.SysProcAttr == nil {
		c.SysProcAttr = new(syscall.SysProcAttr)
	}
	c.SysProcAttr.Credential = a.Credential()
	return a.onThread(func() error {
		if err := a.Confine(); err != nil {
			return err
		}
		return c.Start()
	})
}

// Run runs a command as the user and waits for it to exit.
func (a *Account) Run(c *exec.Cmd) error {
	if err := a.Start(c); err != nil {
		return err
	}
	return c.Wait()
}

// Try is like Do for a function that can fail.
func (a *Account) Try(f func() error) error {
	var err error
	if as := a.Do(func() { err = f() }); as != nil {
		return fmt.Errorf("access files as the run's user: %w", as)
	}
	return err
}

// Rights returns the account of p, or nil if p is nil.
func (p *Person) Rights() *Account {
	if p == nil {
		return nil
	}
	return &p.Account
}
