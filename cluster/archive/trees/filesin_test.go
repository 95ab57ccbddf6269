//go:build full

package trees

import "testing"

func TestFilesIn(t *testing.T) {
	s := Summary{Files: 4000, Bytes: 18_000}
	whole := s.Bytes + s.Files*fileOverhead
	for need, want := range map[int64]int64{whole: 4000, whole / 10: 400, 0: 0} {
		if got := s.FilesIn(need); got != want {
			t.Errorf("FilesIn(%d) = %d, want %d", need, got, want)
		}
	}
}
