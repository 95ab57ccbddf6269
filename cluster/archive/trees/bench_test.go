//go:build full

package trees

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

var benchFiles = flag.Int("files", 100_000, "the number of files in BenchmarkTree")

// BenchmarkTree measures a tree whose files are all in one directory.
func BenchmarkTree(b *testing.B) {
	dir := newDir(b)
	for i := range *benchFiles {
		name := fmt.Sprintf("ILSVRC2012_train_%08d.JPEG", i)
		must(b, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644))
	}
	settle(b)
	from := openCache(b, Config{})
	var to *Cache
	var id ID
	for _, step := range []struct {
		name string
		do   func(*testing.B)
	}{
		{"scan", func(b *testing.B) {
			from = openCache(b, Config{DataDir: filepath.Join(from.cfg.DataDir, "next")})
			id = scan(b, from, dir, pets).ID
		}},
		{"unchanged", func(b *testing.B) { equal(b, "unchanged", unchanged(b, from, id), true) }},
		{"rescan", func(b *testing.B) { equal(b, "ID", scan(b, from, dir, pets).ID, id) }},
		{"find", func(b *testing.B) { must(b, exec.Command("find", dir, "-printf", "%s %T@\n").Run()) }},
		{"copy", func(b *testing.B) {
			to = openCache(b, Config{DataDir: filepath.Join(from.cfg.DataDir, "to")})
			must(b, to.Remove(id))
			transfer(b, from, to, id)
		}},
		{"update", func(b *testing.B) {
			must(b, os.WriteFile(filepath.Join(dir, "labels"), []byte(id.String()), 0o644))
			id = scan(b, from, dir, pets).ID
			transfer(b, from, to, id)
		}},
	} {
		b.Run(step.name, func(b *testing.B) {
			for b.Loop() {
				step.do(b)
			}
			var usage unix.Rusage
			must(b, unix.Getrusage(unix.RUSAGE_SELF, &usage))
			b.ReportMetric(float64(usage.Maxrss)/1024, "peak-MiB")
		})
	}
}
