// Package needs lets a test declare what it requires from the machine. "go test ./..." skips the
// test, by name, if a requirement is missing. With CVLAB_TEST=all, as in .ci/run, no test may be
// skipped, and a missing requirement is a failure.
package needs

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// All reports whether this test run must skip nothing.
func All() bool { return os.Getenv("CVLAB_TEST") == "all" }

// Missing skips a test whose requirement is missing, or fails it if All is true.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if All() {
		t.Fatalf("CVLAB_TEST=all forbids skipping, but "+format, args...)
	}
	t.Skipf(format, args...)
}

// Machine marks a test that needs exclusive use of the machine or takes minutes. It runs only with
// CVLAB_TEST=all.
func Machine(t testing.TB) {
	t.Helper()
	if !All() {
		t.Skip("this test needs the entire machine; set CVLAB_TEST=all to run it")
	}
}

// Slow marks a test that takes more than about three seconds, or half a second of CPU time, which
// keeps "go test ./..." short. It runs with CVLAB_TEST=all, and whenever -run or -bench selects it.
func Slow(t testing.TB) {
	t.Helper()
	selects := func(name string) bool { return flag.Lookup(name).Value.String() != "" }
	if !All() && !selects("test.run") && !selects("test.bench") {
		t.Skip("this test is slow; select it with -run, or set CVLAB_TEST=all")
	}
}

// QuickProperties makes the package's property tests try five fixed cases, unless All is true or
// rapid's own variables or flags say otherwise. Call it from TestMain.
func QuickProperties() error {
	for name, value := range map[string]string{"checks": "5", "seed": "1"} {
		if All() || os.Getenv("RAPID_"+strings.ToUpper(name)) != "" {
			continue
		}
		if err := flag.Set("rapid."+name, value); err != nil {
			return fmt.Errorf("configure property tests: %w", err)
		}
	}
	return nil
}

// Root marks a test that needs root, because it acts as several accounts, mounts disks or creates
// hosts.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		Missing(t, "this test requires root")
	}
}

// Program returns the path of a required program, which package pkg installs.
func Program(t testing.TB, name, pkg string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%s is not installed: apt-get install %s", name, pkg)
	}
	return path
}

// Python returns a Python interpreter that can import the comma-separated modules. Debian's own
// Python is tried first, because Debian's packages are installed for it.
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

// Frameworks returns the directory of a conda environment with the real ML frameworks, which
// .ci/run and .ci/nightly create.
func Frameworks(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("CVLAB_FRAMEWORKS")
	if dir == "" {
		Missing(t, "CVLAB_FRAMEWORKS names no environment: run .ci/run libraries, or .ci/nightly frameworks")
	}
	return dir
}

// Disk mounts a tmpfs over dir until the test ends, with options such as size=64m.
func Disk(t testing.TB, dir, options string) {
	t.Helper()
	if err := unix.Mount("cvlab-test", dir, "tmpfs", 0, options); err != nil {
		Missing(t, "cannot mount a file system: %v", err)
	}
	t.Cleanup(func() {
		// Processes using it may exit later.
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
}

// Rounds returns how many times a test repeats a search with different inputs: all with
// CVLAB_TEST=all, and otherwise a tenth of that.
func Rounds(all int) int {
	if All() {
		return all
	}
	return max(1, all/10)
}
