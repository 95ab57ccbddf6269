//go:build full

package executor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/deveronica/cvlab/executor/supervisor"
)

// A symlink in place of the exit record is neither trusted nor written through, and the attempt is
// lost.
func TestJobReplacesItsExitRecord(t *testing.T) {
	b := newBench(t)
	other := t.TempDir()
	if err := supervisor.WriteExit(other, Exit{Token: "1-1", Reason: supervisor.ReasonExited}); err != nil {
		t.Fatal(err)
	}
	b.start(b.job("1-1", "sh", "-c", `ln -sf "$0/exit.json" "$0/tombstone" "$1"; exit 7`, other, b.dir("1-1")))
	if e := b.wait("1-1"); e.Reason != supervisor.ReasonLost || !strings.Contains(e.Message, "cannot be read") || strings.Contains(e.Message, `"code"`) {
		t.Errorf("it ended with %+v", e)
	}
	if err := b.Forget(t.Context(), "1-1"); err != nil {
		t.Error(err)
	}
	if e, err := supervisor.ReadExit(other); err != nil || e.Code != 0 {
		t.Errorf("the linked record has become %+v, %v", e, err)
	}
	if _, err := os.Stat(filepath.Join(other, supervisor.TombstoneFile)); err == nil {
		t.Error("the tombstone was written through a link")
	}
}
