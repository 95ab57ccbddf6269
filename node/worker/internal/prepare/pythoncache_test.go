//go:build full

package prepare

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/fsutil"
)

func TestBytecodeOfHooksIsDiscardedOnce(t *testing.T) {
	h := &pythonHooks{dir: t.TempDir()}
	cache := filepath.Join(h.dir, "cvlab_hooks", "__pycache__")
	for _, want := range []bool{false, true} {
		made := os.MkdirAll(cache, 0o755)
		_, err := h.writePython()
		if err := errors.Join(made, err); err != nil || fsutil.IsDir(cache) != want {
			t.Errorf("want the bytecode to exist: %t; error: %v", want, err)
		}
	}
}
