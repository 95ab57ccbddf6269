package metrics

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/deveronica/cvlab/cluster/runs/metrics/formats"
	"github.com/deveronica/cvlab/fsm"
)

// Tables that came with shipped code are no measurements; what the run writes beside them is.
func TestShippedTablesAreNoMetrics(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"code/titanic.csv", "code/out/metrics.csv"} {
		at := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte("step,loss\n1,2\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chtimes(filepath.Join(dir, "code/titanic.csv"), fsm.CodeTime(), fsm.CodeTime()); err != nil {
		t.Fatal(err)
	}
	files, err := Dir(dir).Find(t.Context())
	if got, _ := formats.MostLikely(files); !slices.Equal(got, []string{"code/out/metrics.csv"}) || err != nil {
		t.Errorf("found %q, %v", got, err)
	}
}
