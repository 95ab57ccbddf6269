package results

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs"
	"github.com/deveronica/cvlab/ui/runaccess"
)

// openCounter counts the requests to the archive.
type openCounter struct {
	runaccess.Source
	opens int
}

func (c *openCounter) Open(context.Context, runs.Ref, string) (*runs.Reader, error) {
	c.opens++
	return nil, fs.ErrNotExist
}

func TestMissingFactsAreNotRequestedFromTheCluster(t *testing.T) {
	dir := t.TempDir()
	archive := new(openCounter)
	files := runFiles{runs: archive, dir: dir}
	var x observation
	x.read(t.Context(), files)
	if archive.opens != 0 {
		t.Errorf("%d requests without facts, want 0", archive.opens)
	}
	name := filepath.Join(dir, runs.FactsFile)
	if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	x.read(t.Context(), files)
	if archive.opens != 1 {
		t.Errorf("%d requests with facts, want 1", archive.opens)
	}
}
