//go:build full

package main

import (
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// The commits of the releases that tests build. The data of all releases is in releasedFixtures.
const (
	firstRelease = "c9d313b"  // state version 1
	lastRelease  = "23094862" // state version 19
)

// releasedBuild lets concurrent tests share one build.
var releasedBuild sync.Mutex

// releasedProgram returns the binary of a release. It is a copy next to the current binary, where
// the tests' accounts may run it.
func releasedProgram(t *testing.T, commit string) string {
	t.Helper()
	needs.Machine(t) // building a second binary takes two cores for a minute
	releasedBuild.Lock()
	defer releasedBuild.Unlock()
	program := testProgram.path + "." + commit
	if _, err := os.Stat(program); err != nil {
		execute(t, ".", "install", "-m", "755", cachedRelease(t, commit), program)
	}
	return program
}

// cachedRelease returns the path of a release's binary in the user's cache. If it is missing there,
// cachedRelease builds it from the repository's own history.
func cachedRelease(t *testing.T, commit string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	cached := filepath.Join(cache, "cvlab-releases", commit+"-"+runtime.GOARCH)
	if _, err := os.Stat(cached); err == nil {
		return cached
	}
	root := filepath.Join("..", "..")
	if err := exec.Command("git", "-C", root, "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		needs.Missing(t, "this clone has no history back to %s: clone all of it", commit)
	}
	dir := t.TempDir()
	execute(t, root, "git", "clone", "--quiet", "--shared", "--no-checkout", ".", dir)
	execute(t, dir, "git", "checkout", "--quiet", commit)
	// Another test run must not find half a file, or a version that depends on this run's GOFLAGS.
	partial := cached + "." + rand.Text()
	buildVersion(t, dir, "-trimpath", "-buildvcs=true", "-o", partial, "./cmd/cvlab")
	if err := os.Rename(partial, cached); err != nil {
		t.Fatal(err)
	}
	return cached
}

// nextProgram builds the current binary with one additional state version.
func nextProgram(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "cvlab.next")
	buildVersion(t, ".", "-tags", "cvlab_next", "-o", program, ".")
	return program
}

// buildVersion builds another version of cvlab, whose own packages are not in the build cache.
// Without optimizations and with a larger heap, the compiler takes a third less time.
func buildVersion(t *testing.T, dir string, args ...string) {
	t.Helper()
	const unoptimized = "-gcflags=github.com/deveronica/cvlab/...=-N -l -dwarf=false"
	execute(t, dir, "env", append([]string{"GOGC=400", "go", "build", noDebugInfo, unoptimized}, args...)...)
}

func execute(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}
