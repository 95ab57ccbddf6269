package prepare

import (
	"bytes"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/deveronica/cvlab/cluster/archive"
	"github.com/deveronica/cvlab/executor/lib/atomicfile"
)

// pythonFiles are read by every Python of a run, at its start. They keep runs that download one data set at once from destroying it.
//
//go:embed python/*.py
var pythonFiles embed.FS

// pythonHooks maintains the on-disk copy of pythonFiles.
type pythonHooks struct {
	dir    string
	logger *slog.Logger

	mu   sync.Mutex      // held while the files are written that Python reads
	seen []archive.Stamp // of the files when they were last found intact; guarded by mu
}

// writePython puts those files where runs find them, and gives their directory. They are replaced as a whole, since runs may be reading them.
func (h *pythonHooks) writePython() (string, error) {
	h.mu.Lock() // runs of a sweep begin at the same time
	defer h.mu.Unlock()
	dir := h.dir
	entries, err := pythonFiles.ReadDir("python")
	if err != nil {
		return "", err
	}
	if h.seen != nil && slices.Equal(h.seen, stampsOf(dir, entries)) {
		return dir, nil
	}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil { // for the runs of all people
		return "", fmt.Errorf("create the directory for Python helpers: %w", err)
	}
	for _, e := range entries {
		text, err := pythonFiles.ReadFile("python/" + e.Name())
		if err != nil {
			return "", err
		}
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if old, readErr := os.ReadFile(path); err == nil && readErr == nil && bytes.Equal(old, text) && info.Mode().Perm() == 0o644 {
			continue
		}
		if err := atomicfile.WriteCached(path, text, 0o644); err != nil {
			return "", err
		}
	}
	h.seen = stampsOf(dir, entries)
	return dir, nil
}

// stampsOf changes when anything is done to a directory or to the files named; nil if one is missing.
func stampsOf(dir string, files []fs.DirEntry) (stamps []archive.Stamp) {
	paths := []string{dir}
	for _, f := range files {
		paths = append(paths, filepath.Join(dir, f.Name()))
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil
		}
		stamps = append(stamps, archive.StampOf(info))
	}
	return stamps
}

// PythonDir is the directory of those files, below the node's own.
const PythonDir = "python"

// guideDownloads has the Python programs of a run wait for each other where they download. A run goes without where that cannot be.
func (h *pythonHooks) guideDownloads(ctx context.Context, env map[string]string) {
	dir, err := h.writePython()
	if err != nil {
		h.logger.WarnContext(ctx, "concurrent dataset downloads will not be coordinated", "error", err)
		return
	}
	if strings.ContainsRune(dir, filepath.ListSeparator) {
		return // the variable cannot hold such a name
	}
	path := dir
	if own := env["PYTHONPATH"]; own != "" { // an empty entry would be the current directory
		path += string(filepath.ListSeparator) + own
	}
	env["PYTHONPATH"] = path
}
