package atomicfile_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/executor/lib/atomicfile"
	"github.com/deveronica/cvlab/executor/testlib/powerloss"
)

func TestMain(m *testing.M) {
	if powerloss.Serve() {
		return
	}
	os.Exit(m.Run())
}

func TestPowerLossDuringWrite(t *testing.T) {
	disk := powerloss.New(t)
	path := filepath.Join(disk.Dir, "state")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	disk.Settle()
	if err := atomicfile.Write(path, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	written := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		data, err := os.ReadFile(filepath.Join(c.Dir, "state"))
		if string(data) != "new" && (c.After(written) || string(data) != "old") {
			return fmt.Errorf("the file has %q (error: %v)", data, err)
		}
		return nil
	})
}

func TestPowerLossAfterMkdirAll(t *testing.T) {
	disk := powerloss.New(t)
	if err := os.Mkdir(filepath.Join(disk.Dir, "existed"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"existed", "a/b/c/"} {
		if err := atomicfile.MkdirAll(disk.Dir+"/"+dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(filepath.Join(disk.Image(), dir)); err != nil {
			t.Error(err)
		}
	}
}

func TestPowerLossDuringRename(t *testing.T) {
	disk := powerloss.New(t)
	from, to := filepath.Join(disk.Dir, "from"), filepath.Join(disk.Dir, "dir", "to")
	if err := errors.Join(os.WriteFile(from, nil, 0o600), os.Mkdir(filepath.Dir(to), 0o700)); err != nil {
		t.Fatal(err)
	}
	disk.Settle()
	if err := atomicfile.Rename(from, to); err != nil {
		t.Fatal(err)
	}
	renamed := disk.Now()
	disk.EachCrash(func(c powerloss.Crash) error {
		_, noOld := os.Stat(filepath.Join(c.Dir, "from"))
		_, noNew := os.Stat(filepath.Join(c.Dir, "dir", "to"))
		isLost := noOld != nil && noNew != nil
		if isLost || (c.After(renamed) && (noOld == nil || noNew != nil)) {
			return fmt.Errorf("old name: %v; new name: %v", noOld, noNew)
		}
		return nil
	})
}
