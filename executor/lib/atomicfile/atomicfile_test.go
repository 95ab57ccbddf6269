package atomicfile_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

func TestReadersNeverSeeAPart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	contents := [][]byte{bytes.Repeat([]byte("a"), 1<<16), bytes.Repeat([]byte("b"), 1<<17)}
	if err := atomicfile.Write(path, contents[0], 0o640); err != nil {
		t.Fatal(err)
	}
	var writers errgroup.Group
	for _, c := range contents {
		writers.Go(func() error {
			for range 50 {
				if err := atomicfile.WriteCached(path, c, 0o640); err != nil {
					return err
				}
			}
			return nil
		})
	}
	for range 200 {
		got, err := os.ReadFile(path)
		if err != nil || (!bytes.Equal(got, contents[0]) && !bytes.Equal(got, contents[1])) {
			t.Fatalf("read %d bytes that nobody wrote as a whole, %v", len(got), err)
		}
	}
	if err := writers.Wait(); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}

func TestAFailureLeavesTheOldFileAlone(t *testing.T) {
	dir := t.TempDir()
	taken := filepath.Join(dir, "taken")
	// A file cannot replace a directory.
	if err := os.MkdirAll(filepath.Join(taken, "below"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := atomicfile.Write(taken, []byte("new"), 0o600); err == nil {
		t.Error("a directory was replaced by a file")
	}
	if err := atomicfile.Write(filepath.Join(dir, "missing", "file"), nil, 0o600); err == nil {
		t.Error("a file was written into a directory that is not there")
	}
	names, err := os.ReadDir(dir)
	if err != nil || len(names) != 1 {
		t.Errorf("left over: %v, %v", names, err)
	}
}
