//go:build full

package mounts

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/deveronica/cvlab/executor/account"
	"github.com/deveronica/cvlab/executor/lib/places"
	"github.com/deveronica/cvlab/executor/testlib/needs"
)

// inNamespace moves the test's thread into a mount namespace that ends with it.
func inNamespace(t testing.TB) {
	needs.Root(t)
	runtime.LockOSThread()
	must(t, unix.Unshare(unix.CLONE_NEWNS))
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readAll reads the files as a training's data loader does, and prints the seconds that this takes.
const readAll = `import os, random, sys, time
start = time.perf_counter()
files = [os.path.join(d, name) for d, _, names in os.walk(sys.argv[1]) for name in names]
random.Random(1).shuffle(files)
for name in files:
    with open(name, "rb") as f:
        f.read()
print(time.perf_counter() - start, end="")`

// BenchmarkLayerReads reports the time to read 200,000 files of 4 KiB through a layer, relative to
// reading them directly: from the disk, from memory through a new layer, and in a later epoch.
func BenchmarkLayerReads(b *testing.B) {
	inNamespace(b)
	python := needs.Python(b, "sys")
	source := b.TempDir()
	for i := range 200_000 {
		dir := filepath.Join(source, strconv.Itoa(i/1000))
		must(b, os.MkdirAll(dir, 0o755))
		must(b, os.WriteFile(filepath.Join(dir, strconv.Itoa(i)), make([]byte, 4096), 0o644))
	}
	unix.Sync()
	seconds := map[string]float64{}
	read := func(name, dir string, cold bool) {
		if cold {
			must(b, os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0))
		}
		out, err := exec.Command(python, "-c", readAll, dir).Output()
		must(b, err)
		took, err := strconv.ParseFloat(string(out), 64)
		must(b, err)
		seconds[name] += took
	}
	for b.Loop() {
		m := Mount{Source: source, Target: b.TempDir(), Layer: &Layer{Dir: b.TempDir(), Mapped: true}}
		must(b, os.Mkdir(filepath.Join(m.Layer.Dir, places.Upper), 0o755))
		must(b, ApplyLayers([]Mount{m}, &account.Account{UID: 30001, GID: 30001}))
		read("direct-disk", source, true)
		read("warm-up", source, false)
		read("direct", source, false)
		read("first", m.Target, false)
		read("later", m.Target, false)
		read("disk", m.Target, true)
		must(b, unix.Unmount(m.Target, 0))
	}
	b.ReportMetric(seconds["disk"]/seconds["direct-disk"], "disk-ratio")
	b.ReportMetric(seconds["first"]/seconds["direct"], "first-ratio")
	b.ReportMetric(seconds["later"]/seconds["direct"], "later-ratio")
	b.ReportMetric(seconds["direct"]/float64(b.N), "direct-s")
}
