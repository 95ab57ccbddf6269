//go:build cgo && linux && !nonvml

package gpu

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"strings"

	"github.com/deveronica/cvlab/executor/lib/proc"
)

// libraryFile is the file of the NVML library that this process has loaded. After a driver upgrade
// the loaded library keeps working and cannot be unloaded, while new programs load one that does
// not match the kernel module. The zero value watches nothing.
type libraryFile struct {
	path    string
	sum     [sha256.Size]byte // of the loaded library; zero if its file was already gone
	seen    os.FileInfo       // the file that differs was computed for
	differs bool
}

// loadedLibrary finds the library in this process's memory map.
func loadedLibrary() libraryFile {
	for line := range strings.Lines(proc.Self.Read("maps")) {
		if !strings.Contains(line, "/libnvidia-ml.so") {
			continue
		}
		path, deleted := strings.CutSuffix(strings.TrimSpace(line[strings.IndexByte(line, '/'):]), " (deleted)")
		f := libraryFile{path: filepath.Join(filepath.Dir(path), nvmlLibrary)} // the link that programs open
		if _, err := os.Stat(f.path); err != nil {
			f.path = path
		}
		if data, err := os.ReadFile(path); err == nil && !deleted {
			f.sum = sha256.Sum256(data)
		}
		return f
	}
	return libraryFile{}
}

// replaced reports whether programs now load a different library. Reinstalling the same version
// does not count.
func (f *libraryFile) replaced() bool {
	if f.path == "" {
		return false
	}
	info, err := os.Stat(f.path)
	if err != nil {
		return os.IsNotExist(err)
	}
	if f.seen == nil || !os.SameFile(f.seen, info) || !f.seen.ModTime().Equal(info.ModTime()) {
		if data, err := os.ReadFile(f.path); err == nil {
			f.seen = info
			f.differs = sha256.Sum256(data) != f.sum
		}
	}
	return f.differs
}
