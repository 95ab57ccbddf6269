//go:build full

package inputs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestADirectoryThatOthersCanChangeIsNotExclusive(t *testing.T) {
	for open, want := range map[string]error{"other": nil, "data/a": errShared, "data": errShared, ".": errShared, "linked/a": errShared} {
		t.Chdir(t.TempDir())
		var err error
		for _, dir := range []string{"data", "linked", "other"} {
			err = errors.Join(err, os.Mkdir(dir, 0o755), os.WriteFile(dir+"/a", nil, 0o644), os.Symlink("../linked", dir+"/link"))
		}
		dir, absErr := filepath.Abs("data")
		if err := errors.Join(err, absErr, os.Chmod(open, 0o777)); err != nil {
			t.Fatal(err)
		}
		if err := newExclusive(nil, func() {}).check(t.Context(), dir); !errors.Is(err, want) {
			t.Errorf("with %s open: got %v, want %v", open, err, want)
		}
	}
}
