//go:build full

package store

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// BenchmarkSaves measures the space saved by chunking. It stores the files of the colon-separated
// directories in CVLAB_FILES in order. For the last one, it reports the percentage of bytes that
// had to be stored, and the percentage needed with whole-file deduplication and no compression.
func BenchmarkSaves(b *testing.B) {
	dirs := filepath.SplitList(os.Getenv("CVLAB_FILES"))
	if len(dirs) == 0 {
		b.Skip("say which directories to store with CVLAB_FILES=DIRECTORY:DIRECTORY")
	}
	for b.Loop() {
		s := open(b, b.TempDir())
		whole := map[Digest]bool{}
		var all, fresh, stored int64
		for _, dir := range dirs {
			before, err := s.Size()
			if err != nil {
				b.Fatal(err)
			}
			all, fresh = 0, 0
			err = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
				if err != nil || !d.Type().IsRegular() || strings.Contains(name, "/.git/") {
					return err
				}
				data, err := os.ReadFile(name)
				if err != nil {
					return err
				}
				write(b, s, data)
				all += int64(len(data))
				if sum := Sum(data); !whole[sum] {
					whole[sum] = true
					fresh += int64(len(data))
				}
				return nil
			})
			if err != nil {
				b.Fatal(err)
			}
			after, err := s.Size()
			if err != nil {
				b.Fatal(err)
			}
			stored = after - before
		}
		b.ReportMetric(float64(all)/1e6, "MB")
		b.ReportMetric(100*float64(stored)/float64(all), "%stored")
		b.ReportMetric(100*float64(fresh)/float64(all), "%whole-files")
	}
}
