//go:build full

package account

import (
	"bytes"
	"errors"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// Like a systemd service, the thread starts with a session keyring that holds a key.
func TestConfineLeavesTheSessionKeyring(t *testing.T) {
	needs.Root(t)
	runtime.LockOSThread() // never unlocked, so the thread ends with the test
	_, err := unix.KeyctlInt(unix.KEYCTL_JOIN_SESSION_KEYRING, 0, 0, 0, 0)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		t.Skip("this kernel or container offers no keyrings")
	}
	const key = "cvlab-test-key"
	for _, user := range []*Account{{UID: 30001, GID: 30001}, {UID: 30002, GID: 30002}} {
		seesKey := func() bool {
			var out bytes.Buffer
			c := exec.Command("cat", "/proc/keys")
			c.Stdout = &out
			c.SysProcAttr = &unix.SysProcAttr{Credential: user.Credential()}
			if err := c.Run(); err != nil {
				t.Fatal(err)
			}
			return strings.Contains(out.String(), key)
		}
		if _, err := unix.AddKey("user", key, []byte("x"), unix.KEY_SPEC_SESSION_KEYRING); err != nil || !seesKey() {
			t.Fatalf("a process does not inherit the key: %v", err)
		}
		if err := user.Confine(); err != nil || seesKey() {
			t.Errorf("user %d still has the earlier keyring: %v", user.UID, err)
		}
	}
}
