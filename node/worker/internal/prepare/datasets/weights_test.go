//go:build full

package datasets

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestPowerLossAfterAViewIsMade(t *testing.T) {
	disk := powerloss.New(t)
	err := writeCached(disk.Dir, []cached{{name: "main", text: []byte("abc")}})
	err = errors.Join(err, atomicfile.SyncDir(disk.Dir)) // as the journal may do at any time
	if got, _ := os.ReadFile(filepath.Join(disk.Image(), "main")); err != nil || string(got) != "abc" {
		t.Errorf("the file has %q: %v", got, err)
	}
}

func TestMain(m *testing.M) {
	if !powerloss.Serve() {
		m.Run()
	}
}
