// Package needs is for tests: it says what a test wants from the machine. "go test ./..." skips a test, by name, where that is
// missing; with CVLAB_TEST=all, as in .ci/run, nothing may be left out, and the same is a failure.
package needs

import (
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// All says that this run leaves nothing out.
func All() bool { return os.Getenv("CVLAB_TEST") == "all" }

// Missing ends a test that lacks something.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if All() {
		t.Fatalf("CVLAB_TEST=all forbids skipping, but "+format, args...)
	}
	t.Skipf(format, args...)
}

// Machine is for a test that wants the machine for itself, or takes minutes: it runs only with CVLAB_TEST=all.
func Machine(t testing.TB) {
	t.Helper()
	if !All() {
		t.Skip("this test needs the entire machine; set CVLAB_TEST=all to run it")
	}
}

// Root is for a test that acts as several accounts, mounts disks or makes hosts.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "this test requires root")
	}
}

// Program gives the path of a program that package installs.
func Program(t testing.TB, name, pkg string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%s is not installed: apt-get install %s", name, pkg)
	}
	return path
}

// Python gives a Python that can import modules, comma-separated. Debian's packages are for its own Python, so that comes first.
func Python(t testing.TB, modules string) string {
	t.Helper()
	for _, python := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(python, "-c", "import "+modules).Run() == nil {
			return python
		}
	}
	Missing(t, "no installed Python has %s: apt-get install python3-torch python3-torchvision python3-yaml python3-requests", modules)
	return ""
}

// Disk mounts a file system in memory over dir until the test ends, with options such as size=64m.
func Disk(t testing.TB, dir, options string) {
	t.Helper()
	if err := unix.Mount("cvlab-test", dir, "tmpfs", 0, options); err != nil {
		Missing(t, "cannot mount a file system: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil { // what still runs there may end later
			t.Errorf("unmount: %v", err)
		}
	})
}

// Rounds is how often a test repeats a search with other inputs: all of them with CVLAB_TEST=all, else a tenth.
func Rounds(all int) int {
	if All() {
		return all
	}
	return max(1, all/10)
}
