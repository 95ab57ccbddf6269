//go:build full

package trees_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/deveronica/cvlab/cluster/archive/trees"
)

func TestFootprint(t *testing.T) {
	const block = 4096
	cache, err := trees.Open(trees.Config{DataDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	// scan writes the files numbered from first to last, and registers the directory.
	scan := func(first, last int, content string) trees.ID {
		for i := first; i <= last; i++ {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		r, err := cache.Scan(t.Context(), dir, trees.Header{Owner: "ana", Kind: trees.Dataset, Lineage: "tiny"}, func(trees.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		return r.ID
	}
	first := scan(1, 200, "a")
	if bytes, shared, err := cache.Footprint(first, trees.ID{}); err != nil || bytes != 200*block || shared != 0 {
		t.Errorf("first version: %d, %d, %v", bytes, shared, err)
	}
	if bytes, shared, err := cache.Footprint(scan(151, 250, "bb"), first); err != nil || bytes != 250*block || shared != 150*block {
		t.Errorf("second version: %d, %d, %v", bytes, shared, err)
	}
}
