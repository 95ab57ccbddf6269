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

// pythonFiles are the hooks that every Python process of a run loads; see cvlab_hooks/__init__.py.
//
//go:embed python/*.py python/cvlab_hooks/*.py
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
	top, _ := fs.Glob(pythonFiles, "python/*.py") // both patterns are valid
	names, _ := fs.Glob(pythonFiles, "python/*/*.py")
	names = append(names, top...) // sitecustomize.py is written last, since it imports the others
	if h.seen != nil && slices.Equal(h.seen, stampsOf(dir, names)) {
		return dir, nil
	}
	if h.seen == nil {
		// Python does not sync its bytecode, and checks only the header.
		for _, sub := range []string{"", "cvlab_hooks"} {
			_ = os.RemoveAll(filepath.Join(dir, sub, "__pycache__")) // fails only while a run writes new files
		}
	}
	for _, name := range names {
		text, err := pythonFiles.ReadFile(name)
		if err != nil {
			return "", err
		}
		path := filepath.Join(dir, strings.TrimPrefix(name, "python/"))
		// Readable by all users' runs.
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.Chmod(filepath.Dir(path), 0o755)); err != nil {
			return "", fmt.Errorf("create the directory for Python helpers: %w", err)
		}
		info, err := os.Stat(path)
		if old, readErr := os.ReadFile(path); err == nil && readErr == nil && bytes.Equal(old, text) && info.Mode().Perm() == 0o644 {
			continue
		}
		if err := atomicfile.WriteCached(path, text, 0o644); err != nil {
			return "", err
		}
	}
	h.seen = stampsOf(dir, names)
	return dir, nil
}

// stampsOf returns stamps that change whenever a directory or the named files of pythonFiles in it
// are modified. It returns nil if one is missing.
func stampsOf(dir string, names []string) (stamps []archive.Stamp) {
	for _, name := range append([]string{"python/"}, names...) {
		info, err := os.Stat(filepath.Join(dir, strings.TrimPrefix(name, "python/")))
		if err != nil {
			return nil
		}
		stamps = append(stamps, archive.StampOf(info))
	}
	return stamps
}

// enable makes the Python programs of a run load the hooks. If that fails, it runs without them.
func (h *pythonHooks) enable(ctx context.Context, env map[string]string) {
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
	env["CVLAB_HOOKS_DIR"] = dir
}
