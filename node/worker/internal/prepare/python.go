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

// pythonFiles are loaded by every Python process of a run at startup. They make editable installs
// import the shipped code, and adapt some libraries; see sitecustomize.py.
//
//go:embed python/*.py
var pythonFiles embed.FS

// pythonHooks maintains the on-disk copy of pythonFiles.
type pythonHooks struct {
	dir    string
	logger *slog.Logger

	mu   sync.Mutex      // held while writing the files that Python reads
	seen []archive.Stamp // of the files when they were last found intact; guarded by mu
}

// writePython installs pythonFiles and returns their directory. Each file is replaced atomically,
// since runs may be reading it.
func (h *pythonHooks) writePython() (string, error) {
	h.mu.Lock() // runs of a sweep start concurrently
	defer h.mu.Unlock()
	dir := h.dir
	entries, err := pythonFiles.ReadDir("python")
	if err != nil {
		return "", err
	}
	if h.seen != nil && slices.Equal(h.seen, stampsOf(dir, entries)) {
		return dir, nil
	}
	// Readable by all users' runs.
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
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

// stampsOf returns stamps that change whenever a directory or the named files are modified. It
// returns nil if one is missing.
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

// PythonDir is the subdirectory of the data directory that holds pythonFiles.
const PythonDir = "python"

// guideDownloads makes the Python programs of a run serialize their downloads. If that cannot be
// set up, the run proceeds without it.
func (h *pythonHooks) guideDownloads(ctx context.Context, env map[string]string) {
	dir, err := h.writePython()
	if err != nil {
		h.logger.WarnContext(ctx, "failed to install the Python hooks; editable installs will not use shipped code", "error", err)
		return
	}
	if strings.ContainsRune(dir, filepath.ListSeparator) {
		return // PYTHONPATH cannot contain this path
	}
	path := dir
	if own := env["PYTHONPATH"]; own != "" { // an empty entry means the current directory
		path += string(filepath.ListSeparator) + own
	}
	env["PYTHONPATH"] = path
}
